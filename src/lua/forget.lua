-- FORGET: deletes the record, the queue, the holders and the leases of a name that is not in use. Tombstones remain,
-- because their requests may still arrive.
--
-- KEYS  1 to 5 as in lib/base.lua
-- Reply {"OK", a number from lib/obstacles.lua}
local seen_fence = tonumber(ARGV[2]) -- the last fencing token that an administrator has seen; "": only check

local function refuse_if_paused()
  return find_pause() and {'OK', OBSTACLE_PAUSE}
end

local function refuse_if_held()
  local is_held = read_lock() or #redis.call('ZRANGEBYSCORE', KEYS[4], digits(now() + 1), '+inf') > 0
  return is_held and {'OK', OBSTACLE_HOLDER}
end

local function refuse_if_awaited()
  return has_other_waiters({}) and {'OK', OBSTACLE_WAITER}
end

-- Without the record's fencing token, a removed holder would restore its lock. If PUBSUB is refused, only a message
-- can find it.
local function look_for_listener()
  local subscribers = redis.pcall('PUBSUB', 'NUMSUB', KEYS[4])
  local listens = is_error(subscribers) and wake_holders() or (subscribers[2] or 0) > 0
  return listens and {'OK', OBSTACLE_LISTENER}
end

local function report_if_only_checking()
  return not seen_fence and {'OK', OBSTACLE_NONE}
end

-- A copy of this request that arrives late must not delete the success of a later run.
local function refuse_if_used_again()
  return get_number(FIELD.last_fence) > seen_fence and {'OK', OBSTACLE_NEW_RUN}
end

local function forget()
  redis.call('DEL', KEYS[2], KEYS[3], KEYS[4], KEYS[5])
  return {'OK', OBSTACLE_NONE}
end

redis.call('ZREM', KEYS[4], '') -- changes nothing, but a replica, whose data may be old, refuses it

return refuse_if_not_a_lock()
    or refuse_if_paused()
    or refuse_if_held()
    or refuse_if_awaited()
    or look_for_listener()
    or report_if_only_checking()
    or refuse_if_used_again()
    or forget()

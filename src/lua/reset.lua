-- RESET: lets a job of --once run again. Empties the success and the attempts that an administrator has seen, but not
-- newer ones. A run that has begun since then has changed the attempts.
--
-- KEYS  see lib/base.lua
-- Reply {"OK", 1 if both fields are empty now, otherwise 0}
local seen_request_time = ARGV[2] -- this and the next one as they are stored
local seen_attempts = ARGV[3]

local function are_stored(success, attempts)
  return get_field(FIELD.done_request_time) == success and get_field(FIELD.attempts) == attempts
end

local function ignore_if_empty()
  return are_stored('', '') and {'OK', 1}
end

local function refuse_if_changed()
  return not are_stored(seen_request_time, seen_attempts) and {'OK', 0}
end

local function reset()
  force_set_fields(FIELD.done_request_time, '', FIELD.attempts, '')
  return {'OK', 1}
end

redis.call('ZREM', KEYS[4], '') -- changes nothing, but a replica, whose data may be old, refuses it

return ignore_if_empty()
    or refuse_if_changed()
    or reset()

-- Helps the holders of a lock whose data is missing: wakes them, and keeps their slots free while they restore them.

local RESTORE_TIME = 2000 -- after a shared or slot holder has restored its value, the others get this long

-- Asks the holders to renew the lock now, so that they restore it or stop their jobs. Their channel has the name of
-- KEYS[4]. Returns true if one listens. That is only a hint, because anybody may have subscribed.
local function wake_holders()
  -- The reply to PUBLISH also counts subscribers by pattern. But Kvrocks refuses PUBSUB in scripts.
  local subscribers = redis.pcall('PUBSUB', 'NUMSUB', KEYS[4])
  if not is_error(subscribers) and subscribers[2] == 0 then
    return false
  end
  local receivers = redis.pcall('PUBLISH', KEYS[4], 'renew')
  return not is_error(receivers) and receivers > 0
end

-- FIELD.last_restore is "FENCE:GRANTED:TIME". At TIME, shared or slot holders had raised the last fencing token from
-- GRANTED to FENCE. The field is out of date after a grant or an --unlock of any version, which write a larger one.
local function read_restore()
  local fence, granted, at = string.match(get_field(FIELD.last_restore), '^(%d+):(%d+):(%d+)$')
  return fence and tonumber(fence) == get_number(FIELD.last_fence) and {granted = tonumber(granted), at = tonumber(at)}
end

-- Returns the last fencing token, without those that restoring holders have written.
local function last_granted_fence()
  local last = read_restore()
  return last and last.granted or get_number(FIELD.last_fence)
end

local function note_restore(fence)
  local largest = digits(math.max(get_number(FIELD.last_fence), fence))
  set_fields(FIELD.last_fence, largest,
             FIELD.last_restore, largest .. ':' .. digits(last_granted_fence()) .. ':' .. digits(now()))
end

-- A new holder would take the slot of a slower one, and its fencing token would keep all others from restoring.
local function holders_are_restoring()
  local last = read_restore()
  return last and last.at <= now() and now() < last.at + RESTORE_TIME
end

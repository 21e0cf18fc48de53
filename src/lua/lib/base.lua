-- Defines the keys, the clock and the rules that all scripts share.
--
-- KEYS  1 the lock       string: the value of the exclusive holder, or of another program
--       2 the record     hash: see record.lua
--       3 the queue      sorted set: the entries of the waiters by their numbers
--       4 the holders    sorted set: the values of shared and slot holders, and of a pause, by their expiry time
--       5 the leases     sorted set: the tokens of waiters by the time until which they count as alive
--       6 the tombstone  exists for a while after the attempt with our token was cancelled
-- ARGV  1 the client's time
--
-- All times are in ms. A script ends with a list of decisions, which are joined by `or`. Each returns the reply, or
-- nothing to let the next one decide. A step never replies, and is a statement of its own.
--
-- A function that changes stored data or wakes a process starts with a verb for that, such as set, record, take, prune
-- or wake. Other verbs, such as find, read, report and refuse, mean that the function does not change anything.
-- So does a name that is a noun or a question.
--
-- The first write of a script matters. A replica refuses it. If the memory is full, Redis refuses a first write that
-- needs memory, but after PEXPIRE, DEL or ZREM it accepts all others.
--
-- Write KEYS[n] in every call. Some hosted servers refuse a script that passes a key in a variable.
--
-- Dragonfly has Lua 5.4, and the other servers 5.1. So convert strings with tonumber before they are compared, and
-- numbers with digits before they become a part of a string. A computed expiry needs digits too, because Redis 7.2.0 to
-- 7.2.4 pass a round number to a command as 8.64e+10. Only scores may have that form.

local function digits(number)
  return string.format('%.0f', number)
end

-- Returns true if redis.pcall has returned an error.
local function is_error(reply)
  return type(reply) == 'table' and reply['err'] ~= nil
end

-- Returns the text of such an error without the name of the user, who may be called READONLY.
local function error_text(reply)
  return (string.gsub(reply['err'], 'User %S+ has no permissions', ''))
end

-- Ends the script with an error on a replica, whose data may be old. Call this only if the tombstone does not exist, so
-- that nothing changes.
local function fail_on_replica()
  redis.call('DEL', KEYS[6])
end

-- Returns the server's time, because the clocks of the hosts differ. If the user may not run TIME, returns the client's
-- time.
local time
local function now()
  if not time then
    local reply = redis.pcall('TIME')
    time = reply['err'] and tonumber(ARGV[1]) or reply[1] * 1000 + math.floor(reply[2] / 1000)
  end
  return time
end

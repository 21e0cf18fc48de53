-- RESUME: ends the pause that an administrator has seen, but not a newer one, and wakes the first waiter.
--
-- KEYS  see lib/base.lua
-- Reply {"OK", 1 if there is another pause, otherwise 0}
local seen_pause = ARGV[2] -- its value, or ""

if redis.call('ZREM', KEYS[4], seen_pause) == 1 then
  wake_first()
end
return {'OK', find_pause() and 1 or 0}

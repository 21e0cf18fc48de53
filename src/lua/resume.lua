-- RESUME: ends the pause that an administrator has seen, but not a newer one, and wakes the first waiter.
--
-- KEYS  see lib/base.lua
-- Reply {"OK", 1 if there is another pause, otherwise 0}
local seen = ARGV[2] -- the value of the pause, or ""

-- include base
-- include value
-- include holders
-- include queue

if redis.call('ZREM', KEYS[4], seen) == 1 then
  wake_first()
end
return {'OK', find_pause() and 1 or 0}

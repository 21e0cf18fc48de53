-- WAKE: wakes the holders in the same way as ACQUIRE and UNLOCK, so that --doctor can check it. Does not change anything.
--
-- KEYS  1 to 4 as in lib/base.lua
-- Reply {"OK", 1 if a holder listens, otherwise 0}

return {'OK', wake_holders() and 1 or 0}

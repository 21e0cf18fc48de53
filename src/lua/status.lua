-- STATUS: returns everything that is known about a lock. Does not change anything.
--
-- KEYS  1 to 5 as in lib/base.lua
-- Reply {server time, {value of a holder, rest of its lease, ...}, {queue entry, ...}, number of waiters,
--        number of holders, {field of the record, its value, ...}}
--       A pause is listed with the holders, but not counted.
local list_max = tonumber(ARGV[2]) -- the largest number of holders, and of waiters, in the reply

-- Returns the list for the reply, and the number of all holders.
local function list_holders()
  local holders, total = {}, 0
  if read_lock() then
    holders, total = {read_lock(), redis.call('PTTL', KEYS[1])}, 1
  end
  local shared = redis.call('ZRANGEBYSCORE', KEYS[4], digits(now() + 1), '+inf', 'WITHSCORES')
  for i = 1, #shared, 2 do
    local is_holder = not is_pause(shared[i])
    total = total + (is_holder and 1 or 0)
    if total <= list_max or not is_holder then
      table.insert(holders, shared[i])
      table.insert(holders, tonumber(shared[i + 1]) - now())
    end
  end
  return holders, total
end

-- Does the same for the waiters. The entry of a killed waiter stays in the queue until the next run removes it.
local function list_waiters()
  local waiters, total = {}, 0
  for _, entry in ipairs(redis.call('ZRANGE', KEYS[3], 0, -1)) do
    local lease = redis.call('ZSCORE', KEYS[5], parse_entry(entry).token)
    if not lease or tonumber(lease) > now() then
      total = total + 1
      waiters[total] = total <= list_max and entry or nil
    end
  end
  return waiters, total
end

local function report()
  local holders, holders_total = list_holders()
  local waiters, waiters_total = list_waiters()
  return {now(), holders, waiters, waiters_total, holders_total, redis.call('HGETALL', KEYS[2])}
end

return refuse_if_not_a_lock()
    or report()

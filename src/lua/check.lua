-- CHECK: finds out whether a holder still holds the lock. Does not change anything.
--
-- KEYS  1 to 4 as in lib/base.lua
-- Reply {"OK", its value, rest of its lease} | {"GONE"} | {"TAKEN", value of another holder, rest of its lease}
local wanted_value = ARGV[2] -- or ""
local wanted_fence = tonumber(ARGV[3]) -- used if there is no value

local function is_wanted(text)
  if wanted_value ~= '' then
    return text == wanted_value
  end
  local holder = parse_value(text)
  return holder.token and holder.fence == wanted_fence
end

local function report_if_exclusive()
  return read_lock() and is_wanted(read_lock()) and {'OK', read_lock(), redis.call('PTTL', KEYS[1])}
end

local function report_if_shared()
  local holders = redis.call('ZRANGEBYSCORE', KEYS[4], now(), '+inf', 'WITHSCORES')
  for i = 1, #holders, 2 do
    if is_wanted(holders[i]) then
      return {'OK', holders[i], holders[i + 1] - now()}
    end
  end
end

local function report_loss()
  return read_lock() and {'TAKEN', read_lock(), redis.call('PTTL', KEYS[1])} or {'GONE'}
end

return report_if_exclusive()
    or report_if_shared()
    or report_loss()

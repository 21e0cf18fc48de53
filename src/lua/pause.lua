-- PAUSE: keeps all runs from starting for some time. It replaces an earlier pause, and does not affect the holders.
--
-- KEYS  see lib/base.lua
-- Reply {"OK", the time that the replaced pause had left, or 0}
local request_token = ARGV[2] -- random, and the same if the request is repeated
local duration = tonumber(ARGV[3])
local administrator = ARGV[4] -- the TAIL of the value

-- A copy of this request that arrives late must not undo a later --pause or --resume.
local function ignore_if_repeated()
  return has_pause_id(get_field(FIELD.pause_ids), pause_id_of(request_token)) and {'OK', 0}
end

local function pause()
  local text = format_value({fence = 0, kind = 'residue', start = now(), tail = administrator})
  local earlier, rest = find_pause()
  keep_record(RECORD_TTL) -- first, in case the memory is full
  set_shared_holder(text, duration)
  if earlier and earlier ~= text then
    redis.call('ZREM', KEYS[4], earlier)
  end
  wake_all() -- an expiry sends no message, so each waiter must set its own timer for the end of the pause
  add_pause_id(pause_id_of(request_token))
  keep_record(duration) -- --list finds the pause by this key
  return {'OK', rest}
end

return refuse_if_not_a_lock()
    or ignore_if_repeated()
    or pause()

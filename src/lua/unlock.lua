-- UNLOCK: removes the holders that an operator has seen, but no newer ones, and not a pause. They are woken, so
-- that they stop their jobs at once.
--
-- KEYS  see lib/base.lua
-- Reply {"OK", number of removed holders}
local client_time = ARGV[1]
local done_host = ARGV[2] -- the host from which the job of --once is marked as done, or ""
local FIRST_HOLDER = 3 -- this argument and the following ones are the values of the holders
local request_id = client_time .. ':' .. #ARGV .. ':' .. #done_host .. ':' -- a repetition has the same time

-- Its line in the history keeps a removed holder from counting as a crash. Its report replaces the line.
local function note_removal(holder)
  if get_field(FIELD.current_run) == holder.text and holder.token then
    force_set_fields(FIELD.history, with_line(get_field(FIELD.history), format_line(holder, nil, 'unlocked')))
  end
  clear_once_holder(holder.token or '')
end

-- Returns the number of holders that were still there.
local function remove_holders()
  local removed = 0
  for i = FIRST_HOLDER, #ARGV do
    if not is_pause(ARGV[i]) and remove_holder(ARGV[i]) then
      removed = removed + 1
      note_removal(parse_value(ARGV[i]))
    end
  end
  return removed
end

-- FIELD.unlock_id is the ID of the last request, followed by the number in its reply.
local function ignore_if_repeated(removed)
  local earlier_id, earlier_removed = string.match(get_field(FIELD.unlock_id), '^(.*:)(%d+)$')
  return removed == 0 and earlier_id == request_id and {'OK', tonumber(earlier_removed)}
end

local function open_lock(removed)
  force_set_fields(FIELD.unlock_id, request_id .. digits(removed))
  -- With a larger fencing token, a removed holder cannot restore its key. This would also affect a newer holder, so
  -- it is left out if there is one.
  if redis.call('EXISTS', KEYS[1]) == 0 then
    set_fields(FIELD.last_fence, digits(next_fence()))
  end
  pass_on_after_loss()
  if done_host ~= '' then
    set_done({requested = now(), host = done_host, ended = now(), duration = -1})
    wake_all()
  end
  return {'OK', removed}
end

local removed = remove_holders()
return ignore_if_repeated(removed)
    or open_lock(removed)

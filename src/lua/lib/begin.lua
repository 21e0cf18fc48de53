-- Records the beginning of a run, and takes it back if the command is not started.

-- Without --once, `window` is 0.
local function begin_run(holder, age, window)
  note_crash(current_run(), holder)
  if window == 0 then
    force_set_fields(FIELD.current_run, is_exclusive_run(holder) and holder.text or format_ended({fence = 0}))
    return
  end
  local earlier = parse_value(get_field(FIELD.once_holder))
  if earlier.text ~= '' and earlier.fence ~= holder.fence then
    note_crash(earlier, holder) -- it need not be the current run
    count_once_crash(earlier)
  end
  note_request(holder, age, window, 'started')
  force_set_fields(FIELD.current_run, holder.text, FIELD.once_holder, holder.text)
end

-- Takes back begin_run and the attempt, if they belong to `token`.
local function undo_run(token)
  local current = current_run()
  if current.token == token then
    if read_lock() ~= current.text then
      count_late_holder(current)
    end
    force_set_fields(FIELD.current_run, format_ended({fence = current.fence}))
  end
  if clear_once_holder(token) then
    take_back_attempt()
    if is_last_request(token) then
      force_set_fields(FIELD.last_request_result, 'not started')
    end
  end
end

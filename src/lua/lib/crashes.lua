-- Counts the runs whose key has disappeared before their report.
--
-- --status counts such a run at once, while FIELD.current_run or FIELD.once_holder still contains it. So a script counts
-- it before it replaces these fields, or the counters would fall.

-- A run with a line in the history has reported its end, was removed by --unlock, or is already counted.
local function count_crash(holder)
  if not find_line(holder) and not find_line(holder, FIELD.crash_lines) then
    force_set_fields(FIELD.crash_lines, with_line(get_field(FIELD.crash_lines), format_line(holder)),
                     FIELD.crashes_total, digits(crashes_before(holder) + 1))
  end
end

local function count_once_crash(holder)
  if get_field(FIELD.once_crashed_holder) ~= holder.text then
    force_set_fields(FIELD.once_crashed_holder, holder.text)
    increment(FIELD.once_crashes_total)
  end
end

-- Stores that the run of `earlier`, if there is one, has lost the lock to `holder` without a report.
local function note_crash(earlier, holder)
  if earlier.token and earlier.fence ~= holder.fence and not find_line(earlier) then
    local line = format_line(earlier)
    count_crash(earlier)
    force_set_fields(FIELD.history, with_line(get_field(FIELD.history), line), FIELD.last_crash_line, line)
  end
end

-- Call this if a holder returns after its key has disappeared. During its first lease, the key cannot have expired, so
-- the server has lost it.
local function count_late_holder(holder)
  if now() < holder.start + holder.ttl then
    return
  end
  if get_field(FIELD.current_run) == holder.text then
    count_crash(holder)
  end
  if get_field(FIELD.once_holder) == holder.text then
    count_once_crash(holder)
  end
end

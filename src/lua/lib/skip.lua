-- Counts the runs that were skipped because the lock was held.

-- Counts a skipped run, unless it is one of the last ten. Returns the error of a replica, and ignores other errors.
local function count_skip(token)
  local id, counted = string.sub(token, 1, 6), get_field(FIELD.skip_ids)
  if string.find(counted, id, 1, true) then
    return nil
  end
  local failure = increment(FIELD.skips_total)
  if failure then
    return string.find(error_text(failure), 'READONLY', 1, true) and failure
  end
  try_set_fields(FIELD.skip_ids, id .. string.sub(counted, 1, 9 * #id))
end

-- Reads and writes FIELD.current_run: the value of the exclusive run that has begun, or "ended:FENCE:TOKEN" after the
-- report of a run. It is empty before the first run, and after a loss of data.

-- Returns the holder whose run has begun. Without such a run, it has no token.
local function current_run()
  return parse_value(get_field(FIELD.current_run))
end

-- Returns the fencing token and the token of the run that has ended. Without such a run, both fields are nil.
local function ended_run()
  local fence, token = string.match(get_field(FIELD.current_run), '^ended:(%d+):(.*)')
  return {fence = tonumber(fence), token = token}
end

local function format_ended(ended)
  return 'ended:' .. digits(ended.fence) .. ':' .. (ended.token or '')
end

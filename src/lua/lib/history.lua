-- Parses and writes the history, a list of lines "FENCE:START:DURATION:STATUS:HOST:PROGRAM". DURATION and STATUS are
-- empty for a run that has not reported its end. ":MARK" may follow; redislock-protocol(7) lists the marks.
--
-- A list always has the same number of lines, of which the first is the oldest, or empty. So adding one does not
-- require counting them.

local HISTORY_LINES = 20

-- Returns the list with a line at its end. Removes the line that starts at the position `at`, or else the first one.
local function with_line(list, line, at)
  list, at = list ~= '' and list or string.rep('\n', HISTORY_LINES), at or 1
  local line_end = string.find(list, '\n', at, true) or #list
  return string.sub(list, 1, at - 1) .. string.sub(list, line_end + 1) .. line .. '\n'
end

-- Parses the line that starts at `at`, or else the first one. An empty line has the fencing token 0.
local function parse_line(list, at)
  local fence, status = string.match(list, '^(%d+):%d+:%d*:(%-?%d*):', at)
  return {fence = tonumber(fence) or 0, status = tonumber(status)}
end

-- `report` has the start, the duration and the status of the holder's run. It is nil for a crash.
local function format_line(holder, report, mark)
  local result = report and digits(report.duration) .. ':' .. digits(report.status) or ':'
  return digits(holder.fence) .. ':' .. digits((report or holder).start) .. ':' .. result .. ':' ..
         holder.host .. ':' .. holder.program .. (mark and ':' .. mark or '')
end

-- Returns the position of a holder's line in the list `field`, or else in the history; or nil.
local function find_line(holder, field)
  return (string.find('\n' .. get_field(field or FIELD.history), '\n' .. digits(holder.fence) .. ':', 1, true))
end

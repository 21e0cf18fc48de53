-- CONFIRM: begins a run after a majority of servers has voted for it. Stores the largest fencing token and number of
-- attempts of these servers. Any two majorities have a server in common, so the next run gets even larger ones.
--
-- KEYS  1 to 4 as in lib/base.lua
-- Reply {"OK", the last fencing token of this server, its last_unlock} | {"GONE"}
local run = {
  vote = ARGV[2],
  value = ARGV[3], -- differs from the vote only in the fencing token
  ttl = ARGV[4],
  window = tonumber(ARGV[5]), -- DUR of --once, or 0
  age = tonumber(ARGV[6]), -- the time since the run was requested
  attempt = tonumber(ARGV[7]), -- this and the next one are from the reply of ACQUIRE
  first_age = tonumber(ARGV[8]),
}

local us = parse_value(run.value)

local function confirm_if_voted()
  -- A repeated request finds the value instead of the vote.
  if not (replace_holder(run.vote, us.text, run.ttl) or replace_holder(us.text, us.text, run.ttl)) then
    return nil
  end
  local largest = digits(math.max(get_number(FIELD.last_fence), us.fence))
  set_fields(FIELD.last_fence, largest)
  if get_field(FIELD.current_run) ~= us.text then
    begin_run(us, run.age, run.window)
  end
  if run.window > 0 then
    raise_attempts(us, run.attempt, run.first_age, run.window)
  end
  return {'OK', largest, last_unlock()}
end

return confirm_if_voted()
    or {'GONE'}

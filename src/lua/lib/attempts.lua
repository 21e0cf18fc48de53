-- Counts the runs that have started for one scheduled time of --once.
--
-- FIELD.attempts is "USED:FIRST": their number, and when the first one was requested. After a first attempt, a blank
-- and the pair of the previous scheduled time follow, so that the attempt can be taken back.

local function parse_attempts(text)
  local used, first, previous = string.match(text, '^([1-9]%d*):(%d+) ?(.*)')
  return used and {used = tonumber(used), first = tonumber(first), previous = previous}
end

local function format_attempts(used, first, previous)
  return digits(used) .. ':' .. digits(first) .. (previous and ' ' .. previous or '')
end

-- Returns the attempts for the scheduled time of a request.
local function read_attempts(age, window)
  local stored = parse_attempts(get_field(FIELD.attempts))
  return stored and covers(stored.first, age, window) and stored or {used = 0, first = now() - age}
end

local function set_attempts(used, first)
  local stored = used == 1 and parse_attempts(get_field(FIELD.attempts))
  force_set_fields(FIELD.attempts, format_attempts(used, first, stored and format_attempts(stored.used, stored.first)))
end

-- Stores that at least `attempt` runs have started, of which the first was requested `first_age` ago. That age is too
-- small if this request was delayed, but the run was requested before the start of its holder.
local function raise_attempts(holder, attempt, first_age, window)
  local attempts = read_attempts(math.max(first_age, now() - holder.start), window)
  if attempts.used < attempt then
    set_attempts(attempt, attempts.first)
  end
  keep_for_window(window)
end

local function take_back_attempt()
  local stored = parse_attempts(get_field(FIELD.attempts))
  if stored then
    local earlier = stored.used == 1 and stored.previous or format_attempts(stored.used - 1, stored.first)
    force_set_fields(FIELD.attempts, earlier)
  end
end

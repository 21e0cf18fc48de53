-- Lets older versions use the same server. Nothing else needs these functions.

-- Returns true for an exclusive holder that renews the lock and reports its end. The lock of --acquire has no such
-- process, and any program may delete it. Older versions would not accept a KIND for it, so its program shows this.
local function is_exclusive_run(holder)
  return holder.token ~= nil and holder.kind == 'held' and holder.program ~= 'redislock%20--acquire'
end

-- Returns a number that each release changes. Versions before 0.3.0 do not write FIELD.current_run, so the start of the
-- last run is the only trace that the releases of all versions leave.
local function last_release_mark()
  return get_number(FIELD.last_run_start)
end

-- Versions before 0.3.0 store the fencing token of a vote, and leave no trace if they do not start the command. So
-- their holders look like votes, which last less than a second.
local function may_be_older_vote(holder)
  return now() - holder.start < 1000
end

-- Returns the number of crashes before that of `holder`. Version 0.2.0 counts only in FIELD.once_crashes_total, and may
-- have counted this one.
local function crashes_before(holder)
  local is_counted = get_field(FIELD.once_crashed_holder) == holder.text
  return math.max(get_number(FIELD.crashes_total), get_number(FIELD.once_crashes_total) - (is_counted and 1 or 0))
end

-- Call this before a failure replaces the last run. Version 0.1.0 stores a success only as the last run.
local function save_older_success()
  if get_field(FIELD.last_run_status) == '0' then
    local ended = get_number(FIELD.last_run_start) + get_number(FIELD.last_run_duration)
    try_set_fields(FIELD.last_success_end, digits(math.max(ended, get_number(FIELD.last_success_end))))
  end
end

-- Version 0.1.0 grants the lock without removing the waiter's lease.
local function remove_older_lease(waiter)
  redis.call('ZREM', KEYS[5], waiter.token)
end

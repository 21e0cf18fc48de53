-- Answers for ACQUIRE: the key is missing; may its holder still be running?

-- Returns the mark with which has_ended recognizes the release of a holder. It is -1 if no release is to be expected,
-- and "" if the value is only a vote in a quorum.
local function mark_of(holder, in_quorum)
  if in_quorum and holder.token and holder.text ~= get_field(FIELD.current_run) and
      (get_number(FIELD.last_fence) < holder.fence or may_be_older_vote(holder)) then
    return ''
  end
  return is_exclusive_run(holder) and release_mark() or -1
end

-- Returns true if the holder with this fencing token and mark has released the lock, or if a later holder or --unlock
-- has followed it.
local function has_ended(fence, mark)
  local last_fence = get_number(FIELD.last_fence)
  if last_fence > fence or (ended_run().fence or 0) >= fence then
    return true
  elseif last_fence == fence then
    return current_run().fence ~= fence and release_mark() ~= mark -- a late report of another run changes the mark too
  end
  return mark >= 0 and release_mark() > mark -- old data contains an older mark
end

-- Returns true if the lock has no holders, or will have none after `span`.
local function is_missing_within(span)
  local lease = read_lock() and lease_of_lock()
  return redis.call('EXISTS', KEYS[4]) == 0 and (not lease or lease >= 0 and lease < span)
end

-- Returns true if the request wakes holders, and the last holder has not reported its end.
local function may_have_listener(asking)
  return asking.yields_to == 'listening' and ended_run().fence ~= get_number(FIELD.last_fence)
end

-- Returns false if why_holder_may_run cannot find a reason for a lock without waiters.
local function may_have_missing_holder(asking)
  return asking.head_start > 0 or asking.known_mark or may_have_listener(asking) or holders_are_restoring()
end

-- Wakes the holders of a missing lock. Returns why the request `asking` of `waiter` must leave it to them, or nil:
--   "outage"        The client has seen one, after which holders need a moment to reconnect.
--   "known holder"  The client has seen the holder, whose lease is not over and which has not released the lock.
--   "listening"     A holder is about to restore its key or to stop its job.
--   "restoring"     A shared or slot holder has just restored its value, and slower ones may follow.
--   "first waiter"  The holder has not reported its end. The client has not seen it, but the first waiter may have.
local function why_holder_may_run(asking, waiter, is_exhausted)
  if asking.head_start > 0 and is_missing_within(asking.head_start) then
    return 'outage'
  elseif read_lock() then
    return nil
  end
  local is_woken = may_have_listener(asking) and count_shared_holders() == 0 and wake_holders()
  -- A frozen holder stays subscribed. It must not delay a client that has waited out its lease.
  local knows_last_holder = asking.known_fence > 0 and asking.known_fence == get_number(FIELD.last_fence)
  if asking.known_mark and not has_ended(asking.known_fence, asking.known_mark) then
    return 'known holder'
  elseif find_pause() and not is_exhausted then
    return nil -- no run can start, and waiters see the pause instead of a holder
  elseif is_woken and not knows_last_holder then
    return 'listening'
  elseif asking.yields_to ~= '' and holders_are_restoring() and has_room(waiter) then
    return 'restoring'
  end
  local fence = current_run().fence
  if not is_exhausted and fence == get_number(FIELD.last_fence) and fence ~= asking.known_fence and
      wake_first(waiter.text) then
    return 'first waiter'
  end
end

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
    return release_mark() ~= mark
  end
  return mark >= 0 and release_mark() > mark -- old data contains an older mark
end

-- Returns true if the lock has no holders, or will have none after `span`.
local function is_missing_within(span)
  local lease = read_lock() and lease_of_lock()
  return redis.call('EXISTS', KEYS[4]) == 0 and (not lease or lease >= 0 and lease < span)
end

-- Returns why the request `asking` of `waiter` must leave the lock to its last holder, or nil:
--   "head start"    The client has seen an outage, after which holders need a moment to restore their keys.
--   "known holder"  The client has seen the holder, whose lease is not over and which has not released the lock.
--   "first waiter"  The holder has not reported its end. The client has not seen it, but the first waiter may have.
local function why_holder_may_run(asking, waiter, is_exhausted)
  if asking.head_start > 0 and is_missing_within(asking.head_start) then
    return 'head start'
  elseif read_lock() then
    return nil
  elseif asking.known_mark and not has_ended(asking.known_fence, asking.known_mark) then
    return 'known holder'
  end
  local fence = current_run().fence
  if not is_exhausted and fence == get_number(FIELD.last_fence) and fence ~= asking.known_fence and
      wake_first(waiter.text) then
    return 'first waiter'
  end
end

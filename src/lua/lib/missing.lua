-- Finds out for ACQUIRE whether the holder of a missing key may still be running. For each of these reasons, the
-- request leaves the lock to that holder. The first one that applies counts. lock/missing_holder.c measures the
-- durations.
--
--   reason        evidence                                       duration                    reply
--   outage        The client has seen an outage, after which     0.4 to 3 s                  MISSING
--                 holders need a moment to connect again.
--   known holder  The client has seen the holder. The record     the rest of its lease       HELD, without a value
--                 shows neither its release nor a later holder.
--   listening     The last holder has not reported its end, and  up to 2 s                   MISSING
--                 somebody listens to the holders' channel.
--   restoring     A shared or slot holder has just restored its  2 s after the last restore  MISSING
--                 value, and slower ones may follow.
--   first waiter  The record names a holder that the client has  until that waiter has       HELD, with the value
--                 not seen. A waiter ahead may have seen it.     left the queue              from the record
--
-- A mark lets a later request recognize the release of the known holder. HELD gives it to the client, which sends it
-- back as `known_mark`. It is one of these:
--
--   a time   last_release_mark when the holder was seen, which any release changes
--   -1       The holder does not report its end, so only a larger fencing token shows that it has ended.
--   ""       in HELD: the value is only a vote in a quorum, and does not become the known holder
--   nil      in a request: the client has not seen a holder, or its lease is over

-- Returns the mark for the reply HELD.
local function mark_of(holder, in_quorum)
  if in_quorum and holder.token and holder.text ~= get_field(FIELD.current_run) and
      (get_number(FIELD.last_fence) < holder.fence or may_be_older_vote(holder)) then
    return ''
  end
  return is_exclusive_run(holder) and last_release_mark() or -1
end

-- Returns true if the holder with this fencing token and mark has released the lock, or if a later holder or --unlock
-- has followed it.
local function has_ended(fence, mark)
  local last_fence = get_number(FIELD.last_fence)
  if last_fence > fence or (ended_run().fence or 0) >= fence then
    return true
  elseif last_fence == fence then
    -- A late report of another run changes the mark, too.
    return current_run().fence ~= fence and last_release_mark() ~= mark
  end
  return mark >= 0 and last_release_mark() > mark -- old data contains an older mark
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

-- Returns false if wake_and_look_for_holder cannot find a reason for a lock without waiters.
local function may_have_missing_holder(asking)
  return asking.head_start > 0 or asking.known_mark or may_have_listener(asking) or holders_are_restoring()
end

-- Returns the reason from the table above that applies to the request `asking` of `waiter`, or nil. Wakes the holders
-- of a missing lock. If the reason is "first waiter", it also wakes that waiter.
local function wake_and_look_for_holder(asking, waiter, is_exhausted)
  if asking.head_start > 0 and is_missing_within(asking.head_start) then
    return 'outage'
  elseif read_lock() then
    return nil
  end
  local is_woken = may_have_listener(asking) and prune_shared_holders() == 0 and wake_holders()
  -- A frozen holder stays subscribed. It must not delay a client that has waited out its lease.
  local knows_last_holder = asking.known_fence > 0 and asking.known_fence == get_number(FIELD.last_fence)
  if asking.known_mark and not has_ended(asking.known_fence, asking.known_mark) then
    return 'known holder'
  elseif find_pause() and not is_exhausted then
    return nil -- no run can start, and waiters see the pause instead of a holder
  elseif is_woken and not knows_last_holder then
    return 'listening'
  elseif asking.yields_to ~= '' and holders_are_restoring() and make_room(waiter) then
    return 'restoring'
  end
  local fence = current_run().fence
  if not is_exhausted and fence == get_number(FIELD.last_fence) and fence ~= asking.known_fence and
      wake_first(waiter.text) then
    return 'first waiter'
  end
end

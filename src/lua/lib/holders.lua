-- Finds, adds and removes the holders of a lock: the exclusive one (KEYS[1]), and those that share it (KEYS[4]).

local lock_text -- a copy of KEYS[1]; false: the key is missing; nil: not read yet

-- Returns the value in the lock's key as a text, or false.
local function read_lock()
  if lock_text == nil then
    lock_text = redis.call('GET', KEYS[1])
  end
  return lock_text
end

local function write_lock(text, ttl)
  redis.call('SET', KEYS[1], text, 'PX', ttl)
  lock_text = text
end

-- Returns the error for the client if the lock's key cannot be read as a string.
local function refuse_if_not_a_lock()
  local reply = redis.pcall('GET', KEYS[1])
  if not is_error(reply) then
    lock_text = reply
  elseif string.find(error_text(reply), 'WRONGTYPE', 1, true) then
    return redis.error_reply('NOTALOCK the key holds a ' .. redis.call('TYPE', KEYS[1])['ok'])
  else
    return reply
  end
end

-- Returns the rest of the lock's lease. -1: it has no expiry; -2: it is missing, or the user may not run PTTL.
local function lease_of_lock()
  return tonumber(redis.pcall('PTTL', KEYS[1])) or -2
end

-- Returns the values in KEYS[4] as texts. Exclusive locks work without a permission for sorted sets.
local function shared_values()
  return redis.call('EXISTS', KEYS[4]) == 1 and redis.call('ZRANGE', KEYS[4], 0, -1) or {}
end

-- Returns the value of the pause and its remaining time, or false and 0. Only the first call of a script reads them.
-- A pause is stored with the shared holders, so that every version finds the lock held.
local pause_text
local pause_rest
local function find_pause()
  if pause_text == nil then
    pause_text, pause_rest = false, 0
    for _, text in ipairs(shared_values()) do
      local rest = is_pause(text) and tonumber(redis.call('ZSCORE', KEYS[4], text)) - now() or 0
      if rest > pause_rest then
        pause_text, pause_rest = text, rest
      end
    end
  end
  return pause_text, pause_rest
end

-- Returns the holder with the token of a waiter, also if the lock was only granted to it; otherwise nil.
local function find_holder(waiter)
  for _, text in ipairs(waiter.mode == 'x' and {read_lock() or ''} or shared_values()) do
    local holder = string.find(text, waiter.token, 1, true) and parse_value(text)
    if holder and holder.token == waiter.token then
      return holder
    end
  end
end

-- Removes the shared and slot holders that have expired, and returns the number of the others.
local function prune_shared_holders()
  if redis.call('EXISTS', KEYS[4]) == 0 then
    return 0
  end
  redis.call('ZREMRANGEBYSCORE', KEYS[4], '-inf', now())
  return redis.call('ZCARD', KEYS[4]) - (find_pause() and 1 or 0)
end

-- Removes the expired holders, and returns true if the lock can have one more. All holders and waiters use the same
-- number of slots.
local function make_room(waiter)
  return not read_lock() and (prune_shared_holders() < waiter.slots or waiter.mode == 's')
end

-- Returns the set of the slots that are in use.
local function used_slots()
  local used = {}
  for _, text in ipairs(shared_values()) do
    used[parse_value(text).slot or 0] = true
  end
  return used
end

-- Returns the lowest slot that is not in use.
local function lowest_free_slot()
  local used, slot = used_slots(), 1
  while used[slot] do
    slot = slot + 1
  end
  return slot
end

-- Fencing tokens follow the clock, so that they also grow if the server has lost the last one.
local function next_fence()
  return math.max(get_number(FIELD.last_fence) + 1, now())
end

-- Returns the holder that a waiter becomes, but does not store it.
local function new_holder(waiter, kind)
  return parse_value(format_value({token = waiter.token, fence = next_fence(), kind = kind, start = now(),
                                   slot = waiter.kind == 'slot' and lowest_free_slot(), tail = waiter.tail}))
end

-- Stores a shared or slot holder. The set must not expire before its last holder.
local function set_shared_holder(text, ttl)
  local rest = redis.call('PTTL', KEYS[4]) -- before ZADD: if the user may not run PTTL, no holder must remain
  redis.call('ZADD', KEYS[4], now() + ttl, text)
  if rest < ttl + 1000 then
    redis.call('PEXPIRE', KEYS[4], digits(ttl + 1000))
  end
end

local function add_holder(waiter, text, ttl)
  if waiter.mode == 'x' then
    write_lock(text, ttl)
  else
    set_shared_holder(text, ttl)
  end
end

-- Replaces the value of a holder and sets its remaining time. Returns false if it does not hold the lock.
local function replace_holder(text, new_text, ttl)
  if read_lock() == text then
    redis.call('PEXPIRE', KEYS[1], ttl) -- first, in case the memory is full
    write_lock(new_text, ttl)
    return true
  elseif redis.call('ZREM', KEYS[4], text) == 1 then
    set_shared_holder(new_text, ttl)
    return true
  end
  return false
end

-- Removes a holder. Returns false if it does not hold the lock.
local function remove_holder(text)
  if read_lock() == text then
    redis.call('DEL', KEYS[1])
    lock_text = false
    return true
  end
  return redis.call('ZREM', KEYS[4], text) == 1
end

-- Returns the value in the lock's key if it has replaced the holder with this fencing token. A failover to a replica
-- with old data can bring back an earlier holder, which does not count.
local function find_successor(fence)
  local other = parse_value(read_lock() or '')
  return not (other.token and other.fence < fence) and read_lock()
end

-- Answers for a holder whose value is missing: is the lock still its own, because no later holder or --unlock has left
-- a value or a larger fencing token?
local function is_still_ours(fence)
  return not find_successor(fence) and get_number(FIELD.last_fence) <= fence
end

local function reply_lost(fence)
  local successor = find_successor(fence)
  return successor and {'TAKEN', successor} or {'GONE'}
end

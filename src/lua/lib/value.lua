-- Parses and writes the two texts that describe a process.
--
--   the value of a holder   redislock1:TOKEN:FENCE:KIND:START:TAIL
--   the entry of a waiter   MODE:METHOD:TOKEN:TAIL
--   TAIL                    TTL:HOST:BOOT:PID:USER:PROGRAM
--
-- KIND is "held" (exclusive), "shared", "slot", "granted" (not claimed yet) or "residue" (no process, and no TOKEN).
-- The number of a slot follows it. MODE is x (exclusive), s (shared) or the number of slots. METHOD is l if the waiter
-- listens to a pub/sub channel of its own, and p if it polls.

local TOKEN_LENGTH = 40
local PROGRAM_MAX = 64

-- Returns the TTL, the host and the program. The program is cut, because the encoding can make it three times as long.
local function parse_tail(tail)
  local ttl, host, program = string.match(tail, '^(%d+):([^:]*):[^:]*:%d+:[^:]*:(.*)')
  if program and #program > PROGRAM_MAX then
    program = string.gsub(string.sub(program, 1, PROGRAM_MAX), '%%%x?$', '')
  end
  return tonumber(ttl), host, program
end

-- Returns a holder. It has a `token` only if it is a process of redislock. Another program's value has only `text`.
local function parse_value(text)
  local token, fence, kind, slot, start, tail = string.match(text, '^redislock1:(%w*):(%d+):(%a+)(%d*):(%d+):(.*)')
  local ttl, host, program = parse_tail(tail or '')
  if not ttl then
    return {text = text}
  end
  return {text = text, token = #token == TOKEN_LENGTH and token or nil, fence = tonumber(fence), kind = kind,
          slot = tonumber(slot), start = tonumber(start), tail = tail, ttl = ttl, host = host, program = program}
end

local function format_value(holder)
  return 'redislock1:' .. (holder.token or '') .. ':' .. digits(holder.fence) .. ':' .. holder.kind ..
         (holder.slot and digits(holder.slot) or '') .. ':' .. digits(holder.start) .. ':' .. holder.tail
end

-- A pause is a residue with the fencing token 0. This takes the text, because a lock can have thousands of holders.
local function is_pause(text)
  return string.find(text, '^redislock1::0:residue:') ~= nil
end

-- Returns a waiter. `kind` is the one that it will have as a holder. Exclusive and shared locks use one slot. An entry
-- that redislock did not write gets an empty token, so that it counts as a dead waiter.
local function parse_entry(text)
  local mode, method, token, tail = string.match(text, '^(%w+):(%a):(%w+):(.*)')
  local ttl, host, program = parse_tail(tail or '')
  if not ttl or #token ~= TOKEN_LENGTH then
    return {text = text, token = ''}
  end
  return {text = text, mode = mode, listens = method == 'l', token = token, tail = tail, ttl = ttl, host = host,
          program = program, slots = tonumber(mode) or 1,
          kind = mode == 'x' and 'held' or mode == 's' and 'shared' or 'slot'}
end

local function format_entry(waiter)
  return waiter.mode .. (waiter.listens and ':l:' or ':p:') .. waiter.token .. ':' .. waiter.tail
end

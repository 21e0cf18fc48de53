-- Returns all keys of the database as JSON: {KEY: [content, expiry]}. The content of a hash or sorted set is an object.
local function as_object(list)
  local object = {}
  for i = 1, #list, 2 do
    object[list[i]] = list[i + 1]
  end
  return object
end

local keys = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
  local kind, ttl = redis.call('TYPE', key)['ok'], redis.call('PTTL', key)
  local content = kind == 'string' and redis.call('GET', key)
    or kind == 'hash' and as_object(redis.call('HGETALL', key))
    or as_object(redis.call('ZRANGE', key, 0, -1, 'WITHSCORES'))
  keys[key] = {content, ttl > 0 and math.ceil(ttl / SLOWDOWN) or ttl}
end
return cjson.encode(keys)

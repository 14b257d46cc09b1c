// Dumps a server's data in a form that does not depend on its release. DEBUG DIGEST cannot be compared, because
// redis-server 8 and Valkey write numbers and field TTLs differently.

/** Script that returns one line per key, sorted by name. */
export const DATA_SCRIPT = `
local lines = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
  local kind = redis.call('TYPE', key).ok
  local parts = {}
  if kind == 'string' then
    parts[1] = redis.call('GET', key)
    -- Behind its head a HyperLogLog keeps what was last counted.
    if parts[1]:sub(1, 4) == 'HYLL' then parts[1] = parts[1]:sub(17) end
  elseif kind == 'list' then parts = redis.call('LRANGE', key, 0, -1)
  elseif kind == 'set' then
    parts = redis.call('SMEMBERS', key)
    table.sort(parts)
  elseif kind == 'hash' then
    local all = redis.call('HGETALL', key)
    for i = 1, #all, 2 do
      parts[#parts + 1] = all[i] .. '=' .. all[i + 1] .. '@' .. redis.call('HPEXPIRETIME', key, 'FIELDS', 1, all[i])[1]
    end
    table.sort(parts)
  elseif kind == 'zset' then
    parts = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
    for i = 2, #parts, 2 do parts[i] = string.format('%.17g', tonumber(parts[i])) end
  else
    for _, entry in ipairs(redis.call('XRANGE', key, '-', '+')) do
      parts[#parts + 1] = entry[1] .. ':' .. table.concat(entry[2], ',')
    end
    for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
      parts[#parts + 1] = group[2] .. ' has read ' .. group[8]
      for _, pending in ipairs(redis.call('XPENDING', key, group[2], '-', '+', 1e6)) do
        parts[#parts + 1] = pending[1] .. ' pending for ' .. pending[2]
      end
    end
  end
  lines[#lines + 1] = key .. ' ' .. kind .. ' ' .. redis.call('PEXPIRETIME', key) .. ' ' .. #parts .. ' ' .. redis.sha1hex(table.concat(parts, ' '))
end
table.sort(lines)
return table.concat(lines, '; ')`;

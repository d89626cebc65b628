// The Lua scripts that read and write cache entries atomically in Redis.
// An entry holds a key's record (kind R) or "no record" (kind N), with a store sequence that orders it among entries.
// After a miss, the key holds a *lease* (kind L): a token that lets readers fill the key with what they then read from
// the store. A write in between ends the lease, so a slow reader cannot cache a stale record.

import { createHash } from 'node:crypto';

/** A Lua script, which Redis runs atomically. `sha` identifies it in Redis. */
export interface CacheScript {
  readonly source: string;
  readonly sha: string;
}

/**
 * Returns the value at each key, and stores a lease at each key that has none.
 * KEYS: the keys to read. ARGV: TTL of a lease in ms; the lease.
 * Two errors only make their key appear empty, so that the other keys do not fail: a full server without eviction
 * rejects the lease (OOM), or another program has stored a value of another type there (WRONGTYPE). Any other error is
 * returned, because a server that accepts no writes would otherwise look like an empty cache.
 */
export const LOOKUP = script(`
local found = {}
for at = 1, #KEYS do
  local value = redis.pcall('GET', KEYS[at])
  if type(value) == 'table' then
    if not string.find(value.err, 'WRONGTYPE', 1, true) then return value end
    value = false
  elseif not value then
    local set = redis.pcall('SET', KEYS[at], ARGV[2], 'PX', ARGV[1])
    if set.err and not string.find(set.err, 'OOM ', 1, true) then return set end
    value = not set.err and ARGV[2]
  end
  found[at] = value
end
return found
`);

/** Passed to `PUT` in place of a lease if the entry comes from a committed write, not from a reader. */
export const COMMITTED_WRITE_MARKER = '*';

/**
 * Stores entries, each only in place of an older entry or of the caller's own lease.
 * KEYS: the keys to write. ARGV: TTL of an entry in ms; all entries in one string; then, per key, `how` and the length
 * of the entry. `how` is the reader's lease (empty if it had none), or `COMMITTED_WRITE_MARKER`. Returns one letter per
 * key: K the entry was stored, Y the cached value is at least as new, A there is no entry or lease that it may replace,
 * D the cached value was removed.
 *
 * A value starts with its kind, then has three 16-digit numbers: its sequence (position 2), and two tie-breakers, its
 * store's claim (18) and its time (34). A lease's token follows (50). Lua's numbers are exact up to 2^53.
 * In the script, `there` is the start of the cached value. `old` is its sequence, and `new` is the new entry's.
 *
 * - Only a lease's holders can fill it, not a committed write. Say write 5 reaches the cache late, and finds a lease.
 * Write 6 may have changed the key before that lease started, so caching write 5 could be stale. Write 5 removes the
 * lease instead, unless the lease's sequence shows that its holder already knew of write 5.
 * - Say a reader finds no record while its node knows of sequence 10, and another entry has a record with sequence 12.
 * That record was either removed before the read, or written after it. Whichever of the two entries arrives
 * second removes the cached entry, because a miss is correct in both cases.
 * - If a full server without eviction rejects the entry, the old entry is removed, because it is stale.
 */
export const PUT = script(`
local function part(text, from) return tonumber(string.sub(text, from, from + 15)) end
local answers, from = {}, 1
for at = 1, #KEYS do
  local key, how, length = KEYS[at], ARGV[2 * at + 1], tonumber(ARGV[2 * at + 2])
  local value = string.sub(ARGV[2], from, from + length - 1)
  from = from + length
  local there = redis.pcall('GETRANGE', key, 0, 127)
  if type(there) == 'table' then
    if not string.find(there.err, 'WRONGTYPE', 1, true) then return there end
    there = ''
  end
  local kind, isNone = string.sub(there, 1, 1), string.sub(value, 1, 1) == 'N'
  local old, new = part(there, 2), part(value, 2)
  local answer = 'K'
  if not old then
    answer = 'A'
  elseif kind == 'L' then
    if how == '${COMMITTED_WRITE_MARKER}' then
      if new < old or (new == old and not isNone) then answer = 'Y' else answer = 'D' end
    elseif string.sub(there, 50) ~= how then
      answer = 'A'
    end
  elseif new < old then
    answer = 'Y'
    if isNone and kind == 'R' and how ~= '${COMMITTED_WRITE_MARKER}' then answer = 'D' end
  elseif new > old and kind == 'N' and not isNone then
    answer = 'D'
  elseif new == old and isNone ~= (kind == 'N') then
    if not isNone then answer = 'Y' end
  elseif new == old then
    local oldClaim, newClaim = part(there, 18), part(value, 18)
    if newClaim < oldClaim or (newClaim == oldClaim and part(value, 34) <= part(there, 34)) then answer = 'Y' end
  end
  if answer == 'K' then
    local set = redis.pcall('SET', key, value, 'PX', ARGV[1])
    if set.err then answer = 'D' end
  end
  if answer == 'D' then redis.call('DEL', key) end
  answers[at] = answer
end
return answers
`);

function script(source: string): CacheScript {
  return { source, sha: createHash('sha1').update(source).digest('hex') };
}

// The Redis TTL commands, such as `EXPIRE`, `PERSIST` and `TTL`. Each is a function on an in-memory `copy` of the key,
// which has no `type` if the key does not exist. A *touch* is a write that sets only the TTL. A command's number is its
// arity, as in Redis: -3 means at least three words.

import { readKeyWork, updateKeyWork } from '../execution/work.ts';
import { expiryEdit, type WorkingCopy } from '../execution/working-copy.ts';
import { RedisError, type Reply } from '../protocol/replies.ts';
import { type Command, type Commands, singleKeyCommand } from './command.ts';
import { absoluteExpiryMs, type ExpiryUnit, parseExpiry } from './numbers.ts';

/** These change only the TTL, so they never restore an old value that another region has replaced meanwhile. */
export const TTL_COMMANDS: Commands = {
  expire: expireCommand('expire', 'ex'),
  pexpire: expireCommand('pexpire', 'px'),
  expireat: expireCommand('expireat', 'exat'),
  pexpireat: expireCommand('pexpireat', 'pxat'),
  persist: singleKeyCommand('write', 2, (keyspace, key) =>
    updateKeyWork(keyspace, key, (copy) => {
      const wouldExpire = copy.expiresAtMs !== null;
      copy.expire(null);
      return Number(wouldExpire);
    }),
  ),
  ttl: readTtlCommand(1_000, false),
  pttl: readTtlCommand(1, false),
  expiretime: readTtlCommand(1_000, true),
  pexpiretime: readTtlCommand(1, true),
};

function readTtlCommand(unitMs: number, isAbsolute: boolean): Command {
  return singleKeyCommand('readonly', 2, (keyspace, key) =>
    readKeyWork(keyspace, key, (copy) => ttlReply(copy, unitMs, isAbsolute)),
  );
}

/** -2 if there is no value, and -1 if it never expires. */
function ttlReply({ type, expiresAtMs, nowMs }: WorkingCopy, unitMs: number, isAbsolute: boolean): number {
  if (expiresAtMs === null) return type ? -1 : -2;
  return Math.round(Math.max(0, isAbsolute ? expiresAtMs : expiresAtMs - nowMs) / unitMs);
}

/** The conditions under which a key may get a new expiry. A key that never expires has `Infinity`. */
const CONDITIONS: ReadonlyMap<string, (currentExpiryMs: number, newExpiryMs: number) => boolean> = new Map([
  ['nx', (currentExpiryMs: number) => currentExpiryMs === Infinity],
  ['xx', (currentExpiryMs: number) => currentExpiryMs !== Infinity],
  ['gt', (currentExpiryMs: number, newExpiryMs: number) => newExpiryMs > currentExpiryMs],
  ['lt', (currentExpiryMs: number, newExpiryMs: number) => newExpiryMs < currentExpiryMs],
]);

function expireCommand(name: string, unit: ExpiryUnit): Command {
  return singleKeyCommand('write', -3, (keyspace, key, [time, ...options]) => {
    const conditions = parseConditions(options);
    const expiry = parseExpiry(name, unit, time, true);
    const onCopy = (copy: WorkingCopy): Reply => {
      const atMs = absoluteExpiryMs(expiry, copy.nowMs);
      if (conditions.length === 0 && atMs <= copy.nowMs) return Number(copy.delete());
      if (
        !copy.type ||
        !conditions.every((condition) => CONDITIONS.get(condition)?.(copy.expiresAtMs ?? Infinity, atMs))
      )
        return 0;
      copy.expire(atMs, expiry.isAbsolute);
      return 1;
    };
    if (conditions.length > 0) return updateKeyWork(keyspace, key, onCopy);
    // Without a condition, the key need not be read first.
    return updateKeyWork(keyspace, key, onCopy, () => {
      const nowMs = keyspace.nowMs();
      if (absoluteExpiryMs(expiry, nowMs) <= nowMs) return keyspace.delete(key).then(Number);
      return keyspace
        .touch(key, expiry.isAbsolute ? expiryEdit(expiry.ms, nowMs) : { kind: 'touch', ttlMs: expiry.ms })
        .then(Number);
    });
  });
}

function parseConditions(options: readonly string[]): readonly string[] {
  const conditions = new Set<string>();
  for (const option of options) {
    const word = option.toLowerCase();
    if (!CONDITIONS.has(word)) throw new RedisError(`ERR Unsupported option ${option.slice(0, 64)}`);
    conditions.add(word);
  }
  if (conditions.has('nx') && conditions.size > 1)
    throw new RedisError('ERR NX and XX, GT or LT options at the same time are not compatible');
  if (conditions.has('gt') && conditions.has('lt'))
    throw new RedisError('ERR GT and LT options at the same time are not compatible');
  return [...conditions];
}

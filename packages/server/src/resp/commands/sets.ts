import { randomInt } from 'node:crypto';
import { RedisError } from '../replies.ts';
import { keyOf } from '../values.ts';
import { changing, reading, together } from '../work.ts';
import { type Command, type Commands, onKey, onKeys, syntaxError } from './command.ts';
import { added, looking, removing } from './hashes.ts';
import { scanOptionsOf } from './listings.ts';
import { integerOf } from './numbers.ts';

/** A set is stored as a hash whose fields have no values. */
export const SETS: Commands = {
  sadd: onKey('write', -3, (space, key, members) =>
    changing(space, key, (slot) =>
      added(
        slot,
        'set',
        members.map((member) => [member, '']),
      ),
    ),
  ),
  srem: removing('set'),
  spop: onKey('write', -2, (space, key, args) => {
    const count = countOf(args);
    return changing(space, key, (slot) => {
      const members = slot.fields('set');
      const taken = someOf(members.names(), count ?? 1);
      for (const member of taken) members.delete(member);
      return count === undefined ? (taken[0] ?? null) : new Set(taken);
    });
  }),
  srandmember: looking('set', -2, (members, args) => {
    const count = countOf(args);
    const chosen = someOf(members.names(), count ?? 1);
    return count === undefined ? (chosen[0] ?? null) : chosen;
  }),
  smembers: looking('set', 2, (members) => new Set(members.names())),
  scard: looking('set', 2, (members) => members.size),
  sismember: looking('set', 3, (members, [member]) => Number(members.has(member))),
  smismember: looking('set', -3, (members, wanted) => wanted.map((member) => Number(members.has(member)))),
  sscan: looking('set', -3, (members, [cursor, ...words]) => [
    '0',
    members.names().filter(scanOptionsOf(cursor, words).glob.matches),
  ]),
  sunion: combining((sets) => sets.flatMap((set) => [...set])),
  sinter: combining(([first = [], ...others]) => [...first].filter((member) => others.every((set) => set.has(member)))),
  sdiff: combining(([first = [], ...others]) => [...first].filter((member) => !others.some((set) => set.has(member)))),
};

function countOf([count, ...more]: readonly string[]): number | undefined {
  if (more.length > 0) throw syntaxError();
  if (count !== undefined && integerOf(count) < 0n) throw new RedisError('ERR value is out of range, must be positive');
  return count === undefined ? undefined : Number(count);
}

function someOf(members: readonly string[], count: number): readonly string[] {
  const left = [...members];
  return Array.from(
    { length: Math.min(count, left.length) },
    () => left.splice(randomInt(left.length), 1)[0] as string,
  );
}

function combining(combine: (sets: readonly ReadonlySet<string>[]) => readonly string[]): Command {
  return onKeys('readonly', (keys, client) =>
    together(
      client,
      keys.map((key) => reading(client.keyspace(), keyOf(key), (slot) => new Set(slot.fields('set').names()))),
      (sets) => new Set(combine(sets as readonly ReadonlySet<string>[])),
    ),
  );
}

import type { FieldMap } from '@meridian/core/causality/field-map';
import { OK, type Reply } from '../replies.ts';
import type { Slot } from '../slot.ts';
import type { Collection } from '../values.ts';
import { changing, reading } from '../work.ts';
import { type Command, type Commands, onKey, pairsOf } from './command.ts';
import { scanOptionsOf } from './listings.ts';
import { decimalSumOf, integerOf, sumOf } from './numbers.ts';

export const HASHES: Commands = {
  hset: onKey('write', -4, (space, key, args) => {
    const pairs = pairsOf('hset', args);
    return changing(space, key, (slot) => added(slot, 'hash', pairs));
  }),
  hmset: onKey('write', -4, (space, key, args) => {
    const pairs = pairsOf('hmset', args);
    return changing(space, key, (slot) => {
      added(slot, 'hash', pairs);
      return OK;
    });
  }),
  hsetnx: onKey('write', 4, (space, key, [name, value]) =>
    changing(space, key, (slot) => (slot.fields('hash').has(name) ? 0 : added(slot, 'hash', [[name, value]]))),
  ),
  hdel: removing('hash'),
  hincrby: onKey('write', 4, (space, key, [name, step]) => {
    const by = integerOf(step);
    return changing(space, key, (slot) => {
      const fields = slot.fields('hash');
      const sum = sumOf(integerOf(fields.get(name) ?? '0', 'hash value is not an integer'), by);
      slot.ensureRoomForFields('hash', [name]);
      fields.count(name, by);
      return sum;
    });
  }),
  hincrbyfloat: onKey('write', 4, (space, key, [name, by]) =>
    changing(space, key, (slot) => {
      const sum = decimalSumOf(slot.fields('hash').get(name) ?? '0', by);
      added(slot, 'hash', [[name, sum]]);
      return sum;
    }),
  ),
  hget: looking('hash', 3, (fields, [name]) => fields.get(name) ?? null),
  hmget: looking('hash', -3, (fields, names) => names.map((name) => fields.get(name) ?? null)),
  hgetall: looking('hash', 2, (fields) => new Map(fields.names().map((name) => [name, fields.get(name) ?? null]))),
  hkeys: looking('hash', 2, (fields) => fields.names()),
  hvals: looking('hash', 2, (fields) => fields.names().map((name) => fields.get(name) ?? null)),
  hlen: looking('hash', 2, (fields) => fields.size),
  hexists: looking('hash', 3, (fields, [name]) => Number(fields.has(name))),
  hstrlen: looking('hash', 3, (fields, [name]) => fields.get(name)?.length ?? 0),
  // It is read whole anyway, so one answer has all, as Redis does for small ones.
  hscan: looking('hash', -3, (fields, [cursor, ...words]) => {
    const { glob, hasValues } = scanOptionsOf(cursor, words, 'novalues');
    const names = fields.names().filter(glob.matches);
    return ['0', hasValues ? names.flatMap((name) => [name, fields.get(name) ?? null]) : names];
  }),
};

/** A command that only reads a hash or a set. */
export function looking(
  type: Collection,
  arity: number,
  look: (fields: FieldMap, args: readonly [string, ...string[]]) => Reply,
): Command {
  return onKey('readonly', arity, (space, key, args) => reading(space, key, (slot) => look(slot.fields(type), args)));
}

/** Sets fields, and returns how many are new. */
export function added(slot: Slot, type: Collection, pairs: readonly (readonly [string, string])[]): number {
  slot.ensureRoomForFields(
    type,
    pairs.map(([name]) => name),
  );
  const fields = slot.fields(type);
  const { size } = fields;
  for (const [name, value] of pairs) fields.set(name, value);
  return fields.size - size;
}

export function removing(type: Collection): Command {
  return onKey('write', -3, (space, key, names) =>
    changing(space, key, (slot) => {
      const fields = slot.fields(type);
      return names.filter((name) => fields.delete(name)).length;
    }),
  );
}

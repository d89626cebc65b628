// The Redis hash commands, and helpers that the set commands share. A command's number is its arity, as in Redis: -4
// means at least four words. `reading` and `changing` run a function on an in-memory `copy` of the key. The generators
// yield during long loops, so that other clients get CPU time. An *amount* is an exact decimal number.

import { type Coroutine, eachWithPauses, mapWithPauses, stepsOf } from '@meridian/core/base/coroutine';
import { amountOfWhole, amountText } from '@meridian/core/record/values/amount';
import type { Collection } from '@meridian/core/record/values/object-types';
import { changing, reading } from '../execution/work.ts';
import type { WorkingCopy } from '../execution/working-copy.ts';
import type { WorkingFields } from '../execution/working-fields.ts';
import type { Keyspace } from '../keyspace.ts';
import { OK, type Reply } from '../protocol/replies.ts';
import { type Command, type Commands, onKey, pairsOf } from './command.ts';
import { globOf } from './glob.ts';
import { scanOptionsOf } from './listings.ts';
import { decimalOf, integerOf, sumOf } from './numbers.ts';

export const HASHES: Commands = {
  hset: onKey('write', -4, (keyspace, key, args) => {
    const [names, values] = pairsOf('hset', args);
    return changing(keyspace, key, (copy) => addFields(copy, 'hash', names, values));
  }),
  hmset: onKey('write', -4, (keyspace, key, args) => {
    const [names, values] = pairsOf('hmset', args);
    return changing(keyspace, key, function* (copy) {
      yield* addFields(copy, 'hash', names, values);
      return OK;
    });
  }),
  hsetnx: onKey('write', 4, (keyspace, key, [name, value]) =>
    changing(keyspace, key, function* (copy) {
      return copy.fields('hash').has(name) ? 0 : yield* addFields(copy, 'hash', [name], [value]);
    }),
  ),
  hdel: removing('hash'),
  hincrby: onKey('write', 4, (keyspace, key, [name, step]) => {
    const by = integerOf(step);
    return changing(keyspace, key, function* (copy) {
      const sum = sumOf(integerOf(copy.fields('hash').get(name) ?? '0', 'hash value is not an integer'), by);
      yield* copy.ensureRoomForFields('hash', [name]);
      copy.fields('hash').count(name, amountOfWhole(by), String(sum));
      return sum;
    });
  }),
  hincrbyfloat: onKey('write', 4, (keyspace, key, [name, by]) => {
    const step = decimalOf(by, { ifInfinite: 'value is NaN or Infinity' });
    return changing(keyspace, key, function* (copy) {
      const currentValue = decimalOf(copy.fields('hash').get(name) ?? '0', { ifInvalid: 'hash value is not a float' });
      const sum = amountText(currentValue + step);
      yield* copy.ensureRoomForFields('hash', [name]);
      copy.fields('hash').count(name, step, sum);
      return sum;
    });
  }),
  hget: readingFields('hash', 3, (fields, [name]) => fields.get(name) ?? null),
  hmget: readingFields('hash', -3, getFieldValues),
  hgetall: readingFields('hash', 2, (fields) => fields.all()),
  hkeys: readingFields('hash', 2, (fields) => fields.names()),
  hvals: readingFields('hash', 2, function* (fields) {
    return [...(yield* fields.all()).values()];
  }),
  hlen: readingFields('hash', 2, (fields) => fields.size),
  hexists: readingFields('hash', 3, (fields, [name]) => Number(fields.has(name))),
  hstrlen: readingFields('hash', 3, (fields, [name]) => fields.get(name)?.length ?? 0),
  // Returns all entries in one reply, as Redis does for small hashes.
  hscan: readingFields('hash', -3, function* (fields, [cursor, ...words]) {
    const { pattern, hasValues } = scanOptionsOf(cursor, words, 'novalues');
    const allFields = yield* fields.all();
    const names = yield* globOf(pattern).matching([...allFields.keys()]);
    if (!hasValues) return ['0', names];
    const pairs: Reply[] = [];
    yield* eachWithPauses(names, (name) => pairs.push(name, allFields.get(name) ?? null));
    return ['0', pairs];
  }),
};

function getFieldValues(fields: WorkingFields, names: readonly string[]): Coroutine<Reply> {
  return mapWithPauses(names, (name) => fields.get(name) ?? null);
}

/** A command that only reads a hash or a set. */
export function readingFields(
  type: Collection,
  arity: number,
  read: (fields: WorkingFields, args: readonly [string, ...string[]], keyspace: Keyspace) => Reply | Coroutine<Reply>,
): Command {
  return onKey('readonly', arity, (keyspace, key, args) =>
    reading(keyspace, key, function* (copy) {
      return yield* stepsOf(read(copy.fields(type), args, keyspace));
    }),
  );
}

/** Sets fields, and returns how many are new. The members of a set have no `values`. */
export function* addFields(
  copy: WorkingCopy,
  type: Collection,
  names: readonly string[],
  values: readonly string[] = [],
): Coroutine<number> {
  yield* copy.ensureRoomForFields(type, names);
  const fields = copy.fields(type);
  let count = 0;
  yield* eachWithPauses(names, (name, at) => (count += Number(fields.set(name, values[at] ?? ''))));
  return count;
}

export function removing(type: Collection): Command {
  return onKey('write', -3, (keyspace, key, names) =>
    changing(keyspace, key, (copy) => removeFields(copy, type, names)),
  );
}

/** Removes fields, and returns how many existed. */
export function* removeFields(copy: WorkingCopy, type: Collection, names: readonly string[]): Coroutine<number> {
  const fields = copy.fields(type);
  let count = 0;
  yield* eachWithPauses(names, (name) => (count += Number(fields.delete(name))));
  return count;
}

// The Redis counter commands: `INCR`, `DECR` and their variants. `changing` builds a command from a function that edits
// an in-memory `copy` of the key, and optionally a direct call to the node, which is used outside transactions and
// scripts. `copy.count` records an increment and the resulting text. An *amount* is an exact decimal number.

import { amountOfWhole, amountText } from '@meridian/core/record/values/amount';
import { type CommandWork, changing } from '../execution/work.ts';
import type { WorkingCopy } from '../execution/working-copy.ts';
import type { Keyspace } from '../keyspace.ts';
import { hasCode, RedisError, type Reply, rejection } from '../protocol/replies.ts';
import { type Commands, onKey } from './command.ts';
import { decimalOf, fits64Bits, integerOf, sumOf } from './numbers.ts';

export const COUNTERS: Commands = {
  incr: onKey('write', 2, (space, key) => incrementing(space, key, 1n)),
  decr: onKey('write', 2, (space, key) => incrementing(space, key, -1n)),
  incrby: onKey('write', 3, (space, key, [by]) => incrementing(space, key, integerOf(by))),
  decrby: onKey('write', 3, (space, key, [by]) => {
    const step = -integerOf(by);
    if (!fits64Bits(step)) throw new RedisError('ERR decrement would overflow');
    return incrementing(space, key, step);
  }),
  incrbyfloat: onKey('write', 3, (space, key, [by]) =>
    changing(space, key, (copy) => {
      const currentValue = decimalOf(copy.text() ?? '0');
      const step = decimalOf(by);
      const sum = amountText(currentValue + step);
      copy.count(step, sum, true);
      return sum;
    }),
  ),
};

function incrementing(space: Keyspace, key: string, by: bigint): CommandWork {
  const onCopy = (copy: WorkingCopy): Reply => {
    const sum = sumOf(integerOf(copy.text() ?? '0'), by);
    copy.count(amountOfWhole(by), String(sum), false);
    return sum;
  };
  // A larger increment is likely to overflow, so the sum is checked before it is written.
  if (!Number.isSafeInteger(Number(by))) return changing(space, key, onCopy);
  return changing(space, key, onCopy, () =>
    incrementCounter(space, key, Number(by)).catch((thrown: unknown) => {
      if (!hasCode(thrown, 'WRONG_TYPE')) throw thrown;
      // Clients expect different errors for a hash and for a string, and the node's error does not distinguish them.
      return space.update(key, onCopy);
    }),
  );
}

/** Increments a CRDT counter on the node, which sums the increments of all regions. */
async function incrementCounter(space: Keyspace, key: string, by: number): Promise<bigint> {
  const { counter = '0' } = await space.edit(key, { kind: 'increment', by, needsWhole: true });
  const sum = BigInt(counter);
  const wasInteger = fits64Bits(sum - BigInt(by));
  if (wasInteger && fits64Bits(sum)) return sum;
  // The node's counters have a larger range than Redis's, so the increment is undone.
  await space.edit(key, { kind: 'increment', by: -by }).catch(() => {
    throw rejection(
      'OUTCOME_UNKNOWN',
      'The number does not fit 64 bits, and the increment could not be undone. Read the key to check its value.',
    );
  });
  throw new RedisError(
    wasInteger ? 'ERR increment or decrement would overflow' : 'ERR value is not an integer or out of range',
  );
}

// The Redis counter commands: `INCR`, `DECR` and their variants. `updateKeyWork` builds a command from a function that
// edits an in-memory `copy` of the key, and optionally a direct call to the node, which is used outside transactions
// and scripts. `copy.increment` records an increment and the resulting text. An *amount* is an exact decimal number.
// A command's number is its arity: its count of words, including its name.

import { amountFromInteger, formatAmount } from '@meridian/core/record/values/amount';
import { type CommandWork, updateKeyWork } from '../execution/work.ts';
import type { WorkingCopy } from '../execution/working-copy.ts';
import type { Keyspace } from '../keyspace.ts';
import { hasCode, RedisError, type Reply, rejection } from '../protocol/replies.ts';
import { type Commands, singleKeyCommand } from './command.ts';
import { checkedAdd, fits64Bits, parseDecimal, parseInt64 } from './numbers.ts';

export const COUNTER_COMMANDS: Commands = {
  incr: singleKeyCommand('write', 2, (keyspace, key) => incrementWork(keyspace, key, 1n)),
  decr: singleKeyCommand('write', 2, (keyspace, key) => incrementWork(keyspace, key, -1n)),
  incrby: singleKeyCommand('write', 3, (keyspace, key, [by]) => incrementWork(keyspace, key, parseInt64(by))),
  decrby: singleKeyCommand('write', 3, (keyspace, key, [by]) => {
    const step = -parseInt64(by);
    if (!fits64Bits(step)) throw new RedisError('ERR decrement would overflow');
    return incrementWork(keyspace, key, step);
  }),
  incrbyfloat: singleKeyCommand('write', 3, (keyspace, key, [by]) =>
    updateKeyWork(keyspace, key, (copy) => {
      const currentValue = parseDecimal(copy.text() ?? '0');
      const step = parseDecimal(by);
      const sum = formatAmount(currentValue + step);
      copy.increment(step, sum, true);
      return sum;
    }),
  ),
};

function incrementWork(keyspace: Keyspace, key: string, by: bigint): CommandWork {
  const onCopy = (copy: WorkingCopy): Reply => {
    const sum = checkedAdd(parseInt64(copy.text() ?? '0'), by);
    copy.increment(amountFromInteger(by), String(sum), false);
    return sum;
  };
  // An increment beyond 2^53 is likely to overflow, so the key is read, and the sum is checked before it is written.
  if (!Number.isSafeInteger(Number(by))) return updateKeyWork(keyspace, key, onCopy);
  return updateKeyWork(keyspace, key, onCopy, () =>
    incrementCounter(keyspace, key, Number(by)).catch((thrown: unknown) => {
      if (!hasCode(thrown, 'WRONG_TYPE')) throw thrown;
      // Clients expect different errors for a hash and for a string, and the node's error does not distinguish them.
      // Repeating the command on a copy of the key produces the right one.
      return keyspace.update(key, onCopy);
    }),
  );
}

/** Increments a CRDT counter on the node, which sums the increments of all regions. */
async function incrementCounter(keyspace: Keyspace, key: string, by: number): Promise<bigint> {
  const { counter = '0' } = await keyspace.edit(key, { kind: 'increment', by, requiresInteger: true });
  const sum = BigInt(counter);
  const didOldValueFit = fits64Bits(sum - BigInt(by));
  if (didOldValueFit && fits64Bits(sum)) return sum;
  // The node's counters have a larger range than Redis's, so the increment is undone.
  await keyspace.edit(key, { kind: 'increment', by: -by }).catch(() => {
    throw rejection(
      'OUTCOME_UNKNOWN',
      'The number does not fit 64 bits, and the increment could not be undone. Read the key to check its value.',
    );
  });
  throw new RedisError(
    didOldValueFit ? 'ERR increment or decrement would overflow' : 'ERR value is not an integer or out of range',
  );
}

// Orders of events that random runs seldom reach.

import { deepStrictEqual, ok } from 'node:assert';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import {
  add,
  inBank,
  numbersIn,
  put,
  transact,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';

const isAbout = (message: Message, key: string): boolean =>
  carries(message, 'register') && message.call.keys.some((one) => one.endsWith(`\0${key}`));

/** The coordinator hears nothing until the others have committed, resolved and forgotten its attempt. */
export function forgottenCommit(): Promise<void> {
  return inBank(async (cluster) => {
    await transact(cluster, 'us-1', [put('a', 1), put('b', 1)]);
    await cluster.settle();
    let isSent = false;
    cluster.passes = (from, to, { kind }) =>
      kind === 'ping' || kind === 'pong' || (to !== 'us-1' && !(isSent && from === 'us-1'));
    const adding = transact(cluster, 'us-1', [add('a', 10), add('b', 10)], { timeoutMs: 30_000 });
    await cluster.time.sleep(100);
    isSent = true;
    await cluster.time.sleep(15_000);
    cluster.passes = () => true;
    await adding;
    deepStrictEqual(await numbersIn(cluster, 'eu-1', ['a', 'b']), [11, 11]);
  });
}

/** A read finds the intent of `a`, and looks at `b` only when the attempt has been forgotten. */
export function slowReadOfTheOtherKey(): Promise<void> {
  return inBank(async (cluster) => {
    await transact(cluster, 'us-1', [put('a', 1), put('b', 1)]);
    await cluster.settle();
    cluster.passes = (from, _to, message) => message.kind !== 'decided' && !(from === 'eu-1' && isAbout(message, 'b'));
    await transact(cluster, 'us-1', [put('a', 2), put('b', 2)]);
    const reading = cluster.get('eu-1', 'a', { in: 'bank', level: 'strong', timeoutMs: 30_000 });
    await cluster.time.sleep(6_000);
    cluster.passes = () => true;
    deepStrictEqual(await reading, ['2']);
  });
}

export function createdAfterRemoval(): Promise<void> {
  return inBank(async (cluster) => {
    const [before] = (await transact(cluster, 'us-1', [put('a', 1), put('b', 1)])).results;
    await transact(cluster, 'us-1', [{ key: 'a', action: { kind: 'delete' } }]);
    await cluster.time.sleep(120_000);
    ok(cluster.node('us-1').metrics().removal.removed > 0);
    const [after] = (await transact(cluster, 'eu-1', [put('a', 2), put('b', 2)])).results;
    ok(after!.head.version! > before!.head.version! + 1);
  });
}

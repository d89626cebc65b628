// Transactions whose messages are held up.

import { deepStrictEqual } from 'node:assert';
import { optionsOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { asks, isAccept } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import {
  add,
  numbersIn,
  transact,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { isAbout, LONG_TIMEOUT, onStage } from './stage.testing.ts';

/**
 * One half of a transfer is held up until an increment of the other account has had the attempt dropped. Both must count, wholly and once.
 */
export function incrementOvertakesHalfOfTransfer(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    const late = stage.holdUp(({ from, message }) => from === 'us-1' && isAccept(message) && isAbout(message, b));
    const transfer = transact(cluster, 'us-1', [add(a, -10), add(b, 10)], LONG_TIMEOUT);
    await stage.until('a has the intent', async () => (await stage.accepted('us-1', a))?.markers?.intent);
    // The increment must not lose time in a race with that proposal, or us-1 stops waiting for the half that is held up.
    await cluster.time.sleep(100);
    const options = optionsOf({ level: 'strong', ...LONG_TIMEOUT });
    await cluster.node('eu-1').service.keyValues.edit('bank', a, { kind: 'increment', by: 100 }, options);
    late.end();
    await transfer;
    await cluster.settle();
    deepStrictEqual(await numbersIn(cluster, 'ap-1', [a, b]), [91, 11], 'a transfer is applied in part');
  });
}

/**
 * A transfer uses cached ballots, and one of them is rejected after a fence has taken over its intent. All of it is so quick that the
 * coordinator takes the fence for a write that it had not heard of. The transfer has committed, and must not be made again.
 */
export function overtakenIntentIsKeptByAFence(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    cluster.simulated.network.delayMs = () => 0;
    for (const { disk } of cluster.simulated.members) disk.slowness = 0;
    await stage.open('ap-1');
    const late = stage.holdUp(({ from, message }) => from === 'ap-1' && isAbout(message, a));
    // So eu-1 reads no intent, and finds it with the promises for its fence.
    const blind = stage.lose(
      ({ from, to, message }) =>
        from === 'eu-1' &&
        message.kind === 'request' &&
        isAbout(message, a) &&
        asks(message.call, to === 'ap-1' ? 'query' : 'prepare'),
    );
    const transfer = transact(cluster, 'ap-1', [add(a, -10), add(b, 10)], LONG_TIMEOUT);
    await stage.until('b has the intent', async () => (await stage.accepted('eu-1', b))?.markers?.intent);
    const options = optionsOf({ level: 'strong', ...LONG_TIMEOUT });
    const news = stage.lose(({ message }) => message.kind === 'decided');
    await cluster.node('eu-1').service.keyValues.edit('bank', b, { kind: 'increment', by: 100 }, options);
    // The notice that the fence is chosen must come before the rejections.
    await cluster.time.sleep(10);
    for (const rule of [blind, late, news]) rule.end();
    await transfer;
    await cluster.settle();
    deepStrictEqual(await numbersIn(cluster, 'ap-1', [a, b]), [-9, 111]);
  });
}

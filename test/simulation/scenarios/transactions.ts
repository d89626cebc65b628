// Transactions whose messages are held up.

import { deepStrictEqual } from 'node:assert';
import { optionsOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { isAccept } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import {
  add,
  numbersIn,
  transact,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { isAbout, onStage, PATIENT } from './stage.testing.ts';

/**
 * One half of a transfer is held up until an increment of the other account has had the attempt dropped. Both must count, wholly and once.
 */
export function incrementOvertakesHalfOfTransfer(): Promise<void> {
  return onStage(async (stage) => {
    const { cluster, a, b } = stage;
    await stage.open('eu-1');
    const late = stage.holdUp(({ from, message }) => from === 'us-1' && isAccept(message) && isAbout(message, b));
    const transfer = transact(cluster, 'us-1', [add(a, -10), add(b, 10)], PATIENT);
    await stage.until('a has the intent', async () => (await stage.accepted('us-1', a))?.traces?.intent);
    // The increment must not lose time in a race with that proposal, or us-1 stops waiting for the half that is held up.
    await cluster.time.sleep(100);
    const options = optionsOf({ level: 'strong', ...PATIENT });
    await cluster.node('eu-1').service.keyValues.edit('bank', a, { kind: 'increment', by: 100 }, options);
    late.end();
    await transfer;
    await cluster.settle();
    deepStrictEqual(await numbersIn(cluster, 'ap-1', [a, b]), [91, 11], 'a transfer is applied in part');
  });
}

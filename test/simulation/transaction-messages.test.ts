import { expect, it } from 'vitest';
import { optionsOf, type TestCluster } from '../../packages/server/src/node/cluster.testing.ts';
import { add, inBank, transact } from '../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { isOnlyProgress } from './cluster/progress-messages.ts';

/** Long enough for the commit markers to be removed. */
const AFTERMATH_MS = 5_000;

async function messagesWith(stores: number): Promise<number> {
  let count = 0;
  const play = async (cluster: TestCluster): Promise<void> => {
    const { head } = await cluster.node('us-1').service.keyValues.get('bank', '{t}a', optionsOf());
    cluster.simulated.network.inspect = (_from, _to, message) => {
      if (!isOnlyProgress(message)) count += 1;
    };
    await transact(cluster, head.receipt.node, [add('{t}a', -1), add('{t}b', 1)]);
    await cluster.time.sleep(AFTERMATH_MS);
  };
  await inBank(play, { partitionBy: 'tag', placement: { us: 1, eu: 1 } }, undefined, { us: stores, eu: stores });
  return count;
}

it('a transaction on one hash tag takes as many messages in a large cluster as in a small one', async () => {
  const small = await messagesWith(1);
  expect(small).toBeGreaterThan(0);
  expect(await messagesWith(3)).toBe(small);
});

import type { NodeName } from '@meridian/core/base/ids';
import { MESSAGES } from '@meridian/core/protocol/messages';
import { onCluster } from '@meridian/server/node/cluster.testing';
import { expect, it } from 'vitest';
import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { layoutOf } from './layouts.ts';
import type { Member } from './member.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { Trace } from './trace.ts';

it('does not restart a node that has left the cluster since it crashed', () => {
  const layout = layoutOf([['us-east', 2]]);
  const cluster = new SimulatedCluster(layout, new VirtualTime(), new SeededRandom(1), new Trace(0));
  const member = cluster.members[0] as Member;
  cluster.remove(member);
  void cluster.start(member);
  expect(member.process === undefined).toBe(true);
});

it('ends a run in which a node logs a malformed message, unless the run injects such messages', async () => {
  const run = (injectsMalformedMessages: boolean) =>
    onCluster({ us: 2 }, async ({ simulated, time }) => {
      simulated.injectsMalformedMessages = injectsMalformedMessages;
      simulated.network.send('us-1' as NodeName, 'us-2' as NodeName, [MESSAGES.cancel.number, 'no id']);
      await time.sleep(100);
    });
  await expect(run(false)).rejects.toThrow(/invariant 33: us-2 .*peer\.message_invalid/);
  await expect(run(true)).resolves.toBeUndefined();
});

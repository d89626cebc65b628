import { expect, it } from 'vitest';
import { layoutOf } from './layouts.ts';
import type { Member } from './member.ts';
import { SeededRandom } from './seeded-random.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { Trace } from './trace.ts';
import { VirtualTime } from './virtual-time.ts';

it('does not restart a node that has left the cluster since it crashed', () => {
  const layout = layoutOf([['us-east', 2]]);
  const cluster = new SimulatedCluster(layout, new VirtualTime(), new SeededRandom(1), new Trace(0));
  const member = cluster.members[0] as Member;
  cluster.remove(member);
  void cluster.start(member);
  expect(member.process === undefined).toBe(true);
});

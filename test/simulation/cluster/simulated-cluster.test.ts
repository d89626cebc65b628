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

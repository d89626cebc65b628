import { deepStrictEqual } from 'node:assert';
import { type Regions, TestCluster } from '@meridian/server/node/cluster.testing';
import { withDemoDelays } from '@meridian/server/node/strong/transactions/transactions.testing';
import { SeededRandom } from '../ports/seeded-random.ts';
import { FrontEnd } from './front-end.ts';

/** Like `onCluster`, with the delays of the demo, the HTTP server, and the virtual globals that the real client needs. */
export async function onServedCluster(
  regions: Regions,
  play: (cluster: TestCluster, frontEnd: FrontEnd) => Promise<void>,
): Promise<void> {
  const cluster = new TestCluster(regions);
  const brokenInvariants: string[] = [];
  cluster.simulated.onBrokenInvariant = (line) => brokenInvariants.push(line);
  withDemoDelays(cluster);
  const frontEnd = new FrontEnd(cluster.simulated, new SeededRandom(1));
  await frontEnd.serveDuring(async () => {
    let isDone = false;
    const end = (): boolean => (isDone = true);
    const played = cluster.startAll().then(() => play(cluster, frontEnd));
    played.then(end, end);
    await cluster.time.run(() => isDone);
    deepStrictEqual(brokenInvariants, []);
    await played;
  });
}

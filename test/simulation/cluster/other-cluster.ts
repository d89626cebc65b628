import type { Layout } from '@meridian/core/cluster/placement/layout';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { VirtualTime } from '../ports/virtual-time.ts';
import type { Member } from './member.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { Trace } from './trace.ts';

const OPTIONS = { requestId: 'other', level: 'eventual', timeoutMs: 5_000 } as const;
const FOUNDING_MS = 5_000;

/**
 * Runs a second cluster, stops it, and returns its disks by node name. They would do harm: `default` has a key `foreign`, and each of
 * `namespaces` was purged, which would delete a namespace of that name in any cluster that learned of it.
 */
export async function disksOfOtherCluster(
  layout: Layout,
  time: VirtualTime,
  random: SeededRandom,
  namespaces: readonly string[],
  protocol = PROTOCOL_VERSION,
): Promise<ReadonlyMap<string, Member['disk']>> {
  const other = new SimulatedCluster(layout, time, random, new Trace(0));
  for (const member of other.members) await other.start(Object.assign(member, { protocol }));
  await time.sleep(FOUNDING_MS);
  const { service } = other.members[0]!.process!.node;
  await Promise.all(
    namespaces.map(async (name) => {
      await service.namespaces.put(name, {}, OPTIONS);
      await service.drops.purge(name, OPTIONS);
    }),
  );
  const value = { body: Uint8Array.of(1), contentType: 'application/octet-stream' };
  await service.keyValues.put('default', 'foreign', value, undefined, OPTIONS);
  await time.sleep(1_000);
  for (const member of other.members) other.crash(member);
  return new Map(other.members.map(({ name, disk }) => [name, disk]));
}

/** Changes with every row that is written or removed, and with the cluster that the store remembers. */
export function contentOf(disk: Member['disk']): string {
  const rows = [...disk.durableRows()].map(([key, , sequence]) => [key, sequence]);
  return JSON.stringify([rows, disk.durableNote('cluster'), disk.durableNote('cluster-id')]);
}

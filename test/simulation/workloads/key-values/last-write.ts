import type { RecordKey } from '@meridian/core/base/ids';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { EVENTUAL_NAMESPACES, type SimulatedNamespace } from '../../cluster/targets.ts';

const NAMESPACE = EVENTUAL_NAMESPACES[0] as SimulatedNamespace;
/** Behind all other keys of the namespace. */
const KEY = 'written-last';
const encoder = new TextEncoder();
/** Time for a write to reach another region. */
const SPREAD_MS = 500;
/** Stores compare what they have of one that has been away for a minute. */
const COMPARED_MS = 120_000;

/**
 * Checks invariant 1 where only a comparison of digests can keep it: a store stays away after a write that reached one other store, and no
 * stream brings it to the rest. Begins with equal stores. Otherwise their digests would differ anyway, and lead to the write by chance.
 */
export async function checkLastWrite(
  cluster: SimulatedCluster,
  holdersOf: (key: RecordKey) => readonly Member[],
  options: RequestOptions,
): Promise<void> {
  const { network, time, members } = cluster;
  const key = cluster.keyIn(NAMESPACE, KEY);
  const [writer, informed, ...others] = holdersOf(key) as [Member, Member, ...Member[]];
  for (const { process } of members)
    await process?.node.service.storeComparison.compareRegions(undefined, undefined, options);
  for (const one of ofStore(writer)) {
    for (const other of members) {
      if (other.storeName === writer.storeName || other.storeName === informed.storeName) continue;
      network.cut(one.name, other.name);
      network.cut(other.name, one.name);
    }
  }
  const value = { body: encoder.encode(KEY), contentType: 'text/plain', ttlSeconds: null };
  await writer.process?.node.service.keyValues.put(NAMESPACE.name, KEY, value, undefined, options);
  await time.sleep(SPREAD_MS);
  for (const one of ofStore(writer)) cluster.crash(one);
  network.heal();
  const lacking = () => others.find(({ disk }) => !disk.durableRecord(key));
  for (const endMs = time.nowMs + COMPARED_MS; lacking(); await time.sleep(1_000))
    if (time.nowMs > endMs)
      throw new InvariantBroken(
        1,
        `${KEY} has not reached ${lacking()?.name} while ${writer.name} is away, and ${informed.name} has it`,
      );
  for (const one of ofStore(writer)) await cluster.start(one);

  function ofStore({ storeName }: Member): readonly Member[] {
    return members.filter((member) => member.storeName === storeName);
  }
}

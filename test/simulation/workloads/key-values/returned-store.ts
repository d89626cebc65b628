import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { keyIn, type SimulatedNamespace, STRONG_NAMESPACES } from '../../cluster/targets.ts';

const NAMESPACE = STRONG_NAMESPACES[0] as SimulatedNamespace;
const KEY = 'deleted-meanwhile';
const encoder = new TextEncoder();
/** Time until all replicas know that a value is chosen, or notice that a store is away. */
const NOTICED_MS = 3_500;
const REMOVED_MS = 60_000;
/** Time to connect again. */
const CONNECTED_MS = 1_500;
const READS = 3;

/**
 * Checks invariant 6 where a retired store comes back and does not know it yet. It has the value of a key that was deleted and removed while it
 * was away. No read may take the value from it, not even if others do not reply.
 */
export async function checkReturnedStore(
  cluster: SimulatedCluster,
  holdersOf: (key: RecordKey) => readonly Member[],
  options: RequestOptions,
): Promise<void> {
  const { network, time, members } = cluster;
  const key = keyIn(NAMESPACE, KEY, 1);
  const holders = holdersOf(key);
  const reader = holders[0] as Member;
  const lost = holders.at(-1) as Member;
  const others = holders.slice(1, -1);
  const isLost = (name: NodeName) => members.some((one) => one.name === name && one.storeName === lost.storeName);
  if (!reader.process) throw new Error(`${reader.name} is not running`);
  const { node } = reader.process;

  const value = { body: encoder.encode(KEY), contentType: 'text/plain', ttlSeconds: null };
  await node.service.keyValues.put(NAMESPACE.name, KEY, value, undefined, options);
  await time.sleep(NOTICED_MS);
  for (const one of members)
    for (const other of members) if (isLost(one.name) !== isLost(other.name)) network.cut(one.name, other.name);
  await time.sleep(NOTICED_MS);
  await node.service.layout.retire(lost.storeName, options);
  await node.service.keyValues.delete(NAMESPACE.name, KEY, undefined, options);
  const isHeld = () => [reader, ...others].some(({ disk }) => disk.durableRecord(key));
  for (const endMs = time.nowMs + REMOVED_MS; isHeld(); await time.sleep(500))
    if (time.nowMs > endMs) throw new InvariantBroken(11, `${KEY} is not removed while ${lost.name} is retired`);

  // What the store asks is lost, and what others tell it. So it does not learn that it was retired.
  const isNews = (from: NodeName, to: NodeName, message: Message) =>
    message.kind === 'request' && (isLost(from) || (isLost(to) && carries(message, 'merge')));
  network.isLost = isNews;
  network.heal();
  await time.sleep(CONNECTED_MS);
  // With the retired store, these would be a majority.
  const answering = [reader, lost, ...others.slice(0, majoritySize(holders.length) - 2)].map(
    ({ storeName }) => storeName,
  );
  const silent = members.filter(({ storeName }) => !answering.includes(storeName)).map(({ name }) => name);
  network.isLost = (from, to, message) =>
    isNews(from, to, message) || (silent.includes(to) && carries(message, 'register'));
  for (let reads = 0; reads < READS; reads++) {
    const values = await valuesOf(async () => node.service.keyValues.get(NAMESPACE.name, KEY, options));
    if (values > 0)
      throw new InvariantBroken(
        6,
        `${reader.name} reads ${KEY} from ${lost.name}, which was retired before the delete`,
      );
  }
  network.isLost = () => false;
}

/** How many values a read finds. None if it fails. */
async function valuesOf(read: () => Promise<{ readonly values: readonly unknown[] }>): Promise<number> {
  try {
    return (await read()).values.length;
  } catch (error) {
    if (error instanceof MeridianError) return 0;
    throw error;
  }
}

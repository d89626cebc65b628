import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { keyHeaders } from '@meridian/server/http/response/envelope';
import { type CountingCluster, numbered, optionsOf } from './counting-cluster.ts';

/** With so many keys per store, nearly every store has written one. */
const KEYS_PER_STORE = 6;
const MEASURED_KEYS = 20;
const REPLICATED_MS = 1_500;

/** The sizes of new rows and of tokens, after all stores have deleted keys, for a client that has read the writes of all stores. */
export async function sizesWithHistory(cluster: CountingCluster, namespace: Namespace) {
  await deleteEverywhere(cluster, namespace);
  const session = await sessionOfAllStores(cluster, namespace);
  const keys = numbered('new', MEASURED_KEYS);
  await Promise.all(keys.map((key) => cluster.put(namespace, key, 0, { session, level: 'session' })));
  const rowBytes = keys.reduce((sum, key) => sum + cluster.rowOf(namespace, key)!.length, 0) / keys.length;
  const { head } = await cluster.get(namespace, keys[0]!, { session });

  const request = { headers: { 'meridian-session': session } } as unknown as Parameters<typeof keyHeaders>[0];
  const tokens = keyHeaders(request, head).matchAll(/^Meridian-(?:Context|Session|Session-Added): (.*)\r$/gm);
  return {
    rowBytes,
    tokenCharacters: [head.etag, ...Array.from(tokens, ([, token]) => token)].join('').length,
  };
}

async function deleteEverywhere(cluster: CountingCluster, namespace: Namespace): Promise<void> {
  const keys = numbered('deleted', KEYS_PER_STORE * cluster.members.length);
  const putAndDelete = async (key: string, region: number): Promise<void> => {
    await cluster.put(namespace, key, region);
    await cluster.routed(namespace, key, region).keyValues.delete(namespace.name, key, undefined, optionsOf());
  };
  await Promise.all(keys.map(putAndDelete));
  await cluster.time.sleep(REPLICATED_MS);
  await cluster.until('deleted keys to be removed', () => keys.every((key) => !cluster.rowOf(namespace, key)));
}

async function sessionOfAllStores(cluster: CountingCluster, namespace: Namespace): Promise<string | undefined> {
  const keys = numbered('seen', KEYS_PER_STORE * cluster.members.length);
  await Promise.all(keys.map((key, region) => cluster.put(namespace, key, region)));
  await cluster.time.sleep(REPLICATED_MS);
  let session: string | undefined;
  for (const key of keys) ({ session } = (await cluster.get(namespace, key, { session })).head);
  return session;
}

import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { type CountingCluster, numbered, optionsOf, serviceOf, VALUE } from './counting-cluster.ts';

/** Replication, and the reports that follow it, end within this time. */
const PROMPT_MS = 2_000;
/** Work that is put off, such as the removal of a transaction's markers, ends within this time. */
const DEFERRED_MS = 8_000;

/** The syncs of all disks after one put: those that follow at once, and all of them. The cluster must be quiet. */
export async function lonePut(cluster: CountingCluster, namespace: Namespace) {
  const { time } = cluster;
  const prompt = await cluster.costOf(() => Promise.all([cluster.put(namespace, 'lone'), time.sleep(PROMPT_MS)]));
  const later = await cluster.costOf(() => time.sleep(DEFERRED_MS - PROMPT_MS));
  return {
    putMessages: prompt.requestMessages + later.requestMessages,
    putProgressMessages: prompt.progressMessages + later.progressMessages,
    promptSyncs: prompt.syncs,
    allSyncs: prompt.syncs + later.syncs,
  };
}

/** The messages that one request of each kind causes, without heartbeats and reports of progress. */
export async function requestMessages(cluster: CountingCluster, eventual: Namespace, strong: Namespace) {
  const messagesOf = async (request: () => Promise<unknown>, waitMs = 1_000): Promise<number> =>
    (await cluster.costOf(() => Promise.all([request(), cluster.time.sleep(waitMs)]))).requestMessages;
  const { listing } = serviceOf(cluster.members[0]!);
  const operations = ['a', 'b'].map((key) => ({ key, action: { kind: 'put', value: VALUE } as const }));

  await messagesOf(() =>
    Promise.all(numbered('listed', 4 * cluster.members.length).map((key) => cluster.put(eventual, key))),
  );
  return {
    listMessages: await messagesOf(() => listing.list(eventual.name, { prefix: '', limit: 10 }, optionsOf())),
    strongPutMessages: await messagesOf(() => cluster.put(strong, 'single')),
    strongGetMessages: await messagesOf(() => cluster.get(strong, 'single', { level: 'strong' })),
    transactionMessages: await messagesOf(
      () => cluster.routed(strong, 'a').transactions.run(strong.name, { operations }, optionsOf()),
      DEFERRED_MS,
    ),
  };
}

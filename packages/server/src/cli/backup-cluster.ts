import { setTimeout as sleep } from 'node:timers/promises';
import { hasCollections, withReleasedCollections } from '../backup/released-collections.ts';
import type { RestoreCluster, Time } from '../backup/surroundings.ts';
import { type ClientFlags, clientOf, findNamespace } from './client.ts';
import type { Dependencies } from './dependencies.ts';

export const REAL_TIME: Time = { monotonicMs: () => performance.now(), pause: sleep };

/** Makes the calls of a restore over HTTP, at the node that flags and settings name. Nothing is retried here. */
export function restoreClusterOf(flags: ClientFlags, dependencies: Dependencies): RestoreCluster {
  const client = clientOf(flags, dependencies);
  /** Whether some node runs release 0.3.0. Behind a load balancer, that one may get the next request. */
  let hasReleasedNode: boolean | undefined;
  return {
    namespaceNames: async () => (await client.namespaces()).map(({ name }) => name),
    hasNamespace: async (name) => (await findNamespace(client, name)) !== undefined,
    async hasKeys(namespace) {
      for await (const _key of clientOf(flags, dependencies, namespace).list({ pageSize: 1 })) return true;
      return false;
    },
    regions: async () =>
      new Map((await client.regions()).map(({ name, nodes }) => [name, new Set(nodes.map(({ store }) => store)).size])),
    async store() {
      const { name, bytesFree } = (await client.health()).store;
      return { name: String(name), bytesFree: typeof bytesFree === 'number' ? bytesFree : undefined };
    },
    prepare: (name, settings) => client.prepareRestore(name, settings),
    async write(into, records, how) {
      if (hasReleasedNode === undefined && hasCollections(records))
        hasReleasedNode = (await client.regions()).some(({ nodes }) =>
          nodes.some(({ version }) => version === '0.3.0'),
        );
      return client.restoreRecords(into, hasReleasedNode ? records.map(withReleasedCollections) : records, how);
    },
    async swap(name, id) {
      await client.restoreNamespace(name, id, { replace: true });
    },
    droppedNamespaces: () => client.droppedNamespaces(),
  };
}

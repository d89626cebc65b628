import { Job } from '../runtime/job.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

type Dependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'clock' | 'hashes' | 'log' | 'membership' | 'peers' | 'self' | 'store'
>;

const REQUEST_OPTIONS: RequestOptions = { requestId: 'cluster-id', level: 'strong', timeoutMs: 5_000 };

/**
 * Assigns a cluster its id, by consensus on the layout's definition. Waits until all stores are
 * connected and none has reported an id. Otherwise a majority that was rolled back to older snapshots
 * would choose a second id, and reject the rest of its cluster.
 */
export function clusterIdJob(context: Dependencies, agreement: LayoutAgreement): Job {
  const { bootstrap, catalog, hashes, membership, peers, self, store } = context;
  return new Job(context, {
    name: 'cluster-id',
    isDue: () =>
      membership.id === null &&
      catalog.layout.latest !== undefined &&
      bootstrap.isBootstrapped() &&
      // Every store that is not retired is connected, and belongs to this cluster.
      membership.isUnanimous &&
      // Only the live node with the lowest name proposes an id.
      [...peers.all()].every((peer) => self.node < peer.node || !peers.isLive(peer)),
    pass: async () => {
      // The store's id is random, so its hash serves as a random cluster id.
      const newId = BigInt.asUintN(64, hashes.text(store.id)).toString(36);
      await agreement.change(REQUEST_OPTIONS, (definition) =>
        definition && !definition.clusterId ? { ...definition, clusterId: membership.id ?? newId } : undefined,
      );
    },
  });
}

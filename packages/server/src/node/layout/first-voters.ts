import { Job } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';
import type { LayoutChanges } from './rebalance/layout-changes.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'clock' | 'log' | 'peers' | 'placement' | 'self'>;

const REQUEST_OPTIONS = { requestId: 'first-voters', level: 'strong', timeoutMs: 5_000, voting: 'balanced' } as const;

/** Starts the change that balances the voters of a new cluster, once all stores are up. */
export function firstVotersJob(context: Dependencies, changes: LayoutChanges): Job {
  const { bootstrap, catalog, peers, placement, self } = context;
  return new Job(context, {
    name: 'first-voters',
    isDue: () =>
      catalog.layout.latest?.wantsBalancedVoters === true &&
      catalog.layout.epoch === 0 &&
      bootstrap.isBootstrapped() &&
      // Only the live node with the lowest name proposes the change.
      [...peers.all()].every((peer) => !peers.isLive(peer) || (self.node < peer.node && peer.isBootstrapped)) &&
      changes.unfinishedStores().length === 0,
    pass: async () => {
      const { latest } = catalog.layout;
      if (latest && !latest.running) await changes.apply(placement.layout.regions, latest.version, REQUEST_OPTIONS);
    },
  });
}

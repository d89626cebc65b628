import type { Loss } from '@meridian/core/cluster/definitions/loss';
import {
  type AnnouncedLayout,
  EXTRA,
  type Extras,
  PROBLEM_LENGTH_MAX,
  PROBLEMS_MAX,
} from '@meridian/core/protocol/extra-fields';
import { troubledLinks } from '../cluster/troubled-links.ts';
import type { LayoutManager } from '../layout/layout.ts';
import type { NodeContext } from '../store/context.ts';
import { listNodeProblems, type ProblemSources } from '../store/health/problems.ts';
import { isBootstrappingWithoutData } from '../store/health/readiness.ts';
import { listSetupWarnings } from '../store/health/warnings.ts';
import { readExpiryPromise } from '../store/metadata/expiry-promise-entry.ts';
import { layoutProgress } from '../store/metadata/layout-metadata.ts';
import { timelineFields } from '../store/shared-timelines.ts';
import { incompleteStoreFields, lossFields } from './loss-reports.ts';

export type StateSources = ProblemSources &
  Pick<
    NodeContext,
    | 'backupWarnings'
    | 'bootstrap'
    | 'catalog'
    | 'clock'
    | 'layoutFingerprint'
    | 'self'
    | 'unstreamedDifferences'
    | 'upgrade'
  >;

/**
 * The extra ping fields that describe the sending node. They are the same for every peer. Most are omitted while the
 * node is healthy.
 */
export function buildOwnStateFields(
  context: StateSources,
  rebalancing: Pick<LayoutManager, 'copiedHere'>,
  losses: readonly Loss[],
  isLeaving: boolean,
): Extras {
  const { upgrade, peers, layoutFingerprint, catalog, store, self, bootstrap, status } = context;
  // This store was retired, and now runs on a new disk. That disk was in no quorum, so no store need wait to read it.
  const isBackWithNewDisk = catalog.layout.isRetiredAndAway(self.store) && bootstrap.isNeverBootstrapped;
  // `layoutFingerprint` is a hash of how this node's cluster file places keys.
  const layout: AnnouncedLayout = [layoutFingerprint, peers.unreachableStores()];
  const { state } = status;
  const problems = listNodeProblems(context)
    .slice(0, PROBLEMS_MAX)
    .map((problem) => problem.slice(0, PROBLEM_LENGTH_MAX));
  const warnings = listSetupWarnings(context);
  // Two flags: whether other stores may lack records, or registers, that this store's replication stream does not
  // carry.
  const { records, registers } = context.unstreamedDifferences();
  // The links that are saturated, or relayed through a third node.
  const badLinks = troubledLinks(context);
  const { rollback } = bootstrap;
  const commonFields: Extras = [
    [EXTRA.monotonic, Math.floor(context.clock.monotonicMs())],
    [EXTRA.versions, upgrade.announcedVersions()],
    // The protocol version that every store already requires.
    [EXTRA.neededByAll, upgrade.neededByAll],
    // This store will never extend the TTL of a value that had expired by this time.
    [EXTRA.expiryPromise, readExpiryPromise(store).pastMs],
    [EXTRA.layout, layout],
    ...(state === 'serving' ? [] : [[EXTRA.state, state] as const]),
    ...(problems.length === 0 ? [] : [[EXTRA.problems, problems] as const]),
    ...(warnings.length === 0 ? [] : [[EXTRA.warnings, warnings] as const]),
    ...(badLinks.length === 0 ? [] : [[EXTRA.troubledLinks, badLinks] as const]),
    // This node has recently failed to tell a replica that Paxos chose a value.
    ...(peers.hasUndeliveredNotices ? [[EXTRA.hasUnsentNotices, true] as const] : []),
    ...(records || registers ? [[EXTRA.unstreamed, [records, registers]] as const] : []),
    // The node is shutting down, although its store could still take work.
    ...(isLeaving && status.acceptsPeerWork ? [[EXTRA.isLeaving, true] as const] : []),
    // The store is being bootstrapped onto an empty disk, or after corruption.
    ...(isBootstrappingWithoutData(context) ? [[EXTRA.lacksFormerData, true] as const] : []),
    ...(store.shared ? [[EXTRA.isStoreShared, true] as const] : []),
    // Identifies the history of a shared database, which changes when a standby is promoted.
    ...timelineFields(context),
    ...lossFields(losses),
    ...incompleteStoreFields(context),
    // The store is being bootstrapped because its disk was, or may have been, rolled back to a snapshot.
    ...(rollback ? [[EXTRA.rollback, rollback] as const] : []),
    ...(isBackWithNewDisk ? [[EXTRA.neverBootstrapped, true] as const] : []),
  ];
  // The epoch is the version of the agreed layout. It is 0 until a layout has been agreed.
  if (catalog.layout.epoch === 0) return commonFields;
  // Each phase of a layout change is an epoch. `isDone` says whether this store has finished its work for that phase.
  const { epoch, isDone } = layoutProgress(store, catalog.layout.epoch);
  const withLayoutProgress: Extras = [...commonFields, [EXTRA.epoch, [epoch, isDone]]];
  if (!catalog.layout.isChanging) return withLayoutProgress;
  // How much data this store has received in the running layout change.
  const { keys, bytes } = rebalancing.copiedHere();
  return [...withLayoutProgress, [EXTRA.copiedSize, [keys, bytes]]];
}

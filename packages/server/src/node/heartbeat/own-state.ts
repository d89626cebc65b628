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
    | 'isFileDifferent'
    | 'layoutFingerprint'
    | 'oldCopies'
    | 'self'
    | 'unstreamedDifferences'
    | 'upgrade'
  >;

/**
 * Builds the optional fields in which a ping reports this node's state. They are the same for every peer, and most are
 * omitted while the node is healthy. `EXTRA` documents each field.
 */
export function buildOwnStateFields(
  context: StateSources,
  rebalancing: Pick<LayoutManager, 'copiedHere'>,
  losses: readonly Loss[],
  isLeaving: boolean,
): Extras {
  const { upgrade, peers, layoutFingerprint, catalog, store, self, bootstrap, status } = context;
  // A bootstrapping peer normally waits to copy this store's data, which may include acknowledged writes. It need not
  // if this store was retired and is back with a new disk, because that disk has never been part of a quorum.
  const isBackWithNewDisk = catalog.layout.isRetiredAndAway(self.store) && bootstrap.isNeverBootstrapped;
  const layout: AnnouncedLayout = [layoutFingerprint(), peers.unreachableStores()];
  const { state } = status;
  const problems = listNodeProblems(context)
    .slice(0, PROBLEMS_MAX)
    .map((problem) => problem.slice(0, PROBLEM_LENGTH_MAX));
  const warnings = listSetupWarnings(context);
  // Some rows reach the peers outside the replication stream, as in an import or a repair. These two flags warn a peer
  // that it may lack records, or registers, even after it has read this store's stream to the end.
  const { records, registers } = context.unstreamedDifferences();
  // The links that are saturated, or relayed through a third node.
  const badLinks = troubledLinks(context);
  const { rollback } = bootstrap;
  const commonFields: Extras = [
    [EXTRA.monotonic, Math.floor(context.clock.monotonicMs())],
    [EXTRA.versions, upgrade.announcedVersions()],
    // The protocol version that every store already requires.
    [EXTRA.neededByAll, upgrade.neededByAll],
    // A promise to the peers: this store will never extend the TTL of a value that had expired by `pastMs`.
    [EXTRA.expiryPromise, readExpiryPromise(store).pastMs],
    [EXTRA.layout, layout],
    ...(state === 'serving' ? [] : [[EXTRA.state, state] as const]),
    ...(problems.length === 0 ? [] : [[EXTRA.problems, problems] as const]),
    ...(warnings.length === 0 ? [] : [[EXTRA.warnings, warnings] as const]),
    ...(badLinks.length === 0 ? [] : [[EXTRA.troubledLinks, badLinks] as const]),
    // This node has recently failed to tell a replica that Paxos chose a value.
    ...(peers.hasUndeliveredNotices ? [[EXTRA.hasUnsentNotices, true] as const] : []),
    ...(records || registers ? [[EXTRA.unstreamed, [records, registers]] as const] : []),
    // Tells the peers that this node stops serving only because it is shutting down, and not because its store failed.
    ...(isLeaving && status.acceptsPeerWork ? [[EXTRA.isLeaving, true] as const] : []),
    // The store is being bootstrapped onto an empty disk, or after corruption.
    ...(isBootstrappingWithoutData(context) ? [[EXTRA.lacksFormerData, true] as const] : []),
    ...(store.shared ? [[EXTRA.isStoreShared, true] as const] : []),
    // The PostgreSQL timeline of a shared store. It changes when a standby is promoted.
    ...timelineFields(context),
    ...lossFields(losses),
    ...incompleteStoreFields(context),
    // The store is being bootstrapped because its disk was, or may have been, rolled back to a snapshot.
    ...(rollback ? [[EXTRA.rollback, rollback] as const] : []),
    ...(isBackWithNewDisk ? [[EXTRA.neverBootstrapped, true] as const] : []),
    ...(context.oldCopies.isClean ? [[EXTRA.isClean, true] as const] : []),
    ...(context.isFileDifferent() ? [[EXTRA.hasOtherFile, true] as const] : []),
  ];
  // The *epoch* is the version of the agreed layout, or 0 if there is none. Each phase of a layout change raises it.
  if (catalog.layout.epoch === 0) return commonFields;
  // `isDone` says whether this store has finished its work for the phase `epoch`.
  const { epoch, isDone } = layoutProgress(store, catalog.layout.epoch);
  const withLayoutProgress: Extras = [...commonFields, [EXTRA.epoch, [epoch, isDone]]];
  if (!catalog.layout.isChanging) return withLayoutProgress;
  // How much data this store has received in the running layout change.
  const { keys, bytes } = rebalancing.copiedHere();
  return [...withLayoutProgress, [EXTRA.copiedSize, [keys, bytes]]];
}

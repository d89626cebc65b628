import type { Loss } from '@meridian/core/cluster/definitions/loss';
import type { PingReports } from '@meridian/core/protocol/ping';
import { troubledLinks } from '../cluster/troubled-links.ts';
import type { LayoutManager } from '../layout/layout.ts';
import type { NodeContext } from '../store/context.ts';
import { listNodeProblems, type ProblemSources } from '../store/health/problems.ts';
import { isBootstrappingWithoutData } from '../store/health/readiness.ts';
import { listSetupWarnings } from '../store/health/warnings.ts';
import { readExpiryPromise } from '../store/metadata/expiry-promise-entry.ts';
import { layoutProgress } from '../store/metadata/layout-metadata.ts';
import { timelineFields } from '../store/shared-timelines.ts';
import { incompleteStoresToReport, lossFields } from './loss-reports.ts';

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
 * Builds the optional fields in which a ping reports this node's state. They are the same for every peer.
 */
export function buildOwnStateFields(
  context: StateSources,
  rebalancing: Pick<LayoutManager, 'copiedHere'>,
  losses: readonly Loss[],
  isLeaving: boolean,
): PingReports {
  const { upgrade, peers, layoutFingerprint, catalog, store, self, bootstrap, status } = context;
  const { epoch, isChanging } = catalog.layout;
  const { timeline, unusedTimeline } = timelineFields(context);
  return {
    monotonicMs: Math.floor(context.clock.monotonicMs()),
    versions: upgrade.announcedVersions(),
    neededByAll: upgrade.neededByAll,
    expiryPromiseMs: readExpiryPromise(store).pastMs,
    layout: { fingerprint: layoutFingerprint(), unreachable: peers.unreachableStores() },
    // The epoch is 0 until the layout is first changed.
    layoutProgress: epoch === 0 ? undefined : layoutProgress(store, epoch),
    copied: epoch !== 0 && isChanging ? rebalancing.copiedHere() : undefined,
    state: status.state,
    problems: listNodeProblems(context),
    warnings: listSetupWarnings(context),
    troubledLinks: troubledLinks(context),
    hasUnsentNotices: peers.hasUndeliveredNotices,
    unstreamed: context.unstreamedDifferences(),
    // Tells the peers that this node stops serving only because it is shutting down, and not because its store failed.
    isLeaving: isLeaving && status.acceptsPeerWork,
    lacksFormerData: isBootstrappingWithoutData(context),
    isStoreShared: store.shared !== undefined,
    timeline,
    unusedTimeline,
    incomplete: incompleteStoresToReport(context),
    rollback: bootstrap.rollback,
    // A bootstrapping peer normally waits to copy this store's data, which may include acknowledged writes. It need not
    // if this store was retired and is back with a new disk, because that disk has never been part of a quorum.
    isNeverBootstrapped: catalog.layout.isRetiredAndAway(self.store) && bootstrap.isNeverBootstrapped,
    isClean: context.oldCopies.isClean,
    hasOtherFile: context.isFileDifferent(),
    ...lossFields(losses),
  };
}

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
import { type ProblemSources, problemsOf } from '../store/health/problems.ts';
import { lacksFormerData } from '../store/health/readiness.ts';
import { warningsOf } from '../store/health/warnings.ts';
import { recordedPromise } from '../store/metadata/expiry-promise-entry.ts';
import { layoutProgress } from '../store/metadata/layout-metadata.ts';
import { timelineFields } from '../store/shared-timelines.ts';
import { incompleteFields, lossFields } from './loss-reports.ts';

export type StateSources = ProblemSources &
  Pick<
    NodeContext,
    'backupWarnings' | 'bootstrap' | 'catalog' | 'clock' | 'layoutFingerprint' | 'self' | 'unstreamed' | 'upgrade'
  >;

/** The extra ping fields that describe the sending node. They are the same for every peer. Most are omitted while the node is healthy. */
export function ownState(
  context: StateSources,
  rebalancing: Pick<LayoutManager, 'copiedHere'>,
  losses: readonly Loss[],
  isLeaving: boolean,
): Extras {
  const { upgrade, peers, layoutFingerprint, catalog, store, self, bootstrap, status } = context;
  const isBackWithNewDisk = catalog.layout.isRetiredAndAway(self.store) && bootstrap.isNeverBootstrapped;
  const layout: AnnouncedLayout = [layoutFingerprint, peers.unreachableStores()];
  const { state } = status;
  const problems = problemsOf(context)
    .slice(0, PROBLEMS_MAX)
    .map((problem) => problem.slice(0, PROBLEM_LENGTH_MAX));
  const warnings = warningsOf(context);
  const { records, registers } = context.unstreamed();
  const troubled = troubledLinks(context);
  const { rollback } = bootstrap;
  const always: Extras = [
    [EXTRA.monotonic, Math.floor(context.clock.monotonicMs())],
    [EXTRA.versions, upgrade.announced()],
    [EXTRA.neededByAll, upgrade.neededByAll],
    [EXTRA.promise, recordedPromise(store).pastMs],
    [EXTRA.layout, layout],
    ...(state === 'serving' ? [] : [[EXTRA.state, state] as const]),
    ...(problems.length === 0 ? [] : [[EXTRA.problems, problems] as const]),
    ...(warnings.length === 0 ? [] : [[EXTRA.warnings, warnings] as const]),
    ...(troubled.length === 0 ? [] : [[EXTRA.troubledLinks, troubled] as const]),
    ...(peers.hasUnannounced ? [[EXTRA.untold, true] as const] : []),
    ...(records || registers ? [[EXTRA.unstreamed, [records, registers]] as const] : []),
    ...(isLeaving && status.isStoreOffered ? [[EXTRA.isLeaving, true] as const] : []),
    ...(lacksFormerData(context) ? [[EXTRA.lacksFormerData, true] as const] : []),
    ...(store.shared ? [[EXTRA.isStoreShared, true] as const] : []),
    ...timelineFields(context),
    ...lossFields(losses),
    ...incompleteFields(context),
    ...(rollback ? [[EXTRA.rollback, rollback] as const] : []),
    ...(isBackWithNewDisk ? [[EXTRA.neverBootstrapped, true] as const] : []),
  ];
  if (catalog.layout.epoch === 0) return always;
  const { epoch, isDone } = layoutProgress(store, catalog.layout.epoch);
  const progress: Extras = [...always, [EXTRA.epoch, [epoch, isDone]]];
  if (!catalog.layout.isChanging) return progress;
  const { keys, bytes } = rebalancing.copiedHere();
  return [...progress, [EXTRA.copied, [keys, bytes]]];
}

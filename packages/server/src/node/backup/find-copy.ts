import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import { isBackedUpIn } from '@meridian/core/cluster/placement/residency';
import { chainDirectoryOf, firstMsOf, type SegmentName, segmentPrefixFor } from '@meridian/core/protocol/backup-names';
import type { BackupTarget } from '../../ports/backup-target.ts';
import type { NodeContext } from '../store/context.ts';
import { readUntracedRemovalAtMs } from '../store/metadata/removed-summaries.ts';
import {
  type ChainSettings,
  corruptionSidecarName,
  findOmittedNamespaces,
  readChainSettings,
} from './copy-sidecars.ts';
import { type BackupListing, groupByChain, hasNoGaps, listBackup } from './listing.ts';
import { matchOwnSegment, type OwnSegment } from './own-segments.ts';
import { belongsInTarget } from './read-segment.ts';
import type { WriterWatch } from './writer-watch.ts';

/*
 * Decides whether a store's backup continues a chain that exists in the target (a directory or bucket), or starts a new
 * one. A *chain* is a series of *segments* (files): a full backup, followed by incremental ones. Names in the code also
 * call a chain a *copy*, and the field `copy` is the chain's number, normally its start time.
 * A chain is *complete*, and so can be restored, once a segment has caught up with the store (`isEnd`).
 */

type Dependencies = Pick<NodeContext, 'catalog' | 'clusterClock' | 'localStore' | 'store'>;

/** After this time a new chain is started, so that a restore never reads more than a week of incremental segments. */
const COPY_AGAIN_MS = 7 * 24 * 3_600_000;
/** A scheduled backup starts the next chain this much earlier, and continues the old chain in the meantime. */
const RENEWAL_LEAD_MS = 12 * 3_600_000;
/** If the store has not changed for this long, an empty segment is written, to show that backups are still running. */
const QUIET_MS_MAX = 3_600_000;

export interface ChainSearch extends Omit<ChainSettings, 'exclusions'> {
  /** Set for a *renewal*, the weekly full backup that replaces this chain. Only a later chain is then continued. */
  readonly replacedChainNumber?: number;
  /** Knows which chains to avoid, because another machine, such as a clone, has written to them. */
  readonly writerWatch?: WriterWatch;
  /** Called as soon as the target has been listed, with the time of this store's latest backup there, or `null`. */
  readonly onLatestBackupTime: (untilMs: number | null) => void;
}

export interface FoundChain {
  /** The last segment of the store's latest chain. */
  readonly latest: SegmentName | undefined;
  /** The last segment of the chain to continue, which may be older than the latest. `undefined` if there is none. */
  readonly usable: OwnSegment | undefined;
}

/** @throws BackupTargetError */
export async function findChainToContinue(
  context: Dependencies,
  target: BackupTarget,
  search: ChainSearch,
): Promise<FoundChain> {
  const { store, clusterClock } = context;
  const listing = await listBackup(target, segmentPrefixFor(store.id));
  const nowMs = clusterClock.wallMs();
  const segments = listing.segments.filter((segment) => !search.writerWatch?.wasUsedByRival(segment));
  const chains = groupByChain(segments);
  // A complete chain is preferred to its unfinished replacement, because it provides a restore point immediately.
  const completeChain = chains.findLast((chain) => chain.some(({ isEnd }) => isEnd));
  const endSegments = segments.filter(({ isEnd, atMs }) => isEnd && atMs <= nowMs);
  const hasRestorePoint = endSegments.length > 0 && completeChain && isIntact(completeChain, listing);
  search.onLatestBackupTime(hasRestorePoint ? endSegments.reduce((last, { atMs }) => Math.max(last, atMs), 0) : null);
  const newestChain = chains.at(-1);
  if (!newestChain) return { latest: undefined, usable: undefined };
  // Another node of the store may have added segments while the target was listed.
  await store.shared?.refresh();
  const latest = lastSegmentOf(newestChain);
  for (const chain of new Set([completeChain ?? newestChain, newestChain])) {
    const usable = await findContinuableEnd(context, target, listing, chain, search);
    if (usable && usable.copy > (search.replacedChainNumber ?? 0)) return { latest, usable };
  }
  return { latest, usable: undefined };
}

/**
 * Whether the chain that contains this segment is intact. Lists only that chain.
 * @throws BackupTargetError
 */
export async function isChainStillIntact(target: BackupTarget, segment: SegmentName): Promise<boolean> {
  const listing = await listBackup(target, chainDirectoryOf(segment));
  return listing.segments.length > 0 && isIntact(listing.segments, listing);
}

/** Whether no segment is missing, and no *sidecar* (a small file next to the segments) flags the chain as corrupt. */
function isIntact(chain: readonly SegmentName[], { sidecars }: BackupListing): boolean {
  return hasNoGaps(chain) && !sidecars.has(corruptionSidecarName(lastSegmentOf(chain)));
}

export function isDueForRenewal({ copy }: SegmentName, nowMs: number): boolean {
  return nowMs - copy > COPY_AGAIN_MS - RENEWAL_LEAD_MS;
}

function lastSegmentOf(chain: readonly SegmentName[]): SegmentName {
  return chain.reduce((last, segment) => (segment.upTo >= last.upTo ? segment : last));
}

/**
 * The last segment of a chain, if the chain can be continued: this disk wrote it, no segment is missing or too
 * old, no corruption has been reported, and its settings are unchanged.
 */
async function findContinuableEnd(
  context: Dependencies,
  target: BackupTarget,
  listing: BackupListing,
  chain: readonly SegmentName[],
  { publicKey, region }: ChainSettings,
): Promise<OwnSegment | undefined> {
  const last = matchOwnSegment(context.store, lastSegmentOf(chain));
  const nowMs = context.clusterClock.wallMs();
  // Judge the age by the segments' times, not by the chain's number. That number is later than the real start time if a
  // clock was ahead when this chain, or any earlier one, was started.
  const isOld = chain.some((segment) => nowMs - firstMsOf(segment) > COPY_AGAIN_MS);
  if (!last || isOld || !isIntact(chain, listing)) return undefined;
  const settings = await readChainSettings(target, last, listing);
  const hasSameSettings = settings.publicKey === publicKey && settings.region === region;
  // This includes the sidecars of a segment whose upload failed, because they would apply to the segment in its place.
  const omitted = findOmittedNamespaces({ ...last, upTo: Number.POSITIVE_INFINITY }, listing);
  const end = { ...last, region, omitted, exclusions: settings.exclusions };
  return hasSameSettings && canBeContinued(end, context) ? end : undefined;
}

/** Whether the chain that ends with `last` needs no further segment now. */
export function isUpToDate(last: OwnSegment, context: Dependencies): boolean {
  const isRecent = context.clusterClock.wallMs() - last.atMs < QUIET_MS_MAX;
  return isRecent && last.upTo === context.store.sequence && canBeContinued(last, context);
}

/** Whether segments can be appended to the chain that ends with `last`. If not, a new chain is needed. */
export function canBeContinued(last: OwnSegment, context: Dependencies): boolean {
  const { store, clusterClock, catalog } = context;
  if (last.store !== store.id || last.upTo > store.sequence) return false;
  if (clusterClock.wallMs() - last.copy > COPY_AGAIN_MS) return false;
  // No increment can add the rows that the chain has left out, or take out those that a residency now excludes.
  if (last.omitted?.some((id) => belongsInTarget(last.region, id, context))) return false;
  if (!new Set(exclusionsOf(last.region, context)).isSubsetOf(new Set(last.exclusions))) return false;
  // `epoch` is the layout's version. A layout change moves keys between stores, so it requires a new chain. The old
  // chain continues until the change has ended.
  const { isChanging, epoch } = catalog.layout;
  return (epoch === last.epoch || isChanging) && !hasRemovedUncopiedTombstones(last, context);
}

/**
 * Identifies each change that has excluded the targets in this region from a namespace that they may have received: its
 * residency changed, or a resident namespace took its name. Times could not tell whether a chain obeys such a change,
 * because a store learns of it some time after it is made.
 */
export function exclusionsOf(region: string | undefined, context: Dependencies): readonly string[] {
  return context.catalog
    .retainedNamespaces()
    .filter((namespace) => namespace.residencyChangedAtMs !== undefined || isBackedUpIn(region, namespace))
    .filter(({ id }) => !belongsInTarget(region, id, context))
    .map(({ id, residencyChangedAtMs = 0 }) => `${id}@${residencyChangedAtMs}`);
}

/**
 * Whether the store has garbage-collected deletions that the chain lacks, so that a restore would resurrect keys. The
 * chain has the tombstones up to the sequence `upTo`. It needs none up to `beganAt`, the store's sequence when the
 * chain started, because it never had the values that those deleted. So only a later tombstone matters.
 * Also true if, since the chain started, the store has dropped values without any tombstone (an *untraced* removal).
 */
export function hasRemovedUncopiedTombstones(
  { upTo, copy, beganAt }: Pick<OwnSegment, 'upTo' | 'copy' | 'beganAt'>,
  context: Dependencies,
): boolean {
  return removedUpTo(context) > Math.max(upTo, beganAt) || readUntracedRemovalAtMs(context.store) >= copy;
}

/** The highest sequence of any tombstone that the store has removed. */
function removedUpTo({ catalog, localStore }: Dependencies): Sequence {
  return catalog.retainedNamespaces().reduce((upTo, { id }) => {
    const removed = localStore.removalSummaryOf(id)?.upTo ?? NO_SEQUENCE;
    return Math.max(removed, upTo) as Sequence;
  }, NO_SEQUENCE);
}

import { NO_SEQUENCE, namespaceIdOf, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import {
  BACKUP_FORMAT,
  firstMsOf,
  folderOf,
  type SegmentName,
  segmentName,
  segmentsOf,
} from '@meridian/core/protocol/backup-names';
import type { Backup, BackupTarget } from '../../ports/backup-target.ts';
import type { PageLimits } from '../../ports/store.ts';
import { sleep } from '../runtime/timing.ts';
import type { Clocks, NodeContext } from '../store/context.ts';
import { untracedRemovalMs } from '../store/removed-notes.ts';
import { type CopySettings, damageName, isCovered, noteSettings, settingsOf } from './copy-notes.ts';
import { isChain, listBackup } from './listing.ts';
import type { PackPeriods } from './pack-segments.ts';
import { type PageToCopy, pagesToCopy } from './pages-to-copy.ts';
import { isTransacted, SegmentWriter } from './segment.ts';

type Dependencies = Clocks & Pick<NodeContext, 'catalog' | 'localStore' | 'lostKeys' | 'metrics' | 'store'>;

/** The sizes of segments (the files of a backup) and of the pages read for them. The simulator sets small ones to get many segments. */
export interface SegmentLimits {
  /** Bytes of keys and records in a segment, before they are compressed. */
  readonly segmentBytes: number;
  readonly page: PageLimits;
  readonly periods?: PackPeriods;
}

const SEGMENT_LIMITS: SegmentLimits = {
  segmentBytes: 8 * 1024 * 1024,
  page: { rowsMax: 2_000, bytesMax: 1024 * 1024 },
};
/** After this time a new full copy is begun, so that a restore never has to read more than a week of incremental segments. */
const COPY_AGAIN_MS = 7 * 24 * 3_600_000;

/** If the store has not changed for this long, an empty segment is written, to show that backups are still running. */
const QUIET_MS_MAX = 3_600_000;

export interface CopyProgress {
  /** The backup target has all of the store's rows up to this sequence. */
  upTo: Sequence;
  records: number;
  bytes: number;
  /** About how much of the store the target has, from 0 to 1. */
  share: number;
}

export interface CopyOptions extends CopySettings {
  /** The last segment of the previous copy, if this process made it. Otherwise the target is listed to find out where to continue. */
  readonly last: SegmentName | undefined;
  readonly progress: CopyProgress;
  /** Learns up to when the target has this store, as soon as the target was listed. */
  readonly onCovered: (untilMs: number | null) => void;
  /** Called for each row of a key that has been in a transaction. */
  readonly onTransacted: () => void;
  /** Set if the copy is for a cut. It is called once the last page is read, and gives the cut's id if the end may be marked with it. */
  readonly onRead: (() => Promise<string | undefined>) | undefined;
  readonly bytesPerSecond: number | undefined;
  readonly limits?: SegmentLimits | undefined;
  /** Called before each page is read and each segment is written. @throws to abort the copy */
  readonly ensureGoingOn: () => void;
}

/**
 * Brings a backup target up to date with this node's store, incrementally if possible. The names of the target's files (segments) show
 * where an interrupted copy has to resume. Returns the last segment written, and the time up to which the target now has all writes.
 * @throws BackupTargetError, StoreFailedError, and what `ensureGoingOn` throws
 */
export async function copyStore(
  context: Dependencies,
  backup: Backup,
  options: CopyOptions,
): Promise<{ readonly end: SegmentName; readonly completeAtMs: number }> {
  const { last, progress, region, bytesPerSecond, limits = SEGMENT_LIMITS, ensureGoingOn, onRead } = options;
  const { store, clock, clusterClock, catalog } = context;
  const { id } = store;
  const { target } = backup;
  if (context.lostKeys.hasAny) throw new Error('damaged files of the store held keys that it does not have again');
  await store.shared?.refresh();
  // Check that the last segment still exists, because somebody may have emptied the target.
  const isThere = last !== undefined && (await target.has(segmentName(last)));
  const { found, isSound } = isThere ? { found: last, isSound: true } : await lastSegment(target, context, options);
  const before = found && isSound && canBeContinued(found, context) ? found : undefined;
  const nowMs = clusterClock.wallMs();
  if (last && before === last && !onRead && isUpToDate(last, context)) return { end: last, completeAtMs: nowMs };
  // A full copy is numbered by its start time. The number is raised above that of the previous copy if a clock was wrong.
  const newCopy = Math.max(nowMs, 1 + (found?.copy ?? 0), 1 + untracedRemovalMs(store));
  const { copy, epoch } = before ?? { copy: newCopy, epoch: catalog.layout.epoch };
  if (!before) await noteSettings(target, { store: id, copy, epoch }, options);
  const removedBefore = removedUpTo(context);
  let after = before?.upTo ?? NO_SEQUENCE;
  // The segments built so far contain all of the store's rows up to this sequence.
  let covered = after;
  progress.upTo = after;
  // A full copy normally reads in key order, which is faster but cannot be resumed. If such a copy was interrupted, read in sequence order
  // instead, so that each attempt makes progress.
  const pages = pagesToCopy(context, before || found?.isByKey ? after : 'all', limits.page);
  const nextPage = async (): Promise<PageToCopy> => {
    ensureGoingOn();
    return (await pages.next()).value;
  };
  // One segment is written while the next one is read.
  let writing: Promise<void> = Promise.resolve();
  let oldest = before;
  for (;;) {
    let page = await nextPage();
    const segment = new SegmentWriter(page.isEnd ? undefined : limits.segmentBytes + limits.page.bytesMax);
    for (; ; page = await nextPage()) {
      for (const row of page.rows) {
        if (!isFor(region, row.key, context)) continue;
        segment.add(row);
        if (isTransacted(row.record)) options.onTransacted();
      }
      if (page.isEnd || segment.bytes >= limits.segmentBytes) break;
    }
    const { upTo, atMs, isEnd, share } = page;
    // A segment is normally named by the range of sequences that it covers. Segments read in key order have no such range, so they get the
    // serial numbers 1, 2, 3 and so on instead. These never exceed the real sequences in the names of later segments, because each numbered
    // segment has at least one row, and each row has used up a sequence.
    const range =
      upTo === undefined ? ({ after, upTo: (after + 1) as Sequence, isByKey: true } as const) : { after, upTo };
    const cut = isEnd && onRead ? await onRead() : undefined;
    const name: SegmentName = { store: id, copy, epoch, ...range, atMs, isEnd, ...(cut !== undefined && { cut }) };
    const { rows, bytes } = segment;
    await writing;
    ensureGoingOn();
    if (store.id !== id) throw new Error('the store has taken a new id');
    // Start the copy over if this store has removed a tombstone that was not copied yet, because a restore would bring the deleted key
    // back. Most removals wait for a running copy. The exceptions are those that began earlier, and those made by anti-entropy repair.
    if (removedUpTo(context) > Math.max(covered, removedBefore) || untracedRemovalMs(store) >= copy)
      return copyStore(context, backup, { ...options, last: undefined, onRead: undefined });
    [after, covered] = [name.upTo, upTo ?? covered];
    writing = backup.encode(segment.take(BACKUP_FORMAT)).then(async (stored) => {
      await target.write(segmentName(name), stored);
      progress.upTo = upTo ?? progress.upTo;
      progress.share = share;
      progress.records += rows;
      progress.bytes += bytes;
    });
    // Avoid an unhandled rejection. The error is not lost, because `writing` is awaited later.
    writing.catch(() => undefined);
    if (bytesPerSecond !== undefined) await sleep(clock, (1_000 * bytes) / bytesPerSecond);
    oldest ??= name;
    if (!isEnd) continue;
    await writing;
    // If the target was emptied meanwhile, the next call would find the last segment, and build on a copy that lacks its beginning.
    const isWhole =
      oldest === name ||
      (await target.has(segmentName(oldest))) ||
      (await lastSegment(target, context, options)).isSound;
    if (!isWhole) return copyStore(context, backup, { ...options, last: undefined, onRead: undefined });
    return { end: name, completeAtMs: atMs };
  }
}

/** Whether the row of `key` belongs in a backup target in `region`. The catalog's definitions belong in every target. */
function isFor(region: string | undefined, key: RecordKey, { catalog }: Dependencies): boolean {
  if (region === undefined || isInCatalog(key)) return true;
  const namespace = catalog.byId(namespaceIdOf(key));
  if (!namespace || namespace === 'dropped') return false;
  return isCovered(region, namespace.placement);
}

/** Whether the copy that ends with `last` needs no further segment now. */
export function isUpToDate(last: SegmentName, context: Dependencies): boolean {
  const isRecent = context.clusterClock.wallMs() - last.atMs < QUIET_MS_MAX;
  return isRecent && last.upTo === context.store.sequence && canBeContinued(last, context);
}

/**
 * Finds the last segment of this store in the target. Its copy is sound if no segment of it is missing or too old, nobody has reported
 * damage, and it was made with the same settings.
 */
async function lastSegment(
  target: BackupTarget,
  { store, clusterClock }: Dependencies,
  { publicKey, region, onCovered }: CopyOptions,
): Promise<{ readonly found: SegmentName | undefined; readonly isSound: boolean }> {
  const listing = await listBackup(target, segmentsOf(store.id));
  const nowMs = clusterClock.wallMs();
  let found: SegmentName | undefined;
  let coveredMs: number | null = null;
  for (const segment of listing.segments) {
    const { copy, upTo, isEnd, atMs } = segment;
    if (!found || copy > found.copy || (copy === found.copy && upTo >= found.upTo)) found = segment;
    if (isEnd && atMs <= nowMs) coveredMs = Math.max(coveredMs ?? 0, atMs);
  }
  onCovered(coveredMs);
  if (!found) return { found, isSound: false };
  const folder = folderOf(found);
  const copy = listing.segments.filter(({ object }) => object.name.startsWith(folder));
  // The number of a copy does not tell its age if a clock was ahead, now or at any earlier copy.
  const isOld = copy.some((segment) => nowMs - firstMsOf(segment) > COPY_AGAIN_MS);
  const settings = await settingsOf(target, found, listing);
  const isAlike = settings.publicKey === publicKey && settings.region === region;
  return { found, isSound: isChain(copy) && !isOld && isAlike && !listing.notes.has(damageName(found)) };
}

/** Whether incremental segments can be appended to the copy that ends with `last`. If not, a new full copy is needed. */
function canBeContinued(last: SegmentName, context: Dependencies): boolean {
  const { store, clusterClock, catalog } = context;
  if (last.isByKey || last.store !== store.id || last.upTo > store.sequence) return false;
  if (clusterClock.wallMs() - last.copy > COPY_AGAIN_MS) return false;
  const { isChanging, epoch } = catalog.layout;
  return (epoch === last.epoch || isChanging) && !hasRemovedSince(last, context);
}

/** Whether the store has removed tombstones that the target does not have. A restore from that copy would bring the deleted keys back. */
function hasRemovedSince({ upTo, copy }: SegmentName, context: Dependencies): boolean {
  return removedUpTo(context) > upTo || untracedRemovalMs(context.store) >= copy;
}

function removedUpTo({ catalog, localStore }: Dependencies): Sequence {
  return catalog.held().reduce((upTo, { id }) => {
    const removed = localStore.removedFrom(id)?.upTo ?? NO_SEQUENCE;
    return Math.max(removed, upTo) as Sequence;
  }, NO_SEQUENCE);
}

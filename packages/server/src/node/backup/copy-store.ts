// Copies this node's store to a backup *target* (a directory or bucket). See docs/internals/storage.md.
//
// The rows are uploaded in *segments* (files), which form a *chain*: one full backup, followed by incremental ones. The
// full backup normally scans the store in key order, which is fastest. The chain then follows the store's changes in
// sequence order. A segment that catches up with the store has `isEnd`. It ends with a *summary* of the store's state,
// and is a point that can be restored.
//
// Each run appends to the previous run's chain if that is safe, and otherwise starts a new chain. `CopyPace` balances
// the run's speed against the clients' load.
//
// Transactions need a *cut*: a snapshot that is consistent across stores. Taking a cut delays transactions, so its
// segments are read into memory first, and uploaded later.

import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import { chainDirectoryOf, segmentName } from '@meridian/core/protocol/backup-names';
import type { Backup, BackupTarget } from '../../ports/backup-target.ts';
import { sleep } from '../runtime/timing.ts';
import type { Clocks, NodeContext } from '../store/context.ts';
import { readUntracedRemovalAtMs } from '../store/metadata/removed-summaries.ts';
import { forkSidecarName, omissionSidecarName, writeChainSettings } from './copy-sidecars.ts';
import type { ChainReadPosition, CutBuffer } from './cut-buffer.ts';
import {
  type ChainSearch,
  canBeContinued,
  exclusionsOf,
  findChainToContinue,
  hasRemovedUncopiedTombstones,
  isUpToDate,
} from './find-copy.ts';
import { hasNoGaps, listBackup } from './listing.ts';
import { isAheadOfDisk, mayHaveUnrecordedSegments, type OwnSegment, recordSegments } from './own-segments.ts';
import { type CommitThrottle, CopyPace, type PaceOptions } from './pace.ts';
import { fullBackupStart, pagesToCopy, type ReadStart, resumePositionAfter } from './pages-to-copy.ts';
import { type ReadOptions, type ReadSegment, readSegment, SEGMENT_LIMITS } from './read-segment.ts';
import type { Summarize } from './summarize-store.ts';

type Dependencies = Clocks & Pick<NodeContext, 'catalog' | 'localStore' | 'lostKeys' | 'metrics' | 'store' | 'upgrade'>;

export interface CopyProgress {
  /** The backup target has all of the store's rows up to this sequence. */
  upTo: Sequence;
  records: number;
  bytes: number;
  /** The approximate fraction of the store that the target has, from 0 to 1. */
  share: number;
}

export interface CopyOptions extends ChainSearch, ReadOptions, Pick<PaceOptions, 'hurryAfterMs' | 'isTargetFailing'> {
  readonly throttle: CommitThrottle;
  /** The name or URL of the target, under which the store records its last segments. */
  readonly targetName: string;
  /** The last segment of the previous run, if this process made it. Otherwise the target is listed to find it. */
  readonly lastSegment: OwnSegment | undefined;
  readonly progress: CopyProgress;
  /** Builds the summary for a segment that has `isEnd`. */
  readonly summarize?: Summarize | undefined;
  /** Called when a segment has been uploaded. */
  readonly onUploaded: () => void;
  /** Buffers the segments that were read for a cut. They are uploaded before the store is read any further. */
  readonly cutBuffer: CutBuffer;
  readonly bytesPerSecond: number | undefined;
}

/**
 * The chain to which segments are appended, and where to start reading the store. `copy` is the chain's number.
 * `epoch` and `beganAt` are the layout's version and the store's sequence when the chain began.
 */
interface ChainStart extends Pick<OwnSegment, 'store' | 'copy' | 'epoch' | 'beganAt' | 'exclusions'> {
  /** The segment after which the chain continues. `undefined` for a new chain. */
  readonly before: OwnSegment | undefined;
  readonly from: ReadStart;
}

/**
 * Brings a backup target up to date with this node's store, incrementally if possible, and resumes an interrupted
 * backup. Returns the last segment written, and the time up to which the target has all writes.
 * @throws BackupTargetError, StoreFailedError, and whatever `ensureMayContinue` throws
 */
export async function copyStore(
  context: Dependencies,
  backup: Backup,
  options: CopyOptions,
): Promise<{ readonly end: OwnSegment; readonly completeAtMs: number }> {
  const {
    lastSegment,
    cutBuffer,
    throttle,
    hurryAfterMs,
    isTargetFailing,
    limits: { page } = SEGMENT_LIMITS,
  } = options;
  await prepareToRead(context);
  const start = await chooseStart(context, backup.target, options);
  // A cloned disk has this store's id, and could append to the same chain. `writerWatch` detects such a *rival*,
  // because each process logs in the target which chain it writes.
  await options.writerWatch?.ensureLogEntry(backup.target, start.before ?? { ...start, upTo: NO_SEQUENCE, atMs: 0 });
  if (lastSegment && start.before === lastSegment && !cutBuffer.hasBufferedCut && isUpToDate(lastSegment, context))
    return { end: lastSegment, completeAtMs: context.clusterClock.wallMs() };
  const pace = new CopyPace(context, throttle, { page, hurryAfterMs, isTargetFailing, isUrgent: false });
  const end = await addSegments(context, backup, start, pace, options).finally(() => pace.end());
  if (end) return { end, completeAtMs: end.atMs };
  // The chain has become unusable, so start again by listing the target.
  return copyStore(context, backup, { ...options, lastSegment: undefined });
}

/**
 * Reads the segments of a cut: the store's changes after the chain's position `place`. The read has priority over all
 * writes, and does not contact the target.
 * @throws the same errors as `copyStore`
 */
export async function* readForCut(
  context: Dependencies,
  place: ChainReadPosition,
  options: CopyOptions,
): AsyncGenerator<ReadSegment> {
  const { page } = options.limits ?? SEGMENT_LIMITS;
  await prepareToRead(context);
  const pace = new CopyPace(context, options.throttle, {
    page,
    hurryAfterMs: 0,
    isTargetFailing: false,
    isUrgent: true,
  });
  try {
    const readNext = createSegmentReader(context, { after: place.upTo }, pace, options);
    for (let read: ReadSegment | undefined; !read?.isEnd;) {
      read = await readNext();
      yield read;
    }
  } finally {
    pace.end();
  }
}

async function prepareToRead({ lostKeys, store }: Dependencies): Promise<void> {
  if (lostKeys.hasAny)
    throw new Error(
      'this store cannot be backed up, because corrupt store files held keys that have not been recovered; see "meridian status"',
    );
  // If several nodes share the store, catch up with what the others have committed.
  await store.shared?.refresh();
}

/**
 * Returns a function that reads the next segment. `isFirst` says that the chain may have no summary yet. The first
 * summary also lists the strong keys that were recently garbage-collected, because the chain lacks their tombstones.
 */
function createSegmentReader(
  context: Dependencies,
  from: ReadStart,
  pace: CopyPace,
  options: CopyOptions,
  isFirst = false,
) {
  const [summary, pages] = [options.summarize?.(isFirst), pagesToCopy(context, from, pace)];
  return () => readSegment(context, pages, summary, options);
}

/** Decides where to start: after the last segment of a chain that can be continued, or else with a new chain. */
async function chooseStart(context: Dependencies, target: BackupTarget, options: CopyOptions): Promise<ChainStart> {
  const { store, clusterClock, catalog } = context;
  const { lastSegment, writerWatch } = options;
  // Check that the last segment still exists, because somebody may have emptied the target.
  const [lastExists] = await Promise.all([
    lastSegment && target.has(segmentName(lastSegment)),
    writerWatch?.check(target),
  ]);
  const isContinuation =
    lastSegment && lastExists && !writerWatch?.wasUsedByRival(lastSegment) && canBeContinued(lastSegment, context);
  // `latest` ends the store's newest chain. `usable` ends the chain that may be continued, if there is one.
  const { latest, usable } = isContinuation
    ? { latest: lastSegment, usable: lastSegment }
    : await findChainToContinue(context, target, options);
  const resumeFrom = usable && (await resumePositionAfter(store, usable));
  if (resumeFrom) return { ...usable, before: usable, from: resumeFrom };
  // A new chain is numbered by its start time, but always above the previous chain, in case a clock was wrong. The
  // number must also be above the time of the last *untraced* removal, which dropped values without tombstones. No
  // incremental backup can record such a removal, so chains with lower numbers are never continued.
  const lastUnusable = Math.max(latest?.copy ?? 0, readUntracedRemovalAtMs(store));
  let copy = Math.max(clusterClock.wallMs(), 1 + lastUnusable);
  while (writerWatch?.wasUsedByRival({ store: store.id, copy })) copy += 1;
  const exclusions = exclusionsOf(options.region, context);
  const newCopy = { store: store.id, copy, epoch: catalog.layout.epoch, beganAt: store.sequence, exclusions };
  await writeChainSettings(target, newCopy, { ...options, exclusions });
  // If this disk has no record of writing the target's latest segment, the store's history has *forked*, as after a
  // rollback to a snapshot. A file in the target tells restores so. An unknown segment proves no fork in two cases:
  // - The disk may have written it without recording it.
  // - The new chain is the weekly full backup (`replacedChainNumber` is set), during which the old chain keeps growing.
  const mayBeFork =
    latest && !mayHaveUnrecordedSegments(context, options.targetName) && options.replacedChainNumber === undefined;
  if (mayBeFork && isAheadOfDisk(store, options.targetName, latest))
    await target.write(forkSidecarName(newCopy), Buffer.from(`${segmentName(latest)}\n`));
  // If a scan in key order could not be resumed, the new chain is read in sequence order. That is slower, but can
  // always be resumed.
  return {
    ...newCopy,
    before: undefined,
    from: latest?.isByKey ? { after: NO_SEQUENCE } : fullBackupStart(newCopy.beganAt),
  };
}

/** Appends segments to a chain. Returns the last segment, or `undefined` if the chain has become unusable. */
async function addSegments(
  context: Dependencies,
  backup: Backup,
  { store: id, copy, epoch, beganAt, exclusions, before, from }: ChainStart,
  pace: CopyPace,
  options: CopyOptions,
): Promise<OwnSegment | undefined> {
  const { store, clock } = context;
  const { target } = backup;
  const { progress, bytesPerSecond, ensureMayContinue, cutBuffer, region } = options;
  const start = { store: id, copy, upTo: before?.upTo ?? NO_SEQUENCE };
  // The chain is sure to have a summary only if its last segment has `isEnd`. Otherwise the next counts as the first.
  const segments = cutBuffer.segments(start, createSegmentReader(context, from, pace, options, !before?.isEnd), pace);
  progress.upTo = before && !before.isByKey ? before.upTo : NO_SEQUENCE;
  // One segment is uploaded while the next is read.
  let writing: Promise<void> | undefined;
  let isWriting = false;
  let recentSegments = before ? [before] : [];
  let oldestSegment = before;
  const omitted = new Set(before?.omitted);
  for await (const { segment, upTo, atMs, isEnd, share, landmarks, cut, omitted: leftOut } of segments) {
    const after = recentSegments.at(-1)?.upTo ?? NO_SEQUENCE;
    for (const namespace of leftOut.difference(omitted)) {
      await target.write(omissionSidecarName({ store: id, copy, epoch }, namespace, after), Buffer.from('\n'));
      omitted.add(namespace);
    }
    // A segment is named by the sequences that it covers: those above `after`, up to `upTo`. A segment in key order
    // covers no such range. It gets a serial number as its `upTo` (1, 2, 3 and so on), and has `landmarks`: rows from
    // which an interrupted scan can resume.
    // The ranges that follow never run backwards, because they end at or above `beganAt`, and no serial number exceeds
    // it: a store at sequence 900 has at most 900 rows, and each numbered segment adds at least one.
    const range =
      upTo === undefined ? ({ upTo: (after + 1) as Sequence, isByKey: true, landmarks } as const) : { upTo };
    const chain = { store: id, copy, epoch, beganAt, region, exclusions, omitted: [...omitted] };
    const name: OwnSegment = { ...chain, after, ...range, atMs, isEnd, ...(cut && { cut }) };
    const { rows, bytes } = segment;
    // After a crash, the chain may end with the last uploaded segment, the one being uploaded, or this one. The store
    // records all three, so that it can continue after any of them.
    recentSegments = [...recentSegments.slice(-2), name];
    const [encodedBytes] = await Promise.all([
      backup.encode(segment.finish()),
      recordSegments(store, options.targetName, recentSegments),
    ]);
    if (writing) await pace.waitFor(isWriting ? writing : undefined);
    ensureMayContinue();
    if (store.id !== id)
      throw new Error(
        "the backup was interrupted, because the store's id changed while it ran; the next backup will be a full one",
      );
    // Abandon the chain if the store has removed tombstones that the chain lacks. Most removals wait for a running
    // backup. The exceptions are removals that started earlier, and those made by anti-entropy repair.
    if (hasRemovedUncopiedTombstones({ copy, beganAt, upTo: after }, context)) return undefined;
    // Also abandon it if a rival has written to it.
    if (options.writerWatch?.wasUsedByRival(name)) return undefined;
    options.writerWatch?.onSegment(name);
    const uploaded = target.write(segmentName(name), encodedBytes).then(() => {
      progress.upTo = upTo ?? progress.upTo;
      progress.share = share;
      progress.records += rows;
      progress.bytes += bytes;
      options.onUploaded();
    });
    isWriting = true;
    writing = Promise.all([uploaded, bytesPerSecond && sleep(clock, (1_000 * bytes) / bytesPerSecond)]).then(() => {
      isWriting = false;
    });
    // Avoid an unhandled rejection. The error is not lost, because `writing` is awaited later.
    writing.catch(() => undefined);
    oldestSegment ??= name;
    if (!isEnd) continue;
    await writing;
    // If the target was emptied in the meantime, the next call would find the last segment and extend a chain that
    // lacks its beginning.
    const isWhole =
      oldestSegment === name || (await target.has(segmentName(oldestSegment))) || (await isChainUnbroken(target, name));
    return isWhole ? name : undefined;
  }
  return undefined;
}

async function isChainUnbroken(target: BackupTarget, end: OwnSegment): Promise<boolean> {
  const { segments } = await listBackup(target, chainDirectoryOf(end));
  return segments.length > 0 && hasNoGaps(segments);
}

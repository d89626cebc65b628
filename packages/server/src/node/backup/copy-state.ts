// The in-memory state of a *copy* (one backup run of this store), and the status that is reported for it.
// A copy starts on a schedule or on request. It uploads *segments* (files) to a *target* (a directory or bucket), where
// they extend the store's *chain* of backups. Transactions span stores, so restoring them also needs a *cut*: a
// snapshot that is consistent across stores. A cut is usable only once enough stores have uploaded their parts of it.

import { NO_SEQUENCE } from '@meridian/core/base/ids';
import type { ReportedBackup } from '@meridian/core/protocol/calls/operations';
import type { Backup, BackupDestination, BackupSchedule } from '../../ports/backup-target.ts';
import type { Random } from '../../ports/random.ts';
import type { PassResult } from '../runtime/job.ts';
import type { CopyProgress } from './copy-store.ts';
import { CutBuffer } from './cut-buffer.ts';
import type { OwnSegment } from './own-segments.ts';
import { StoredCuts } from './stored-cuts.ts';
import { WriterWatch } from './writer-watch.ts';

/** For this long after a backup request, a store that has fulfilled it reports `done`, even during a later copy. */
const REPORT_DONE_FOR_MS = 600_000;
/** Shown to the operator if a requested copy has finished, but no usable cut came of it. */
export const NO_CUT_PROBLEM = 'too few stores have ended their copies together';

/** What a node reports if it has made no copy. */
export const NO_BACKUP: ReportedBackup = {
  state: 'none',
  target: null,
  startedAtMs: null,
  completeAtMs: null,
  records: 0,
  bytes: 0,
  progressThousandths: 0,
  problem: null,
};

/** The state of the latest copy of this store to one target. */
export interface CopyRun {
  /** The target's address, region and encryption key. */
  readonly place: BackupDestination;
  /** `undefined` for a target that is backed up only on request. */
  readonly schedule: BackupSchedule | undefined;
  state: 'running' | 'done' | 'failed';
  /**
   * Whether another backup to this target was requested while this copy was running. The running copy
   * then continues until it includes the writes made before that request.
   */
  isRequestedAgain: boolean;
  /** Whether this copy only uploads a cut. Such a copy does not affect the schedule, and triggers no further cut. */
  isForCut: boolean;
  startedAtMs: number;
  /** When a backup to this target was last requested, or 0. */
  requestedAtMs: number;
  /** Buffers the rows that were read for a cut, until they are uploaded. */
  readonly cutBuffer: CutBuffer;
  /** Tracks which cuts enough stores have uploaded. */
  readonly storedCuts: StoredCuts;
  /** Detects another machine, such as a clone, that writes to the target as this store. */
  readonly writerWatch: WriterWatch;
  /** The marker files (*sidecars*) uploaded so far that warn a restore of stores that are known to have lost rows. */
  incompleteSidecars: readonly string[];
  /** The target has the store's rows up to the sequence `upTo`. `share` is the fraction that is copied, from 0 to 1. */
  progress: CopyProgress;
  /** The target has every write that the store had at this time. `null` until a copy has finished. */
  completeAtMs: number | null;
  /** When the target was last listed to verify that the chain is intact. */
  checkedAtMs: number;
  /** When a segment was last uploaded to the target, or 0. */
  uploadedAtMs: number;
  /** Whether the previous copy failed, and no upload has succeeded since. */
  isTargetFailing: boolean;
  /** The last segment of the latest finished copy. */
  lastSegment: OwnSegment | undefined;
  /** The open target of a schedule. It is cached, so that credentials are not fetched for each copy. */
  openedBackup: Backup | undefined;
  /** Why the copy failed. A retry keeps this until it uploads a segment or ends. */
  problem: string | null;
  /** Resolves when the copy has ended, with its problem, if any, and the pause before the next scheduled copy. */
  completion: Promise<PassResult>;
}

/** Creates the state of a new copy, which inherits what the previous copy knows about the target. */
export function createCopyRun(
  context: ConstructorParameters<typeof WriterWatch>[0] & ConstructorParameters<typeof StoredCuts>[0],
  { place, schedule, isForCut }: Pick<CopyRun, 'place' | 'schedule' | 'isForCut'>,
  previous: CopyRun | undefined,
  random: Random,
): CopyRun {
  // A copy for a cut adds to the previous copy's totals. Any other copy starts counting at 0.
  const { records = 0, bytes = 0 } = (isForCut && previous?.progress) || {};
  const isSamePlace = place.publicKey === previous?.place.publicKey && place.region === previous?.place.region;
  return {
    place,
    schedule,
    state: 'running',
    isRequestedAgain: false,
    isForCut,
    problem: previous?.problem ?? null,
    startedAtMs: context.clusterClock.wallMs(),
    requestedAtMs: previous?.requestedAtMs ?? 0,
    cutBuffer: previous?.cutBuffer ?? new CutBuffer(),
    storedCuts: previous?.storedCuts ?? new StoredCuts(context, place.target),
    writerWatch: previous?.writerWatch ?? new WriterWatch(context, random, place.target),
    incompleteSidecars: previous?.incompleteSidecars ?? [],
    progress: { upTo: previous?.progress.upTo ?? NO_SEQUENCE, records, bytes, share: 0 },
    completeAtMs: previous?.completeAtMs ?? null,
    checkedAtMs: previous?.checkedAtMs ?? 0,
    uploadedAtMs: previous?.uploadedAtMs ?? 0,
    isTargetFailing: previous?.state === 'failed',
    lastSegment: isSamePlace ? previous?.lastSegment : undefined,
    openedBackup: isSamePlace ? previous?.openedBackup : undefined,
    completion: Promise.resolve({}),
  };
}

/**
 * The status that a node reports for a copy. Whoever requests a backup polls until all stores report `done`. So the
 * reported state follows the latest request, and can differ from `copy.state`.
 *
 * `isAwaited` means that this request, or its cut, is still in progress. `restorableAtMs` is the latest time to which
 * the store's keys can be restored: `copy.completeAtMs`, or an earlier time while a needed cut is not usable.
 */
export function toBackupResult(
  copy: CopyRun,
  restorableAtMs: number | null,
  isAwaited: boolean,
  nowMs: number,
): ReportedBackup {
  const { place, progress, completeAtMs, requestedAtMs } = copy;
  // The restore point is held back by a missing cut, and is older than the request.
  const lacksCut = restorableAtMs !== completeAtMs && (restorableAtMs ?? 0) < requestedAtMs;
  // Unless `isAwaited`, a running copy is a later one than the request needed. For a while it is reported as `done`, or
  // with a slow target there would hardly ever be a moment at which all stores report `done`.
  const isFulfilled = !lacksCut && !copy.problem && nowMs - requestedAtMs < REPORT_DONE_FOR_MS;
  // A finished copy stays `running` while its cut may still become usable: the stores are reporting their uploads.
  const hasEnded = copy.state === 'done' ? !(lacksCut && copy.storedCuts.isNotifying) : isFulfilled;
  const state = copy.state === 'failed' ? 'failed' : hasEnded && !isAwaited ? 'done' : 'running';
  const { records, bytes, share } = progress;
  const report = { state, target: place.target, completeAtMs: restorableAtMs, records, bytes } as const;
  if (state !== 'done') {
    const progressThousandths = Math.floor(1_000 * Math.min(1, share));
    return { ...report, startedAtMs: copy.startedAtMs, progressThousandths, problem: copy.problem };
  }
  // A cut's rows are read (at `lastSegment.atMs`) before the copy that uploads them starts. Report the earlier time.
  const startedAtMs = Math.min(copy.startedAtMs, copy.lastSegment?.atMs ?? copy.startedAtMs);
  return { ...report, startedAtMs, progressThousandths: 1_000, problem: lacksCut ? NO_CUT_PROBLEM : null };
}

/**
 * Whether a copy had to begin a new chain instead of uploading its cut, as when tombstones were removed just before it.
 * Without a schedule, no later cut would come, and the requested backup would fail.
 */
export function hasLostRequestedCut(copy: CopyRun, previousRun: CopyRun | undefined, nowMs: number): boolean {
  const { schedule, lastSegment, requestedAtMs } = copy;
  if (schedule || !lastSegment || lastSegment.cut || nowMs - requestedAtMs >= REPORT_DONE_FOR_MS) return false;
  return lastSegment.copy !== previousRun?.lastSegment?.copy;
}

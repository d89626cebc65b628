import { NO_SEQUENCE } from '@meridian/core/base/ids';
import type { BackupResult } from '@meridian/core/protocol/calls';
import type { Backup, BackupPlace, BackupSchedule } from '../../ports/backup-target.ts';
import type { Random } from '../../ports/random.ts';
import type { PassEnd } from '../runtime/job.ts';
import type { CopyProgress } from './copy-store.ts';
import type { OwnSegment } from './own-segments.ts';
import { ReadAhead } from './read-ahead.ts';
import { StoredCuts } from './stored-cuts.ts';
import { WriterWatch } from './writer-watch.ts';

/** For this long after a request that was fulfilled, a store reports `done` even while it makes a further copy. */
const FULFILLED_MS = 600_000;
export const NO_CUT = 'too few stores have ended their copies together';

/** The state of the latest copy of this store to one target. */
export interface Copy {
  readonly place: BackupPlace;
  readonly schedule: BackupSchedule | undefined;
  state: 'running' | 'done' | 'failed';
  /**
   * Whether another backup to this target was requested while this copy ran. The running copy then continues until it includes the writes
   * made before that request.
   */
  isAskedAgain: boolean;
  /** Whether only a cut has asked for this copy. It then leaves the schedule as it is, and leads to no further cut. */
  isForCut: boolean;
  startedAtMs: number;
  /** When a backup to this target was last requested, or 0. */
  requestedAtMs: number;
  readonly ahead: ReadAhead;
  readonly stored: StoredCuts;
  readonly writers: WriterWatch;
  /** The names of the notes about incomplete stores that the target's current copy has. */
  incompleteSidecars: readonly string[];
  progress: CopyProgress;
  /** The target has every write that the store had at this time. `null` until a copy has finished. */
  completeAtMs: number | null;
  /** When the target was last listed to see that the copy is intact. */
  checkedAtMs: number;
  /** When the target last took a segment, or 0. */
  uploadedAtMs: number;
  /** Whether the previous copy has failed, and the target has taken nothing since. */
  isTargetFailing: boolean;
  /** The last segment (backup file) of the latest finished copy. */
  last: OwnSegment | undefined;
  /** The open target of a schedule. It is kept, so that credentials are not fetched for each copy. */
  backup: Backup | undefined;
  /** Why the copy has failed. A retry keeps it until the target takes a segment, or the retry ends. */
  problem: string | null;
  ended: Promise<PassEnd>;
}

/** A copy that starts now. It takes over what the one before it knows of the target. */
export function nextCopy(
  context: ConstructorParameters<typeof WriterWatch>[0] & ConstructorParameters<typeof StoredCuts>[0],
  { place, schedule, isForCut }: Pick<Copy, 'place' | 'schedule' | 'isForCut'>,
  before: Copy | undefined,
  random: Random,
): Copy {
  const { records = 0, bytes = 0 } = (isForCut && before?.progress) || {};
  return {
    place,
    schedule,
    state: 'running',
    isAskedAgain: false,
    isForCut,
    problem: before?.problem ?? null,
    startedAtMs: context.clusterClock.wallMs(),
    requestedAtMs: before?.requestedAtMs ?? 0,
    ahead: before?.ahead ?? new ReadAhead(),
    stored: before?.stored ?? new StoredCuts(context, place.target),
    writers: before?.writers ?? new WriterWatch(context, random, place.target),
    incompleteSidecars: before?.incompleteSidecars ?? [],
    progress: { upTo: before?.progress.upTo ?? NO_SEQUENCE, records, bytes, share: 0 },
    completeAtMs: before?.completeAtMs ?? null,
    checkedAtMs: before?.checkedAtMs ?? 0,
    uploadedAtMs: before?.uploadedAtMs ?? 0,
    isTargetFailing: before?.state === 'failed',
    last: place.publicKey === before?.place.publicKey ? before?.last : undefined,
    backup: place.publicKey === before?.place.publicKey ? before?.backup : undefined,
    ended: Promise.resolve({}),
  };
}

/** What a node reports of a copy. `isAwaited` says that a request or a cut for its target has not ended yet. */
export function resultOf(copy: Copy, restorableAtMs: number | null, isAwaited: boolean, nowMs: number): BackupResult {
  const { place, progress, completeAtMs, requestedAtMs } = copy;
  const lacksCut = restorableAtMs !== completeAtMs && (restorableAtMs ?? 0) < requestedAtMs;
  // With a slow target, the stores are hardly ever idle at the same time. So later copies do not hide that a request was fulfilled.
  const isFulfilled = !lacksCut && !copy.problem && nowMs - requestedAtMs < FULFILLED_MS;
  const hasEnded = copy.state === 'done' ? !(lacksCut && copy.stored.isNotifying) : isFulfilled;
  const state = copy.state === 'failed' ? 'failed' : hasEnded && !isAwaited ? 'done' : 'running';
  const { records, bytes, share } = progress;
  if (state !== 'done') {
    const thousandths = Math.floor(1_000 * Math.min(1, share));
    return [state, place.target, copy.startedAtMs, restorableAtMs, records, bytes, thousandths, copy.problem];
  }
  // The store is read for a cut before the copy that uploads it starts.
  const startedAtMs = Math.min(copy.startedAtMs, copy.last?.atMs ?? copy.startedAtMs);
  return [state, place.target, startedAtMs, restorableAtMs, records, bytes, 1_000, lacksCut ? NO_CUT : null];
}

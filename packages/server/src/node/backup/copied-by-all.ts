// Computes how far all backups have copied the store, which limits the removal of tombstones. If a tombstone were
// removed before a backup had copied it, a restore from that backup would resurrect the deleted key.

import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import type { BackupSchedule } from '../../ports/backup-target.ts';
import type { NodeContext } from '../store/context.ts';
import type { CopyRun } from './copy-state.ts';
import { unfinishedChainEnds } from './own-segments.ts';
import type { Renewal } from './renewal.ts';

const NO_LIMIT = Number.MAX_SAFE_INTEGER as Sequence;
/**
 * Tombstones are kept until every scheduled backup has copied them, but a failing backup delays their removal for at
 * most this long. The time counts from the backup's last uploaded file (`uploadedAtMs`) or last finished run
 * (`completeAtMs`), or else from the node's start.
 */
const HOLD_MS_MAX = 3_600_000;
/** An interrupted manual backup retains tombstones for this long, even across a restart, so that it can be resumed. */
const RESUME_MS_MAX = 600_000;

interface CopyingState {
  readonly schedules: readonly BackupSchedule[];
  /** The latest *copy* (backup run) to each *target* (directory or bucket), by the target's name. */
  readonly copies: ReadonlyMap<string, CopyRun>;
  /** The weekly full copies that are in progress, by target. Each runs alongside the target's incremental copies. */
  readonly renewals: ReadonlyMap<string, Renewal>;
  /** When the node started. */
  readonly startedAtMs: number;
}

/** The sequence up to which the store has been copied by all backups that tombstone removal still waits for. */
export function sequenceCopiedByAllBackups(
  { clusterClock, store }: Pick<NodeContext, 'clusterClock' | 'store'>,
  { schedules, copies, renewals, startedAtMs }: CopyingState,
): Sequence {
  const nowMs = clusterClock.wallMs();
  let upTo = NO_LIMIT;
  for (const { state, progress } of copies.values())
    if (state === 'running' && progress.upTo < upTo) upTo = progress.upTo;
  for (const { name } of schedules) {
    // The target has the store's rows up to the sequence `progress.upTo`. After a restart, that is unknown until a copy
    // has started. So the node assumes 0 (`NO_SEQUENCE`), which blocks the removal of all tombstones.
    const { completeAtMs, uploadedAtMs = 0, progress } = copies.get(name) ?? {};
    const copiedUpTo = Math.min(progress?.upTo ?? NO_SEQUENCE, renewals.get(name)?.progress.upTo ?? NO_LIMIT);
    const isWorking = nowMs - Math.max(completeAtMs ?? startedAtMs, uploadedAtMs) < HOLD_MS_MAX;
    if (isWorking && copiedUpTo < upTo) upTo = copiedUpTo as Sequence;
  }
  // For each target whose backup is unfinished, this has the last file, which was read at `atMs`. `beganAt` is the
  // store's sequence when the target's full backup started.
  for (const { target, atMs, beganAt } of unfinishedChainEnds(store)) {
    const isManual = !schedules.some(({ name }) => name === target);
    if (isManual && Math.abs(nowMs - atMs) < RESUME_MS_MAX && beganAt < upTo) upTo = beganAt;
  }
  return upTo;
}

// Pure functions that track how far a watcher has read. A watcher reads each key from one replica, the key's *source*,
// in *pages* (batches of changed rows). Its *checkpoint* holds an *offset* (read position) in each source.
//
// An offset in store A is useless in store B, which numbers its rows differently. So that the watcher can switch to B,
// A sends a *watermark*, such as {B: 90}: "I have all of B's rows up to B's sequence 90". A watcher that has read A to
// the end has these rows too, and could continue in B after 90. A page that reaches the end is called *complete*.
// The rules cited below are those of docs/internals/watch.md.

import type { StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import {
  type Checkpoint,
  commonWatermark,
  isInInitialScan,
  type Watermark,
} from '@meridian/core/replication/watch/checkpoint';
import { isAtOrBefore, offsetAfterPage, type SourceOffset } from '@meridian/core/replication/watch/offset';
import type { FetchedPage } from './pages.ts';

/** What a source guaranteed with its last complete page. */
interface SourceGuarantee {
  readonly watermark: Watermark;
  /** The time as of which the source had all writes. `null` if unknown. */
  readonly freshAtMs: number | null;
}

/** The immutable position of one watcher, or of a *feed*: a group of caught-up watchers that share their pages. */
export interface WatchProgress {
  readonly checkpoint: Checkpoint;
  /** The guarantee of each source that has sent a complete page. */
  readonly guarantees: ReadonlyMap<StoreId, SourceGuarantee>;
}

export function progressFromCheckpoint(checkpoint: Checkpoint): WatchProgress {
  return { checkpoint, guarantees: new Map() };
}

export function offsetInSource({ checkpoint }: WatchProgress, source: StoreId): SourceOffset {
  return checkpoint.offsets.get(source) as SourceOffset;
}

export function withOffset(
  { checkpoint, guarantees }: WatchProgress,
  source: StoreId,
  offset: SourceOffset,
): WatchProgress {
  return { checkpoint: { ...checkpoint, offsets: new Map(checkpoint.offsets).set(source, offset) }, guarantees };
}

/**
 * Records that part of a watched key, such as one of its siblings, expires at `lastPartialExpiryMs`. The checkpoint
 * keeps only the latest such time. Call this before the key's event is sent (rule 4).
 */
export function withPartialExpiry(progress: WatchProgress, lastPartialExpiryMs: number): WatchProgress {
  const { checkpoint } = progress;
  return lastPartialExpiryMs > (checkpoint.lastPartialExpiryMs ?? 0)
    ? { ...progress, checkpoint: { ...checkpoint, lastPartialExpiryMs } }
    : progress;
}

/** The progress after all events of a page. `epoch` is the layout version under which this node requested it. */
export function progressAfterPage(startProgress: WatchProgress, page: FetchedPage, epoch: number): WatchProgress {
  const { source, to, freshAtMs } = page;
  assertContinues(startProgress, page);
  const progress = withOffset(startProgress, source, offsetAfterPage(offsetInSource(startProgress, source), to));
  // Pages list rows in write order, and a rewritten row moves to the end. So a watcher that has read up to sequence 90
  // may lack a key that was written at 80 and again at 95. Only a complete page proves that it lacks nothing.
  if (!page.isComplete) return progress;
  const watermark = { sequences: new Map(page.watermark).set(source, to.sequence), epoch: Math.min(epoch, page.epoch) };
  const guarantees = new Map(startProgress.guarantees).set(source, { watermark, freshAtMs });
  const { checkpoint } = progress;
  // The checkpoint's watermark must hold for all watched keys. So it needs a guarantee from every source, and the
  // watcher must have finished its initial scan of the existing keys.
  if (guarantees.size < checkpoint.offsets.size || isInInitialScan(checkpoint)) return { checkpoint, guarantees };
  const watermarkOfAllSources = commonWatermark([...guarantees.values()].map((one) => one.watermark));
  return {
    checkpoint: {
      ...checkpoint,
      epoch: watermarkOfAllSources.epoch,
      watermark: mergeWatermarks(checkpoint.watermark, watermarkOfAllSources),
    },
    guarantees,
  };
}

/**
 * Asserts that a page continues where the watcher is. It must leave no gap: it starts (`from`) no later than the
 * watcher's offset, and its source could still report every change since then (no `reset`). Nor may it bring back
 * expired values: the watcher has been told of all expiries before `offset.timeMs`.
 */
function assertContinues({ checkpoint }: WatchProgress, { source, from, reset, ttlEvaluatedAtMs }: FetchedPage): void {
  const offset = checkpoint.offsets.get(source);
  invariant(offset !== undefined, 'rule 6 of watch: only the sources of a watcher vouch for its watermark');
  invariant(reset === null, 'rule 3 of watch: a watcher does not read on after its source has asked for a reset');
  invariant(
    from !== null && isAtOrBefore(from, offset),
    'rule 10 of watch: a page begins no later than the offset of any watcher that gets it',
  );
  invariant(
    ttlEvaluatedAtMs >= offset.timeMs - 1,
    'rule 4 of watch: what has expired for a watcher is not shown to it again',
  );
}

/**
 * Updates the checkpoint's watermark with the one that the sources now report. If a source has just started, the new
 * watermark may lack some stores. Their old entries are kept: they still hold, because the watcher has only read on.
 */
function mergeWatermarks(oldWatermark: Watermark | undefined, newWatermark: Watermark): Watermark {
  if (oldWatermark?.epoch === newWatermark.epoch)
    return { ...newWatermark, sequences: new Map([...oldWatermark.sequences, ...newWatermark.sequences]) };
  // Watermarks of different layout versions cannot be combined, so one must be chosen. A source always has an entry for
  // itself. A new watermark with only that entry names no store to switch to, so an old one with more is preferred.
  return oldWatermark && newWatermark.sequences.size === 1 && oldWatermark.sequences.size > 1
    ? oldWatermark
    : newWatermark;
}

/** The watcher's staleness: 200 means that it has every write acknowledged more than 200 ms ago. `null` if unknown. */
export function stalenessOf({ checkpoint, guarantees }: WatchProgress, nowMs: number): number | null {
  const times = [...checkpoint.offsets.keys()].map((source) => guarantees.get(source)?.freshAtMs ?? null);
  return times.includes(null) ? null : Math.max(0, Math.ceil(nowMs - Math.min(...(times as number[]))));
}

// Reads this node's store page by page for a backup: in key order for a full copy, then in sequence order for changes.
// The pages are collected into *segments*, the files of the backup.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import type { RowPage, Store, StoredRow } from '../../ports/store.ts';
import type { NodeContext } from '../store/context.ts';
import { smallestKeyAfter } from '../store/rows/pages.ts';
import type { OwnSegment } from './own-segments.ts';
import type { CopyPace } from './pace.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'store'>;

export interface PageToCopy {
  readonly rows: readonly StoredRow[];
  /** This page and the earlier ones together contain all rows up to this sequence. `undefined` while the store is read in key order. */
  readonly upTo: Sequence | undefined;
  /** The cluster's time just before the page was read. A finished copy has every write that was made before the time of its last page. */
  readonly atMs: number;
  /** The store has no further rows. */
  readonly isEnd: boolean;
  /** The approximate fraction of the store that has been read, from 0 to 1. */
  readonly share: number;
}

const [FIRST_KEY, BEYOND_ALL_KEYS] = ['\0', '\u{10ffff}'] as [RecordKey, RecordKey];

export interface ReadStart {
  /** The rows above this sequence are read in sequence order. */
  readonly after: Sequence;
  /**
   * If set, the remaining rows from this key onward are read first, in key order. That is their order on
   * disk, so it is several times faster.
   */
  readonly key?: RecordKey;
}

/** The start position of a full copy of a store that is at this sequence. */
export const fullBackupStart = (sequence: Sequence): ReadStart => ({ after: sequence, key: FIRST_KEY });

/**
 * The position at which a copy resumes after this segment. `undefined` if the segment was read in key
 * order, and all its landmarks (rows recorded as resume points) have changed.
 */
export async function resumePositionAfter(store: Store, segment: OwnSegment): Promise<ReadStart | undefined> {
  if (!segment.isByKey) return { after: segment.upTo };
  for (const sequence of segment.landmarks ?? []) {
    const [row] = (await store.changes((sequence - 1) as Sequence, { rowsMax: 1, bytesMax: 1 })).rows;
    // Continue the scan after this row's key. Then read the changes since the copy started, at sequence `beganAt`.
    if (row?.sequence === sequence) return { after: segment.beganAt, key: smallestKeyAfter(row.key) };
  }
  return undefined;
}

/** Yields the rows of this node's store, a page at a time. */
export async function* pagesToCopy(
  context: Dependencies,
  { after, key }: ReadStart,
  pace: CopyPace,
): AsyncGenerator<PageToCopy, never> {
  const { store, clusterClock } = context;
  let upTo = after;
  if (key !== undefined) yield* pagesByKey(context, key, upTo, pace);
  pace.beginChanges();
  for (;;) {
    const atMs = clusterClock.wallMs();
    const page = await store.changes(upTo, pace.beginPage());
    upTo = page.upTo;
    yield { rows: page.rows, upTo, atMs, isEnd: page.isComplete, share: upTo / Math.max(1, store.sequence) };
    await pace.pauseAfterPage(page.rows);
  }
}

/**
 * Yields the store's rows in key order. It skips rows with a sequence above `upTo`, which the caller reads afterwards in sequence order.
 */
async function* pagesByKey(
  { store, clusterClock }: Dependencies,
  first: RecordKey,
  upTo: Sequence,
  pace: CopyPace,
): AsyncGenerator<PageToCopy> {
  const { records } = await store.metrics();
  const scan = (from: RecordKey): Promise<RowPage> => {
    const scanning = store.scan(from, BEYOND_ALL_KEYS, pace.beginPage());
    // Avoid an unhandled rejection if the copy ends before it awaits this prefetched page.
    scanning.catch(() => undefined);
    return scanning;
  };
  for (let [scanning, rowCount] = [scan(first), 0]; ;) {
    const { rows, isComplete } = await scanning;
    const last = isComplete ? undefined : rows.at(-1);
    if (last) {
      await pace.pauseAfterPage(rows);
      // Prefetch the next page while this page is processed.
      scanning = scan(smallestKeyAfter(last.key));
    }
    rowCount += rows.length;
    const [atMs, share] = [clusterClock.wallMs(), rowCount / Math.max(records, rowCount + 1)];
    yield { rows: rows.filter(({ sequence }) => sequence <= upTo), upTo: undefined, atMs, isEnd: false, share };
    if (!last) return;
  }
}

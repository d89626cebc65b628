// Reads one page of a listing from the local store, and skips the rows that the listing does not need, such as
// tombstones. An *edge* is the position between two keys at which a scan continues.

import type { RecordKey } from '@meridian/core/base/ids';
import {
  isIdempotencyRecordKey,
  keyPastIdempotencyRecords,
} from '@meridian/core/consensus/transactions/idempotency-records';
import type { Clock } from '../../../ports/clock.ts';
import type { KeySpan, MayLeaveOut, ScanLimits, Store, StoredRow } from '../../../ports/store.ts';
import { yieldToOthers } from '../../runtime/timing.ts';
import { edgeAfterKey, remainingSpanFrom } from './direction.ts';

/** The maximum number of rows in one scan. An embedded store reads them in about 1 ms, and other requests can run after each scan. */
const ROWS_PER_SCAN_MAX = 4_096;
/** A page ends after this many rows were scanned, even if it is empty. That lets the listing stop when its deadline has passed. */
const SCANNED_ROWS_MAX = 65_536;

export interface ScannedRows {
  readonly rows: readonly StoredRow[];
  /** The position up to which rows were scanned. `undefined` if the whole span was scanned. */
  readonly nextEdge: RecordKey | undefined;
}

/**
 * Scans until it has a full page of rows, not counting those for which `isLeftOut` is true. Otherwise a range with many deleted keys
 * would take many requests, each with few live keys.
 */
export async function scanRowsExcept(
  isLeftOut: MayLeaveOut,
  { store, clock }: { readonly store: Store; readonly clock: Clock },
  span: KeySpan,
  { rowsMax, bytesMax, isReverse = false }: ScanLimits,
): Promise<ScannedRows> {
  const rows: StoredRow[] = [];
  let bytes = 0;
  let scanned = 0;
  let remainingSpan = span;
  for (;;) {
    // Scans grow with the number of rows scanned so far, so that a long run of tombstones takes few scans.
    const scanRowsMax = Math.min(ROWS_PER_SCAN_MAX, Math.max(rowsMax, scanned));
    const page = await store.scan(
      remainingSpan.from,
      remainingSpan.to,
      { rowsMax: scanRowsMax, bytesMax, isReverse },
      isLeftOut,
    );
    for (const row of page.rows) {
      // The scan takes `isLeftOut` only as a hint, and may still return such rows. So filter them here too.
      if (isLeftOut(row.key, row.record)) continue;
      rows.push(row);
      bytes += row.key.length + row.record.length;
      if (rows.length < rowsMax && bytes < bytesMax) continue;
      const isLast = page.isComplete && row === page.rows.at(-1);
      return { rows, nextEdge: isLast ? undefined : edgeAfterKey(row.key, isReverse) };
    }
    // `leftOutUpTo` is the last key that the store examined, if it omitted that key from `page.rows`.
    const lastScannedKey = page.leftOutUpTo ?? page.rows.at(-1)?.key;
    if (page.isComplete || lastScannedKey === undefined) return { rows, nextEdge: undefined };
    scanned += scanRowsMax;
    const edge = edgeSkippingIdempotency(lastScannedKey, isReverse);
    if (scanned >= SCANNED_ROWS_MAX) return { rows, nextEdge: edge };
    remainingSpan = remainingSpanFrom(remainingSpan, edge, isReverse);
    await yieldToOthers(clock);
  }
}

/**
 * The position at which a listing continues after this key. Transactions store their idempotency records as hidden keys
 * in one contiguous range. There can be millions, so from one such key the listing jumps past all of them.
 */
export function edgeSkippingIdempotency(key: RecordKey, isReverse: boolean): RecordKey {
  return isIdempotencyRecordKey(key) ? keyPastIdempotencyRecords(key, isReverse) : edgeAfterKey(key, isReverse);
}

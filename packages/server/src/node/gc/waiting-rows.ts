import type { StoreName } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, join } from '@meridian/core/record/causality/version-vector';
import { unwrapOverwrite } from '@meridian/core/record/legacy/sibling-kinds';
import { decodeRowAsRecord, hiddenFromReadsAtMs } from '@meridian/core/replication/stored-record';
import type { GcHealth } from '../service/status.ts';
import type { WaitingRow } from './dead-rows.ts';

type WaitingForStore = GcHealth['waitingFor'][number];

/** A row has no timestamp if its key never had a value, as after a failed transaction. It then counts as having just started to wait. */
const UNKNOWN_TIME = Number.POSITIVE_INFINITY;

/**
 * Counts, for the garbage collector's metrics, the deleted and expired rows that cannot be removed yet: in total, and
 * per store that blocks their removal. Several stores can block the same row.
 */
export class WaitingRowCounts {
  keys = 0;
  bytes = 0;
  /** The highest of the rows' `unclaimedWrites`. */
  unclaimedWrites = EMPTY_VECTOR;
  readonly #byStore = new Map<StoreName, WaitingForStore>();

  add(rows: readonly WaitingRow[]): void {
    for (const { key, record, blockingStores, unclaimedWrites } of rows) {
      if (unclaimedWrites?.size) this.unclaimedWrites = join(this.unclaimedWrites, unclaimedWrites);
      const bytes = 2 * key.length + record.length;
      this.keys += 1;
      this.bytes += bytes;
      for (const store of blockingStores) {
        // Rows arrive in the order in which they were deleted or expired, so the first row for a store has waited longest.
        const firstMs = this.#byStore.get(store)?.sinceMs ?? UNKNOWN_TIME;
        const sinceMs = firstMs === UNKNOWN_TIME ? deletedOrExpiredAtMs(record) || UNKNOWN_TIME : firstMs;
        this.#addToStoreTotal({ store, keys: 1, bytes, sinceMs });
      }
    }
  }

  addCounts(other: WaitingRowCounts): void {
    this.keys += other.keys;
    this.bytes += other.bytes;
    this.unclaimedWrites = join(this.unclaimedWrites, other.unclaimedWrites);
    for (const waiting of other.#byStore.values()) this.#addToStoreTotal(waiting);
  }

  #addToStoreTotal({ store, keys, bytes, sinceMs }: WaitingForStore): void {
    const sum = this.#byStore.get(store) ?? { keys: 0, bytes: 0, sinceMs };
    const firstMs = Math.min(sum.sinceMs, sinceMs);
    this.#byStore.set(store, { store, keys: sum.keys + keys, bytes: sum.bytes + bytes, sinceMs: firstMs });
  }

  byStore(nowMs: number): readonly WaitingForStore[] {
    return [...this.#byStore.values()].map((sum) => (sum.sinceMs === UNKNOWN_TIME ? { ...sum, sinceMs: nowMs } : sum));
  }
}

/** When the record's last value expired, or when it was last deleted, whichever is later. 0 if neither happened. */
function deletedOrExpiredAtMs(record: Uint8Array): number {
  const deletes =
    decodeRowAsRecord(record)
      ?.siblings.map(unwrapOverwrite)
      .filter(({ body }) => body === null) ?? [];
  return Math.max(hiddenFromReadsAtMs(record) ?? 0, ...deletes.map(({ timeMs }) => timeMs));
}

import { type NamespaceId, namespaceIdOf, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { expiryTimesOf } from '@meridian/core/record/view/key-parts';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { EXPIRED, type RowOffset } from '@meridian/core/replication/watch/offset';
import type { StoredRow } from '../../ports/store.ts';

/**
 * The times of a record's partial expiries, at which one part expires while the rest remains. For example, one of two
 * siblings expires at noon, or a value expires before the entries in its ledger.
 */
export function partialExpiryTimes(record: VersionedRecord, bytes: Uint8Array): readonly number[] {
  // A single value without CRDT entries (`changes`) can only expire as a whole.
  if (record.siblings.length + record.ledger.length < 2 && !record.changes) return [];
  const wholeRowExpiryMs = collectableFromMs(bytes) ?? Number.POSITIVE_INFINITY;
  return [...new Set(expiryTimesOf(record))].filter((expiryMs) => expiryMs < wholeRowExpiryMs);
}

/**
 * Remembers the partial expiries of the rows that this process has served to watchers. A watcher needs an event for
 * each of them, but the store's index has only the time at which an entire row expires. Memory is limited, so a watcher
 * that would miss an evicted expiry is *reset*: it receives the full state again.
 */
export class PartialExpiries {
  readonly #keysMax: number;
  /** Per key, the sequence of the row that was served, and the times of that row's partial expiries (`endsMs`). */
  readonly #byKey = new Map<RecordKey, { readonly sequence: Sequence; readonly endsMs: readonly number[] }>();
  /** The times at which watchers must be reset, because expiries that they have not yet received were evicted. */
  readonly #resetsAtMs = new Map<NamespaceId, readonly number[]>();

  constructor(keysMax: number) {
    this.#keysMax = keysMax;
  }

  onServed({ key, sequence, record: bytes }: StoredRow, nowMs: number): void {
    if (isRegisterBytes(bytes)) return;
    // Pages are read concurrently, so an older version of the row can arrive last.
    if ((this.#byKey.get(key)?.sequence ?? 0) > sequence) return;
    this.#byKey.delete(key);
    const endsMs = partialExpiryTimes(decodeRecord(bytes), bytes);
    if (endsMs.length > 0) this.#byKey.set(key, { sequence, endsMs });
    if (this.#byKey.size > this.#keysMax) this.#evictHalf(nowMs);
  }

  /**
   * The partial expiries from `fromMs` to `toMs`, inclusive, as entries for the `list` of expired rows that watchers
   * read. A row may have been rewritten since it was served, so the caller must compare its `sequence`.
   */
  *between(fromMs: number, toMs: number): Generator<RowOffset> {
    for (const [key, { sequence, endsMs }] of this.#byKey)
      for (const timeMs of endsMs)
        if (timeMs >= fromMs && timeMs <= toMs) yield { list: EXPIRED, key, sequence, timeMs };
  }

  /** Whether a watcher that advances from `fromMs` to `toMs` could miss an expiry. */
  hasEvictedBetween(namespace: NamespaceId, fromMs: number, toMs: number): boolean {
    return this.#resetsAtMs.get(namespace)?.some((atMs) => atMs >= fromMs && atMs < toMs) ?? false;
  }

  /** Evicts half of the keys, keeping those whose next expiry is soonest. */
  #evictHalf(nowMs: number): void {
    const byNextExpiry = [...this.#byKey]
      .map(([key, { endsMs }]) => {
        const nextMs = Math.min(Number.MAX_SAFE_INTEGER, ...endsMs.filter((expiryMs) => expiryMs > nowMs));
        return { key, endsMs, nextMs };
      })
      .sort((one, other) => one.nextMs - other.nextMs);
    for (const { key, endsMs } of byNextExpiry.slice(this.#keysMax / 2)) {
      this.#byKey.delete(key);
      for (const expiryMs of endsMs) this.#scheduleReset(namespaceIdOf(key), expiryMs, nowMs);
    }
  }

  /**
   * Records that watchers must be reset when they pass `expiryMs`, the time of an evicted expiry. Two times per
   * namespace suffice: the latest past one and the earliest future one. Say expiries at 9, 10, 13 and 14 o'clock were
   * evicted, and it is noon. A watcher that has yet to pass 9 must also pass 10. The reset at 13 serves all rows again,
   * so the expiry at 14 is remembered anew.
   */
  #scheduleReset(namespace: NamespaceId, expiryMs: number, nowMs: number): void {
    const times = [...(this.#resetsAtMs.get(namespace) ?? []), expiryMs];
    const lastMs = Math.max(...times.filter((atMs) => atMs <= nowMs));
    const nextMs = Math.min(...times.filter((atMs) => atMs > nowMs));
    this.#resetsAtMs.set(namespace, [lastMs, nextMs]);
  }
}

import type { RecordKey, Sequence } from '@meridian/core/ids';
import { KeyParts } from '@meridian/core/shown/key-parts';
import { EXPIRED, type RowPlace } from '@meridian/core/watch/place';
import { decodeRecord } from '@meridian/core/wire/record-codec';
import { isRegisterBytes } from '@meridian/core/wire/register-codec';
import { deadFromMs } from '@meridian/core/wire/stored-record';
import type { StoredRow } from '../../ports/store.ts';

const KEYS_MAX = 10_000;

/**
 * Remembers when a part of a record expires while the rest stays: one of several concurrent values, or a value beside a ledger. The store's
 * index has only the time at which all of a row is dead. This class knows only the rows that this process has given to watchers.
 */
export class PartialExpiries {
  readonly #byKey = new Map<RecordKey, { readonly sequence: Sequence; readonly endsMs: readonly number[] }>();

  onServed({ key, sequence, record: bytes }: StoredRow): void {
    if (isRegisterBytes(bytes)) return;
    this.#byKey.delete(key);
    const record = decodeRecord(bytes);
    if (record.siblings.length + record.ledger.length < 2 && !record.changes) return;
    const deadMs = deadFromMs(bytes) ?? Number.POSITIVE_INFINITY;
    const endsMs = [...new Set(new KeyParts(record).ends)].filter((endMs) => endMs < deadMs);
    if (endsMs.length === 0) return;
    if (this.#byKey.size === KEYS_MAX) this.#byKey.delete(this.#byKey.keys().next().value as RecordKey);
    this.#byKey.set(key, { sequence, endsMs });
  }

  /** The expiries from one time to another, both included. Their rows may have changed since. */
  *between(fromMs: number, toMs: number): Generator<RowPlace> {
    for (const [key, { sequence, endsMs }] of this.#byKey)
      for (const timeMs of endsMs)
        if (timeMs >= fromMs && timeMs <= toMs) yield { list: EXPIRED, key, sequence, timeMs };
  }
}

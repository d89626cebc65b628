import type { RecordKey } from '@meridian/core/base/ids';
import { KeyMap } from '@meridian/core/base/key-map';
import type { StoredRow } from '../../../ports/store.ts';

/** A failed write leaves its entry behind, so all entries are dropped when their size would exceed this limit. */
const BYTES_MAX = 32 * 1024 * 1024;

/** The most recently committed record of a key, and the number of uncommitted writes to that key. */
interface Committed {
  readonly record: Uint8Array;
  writes: number;
}

/**
 * Tracks which large record a write has replaced, until replication has sent the new record as a delta
 * against it. This is only a hint: with a missing or wrong base, the whole record is sent.
 */
export class ReplacedRows {
  readonly #recordBytesMin: number;
  /**
   * The keys with a write in flight. This is not a plain `Map`, in which the records of deleted entries would stay in
   * memory until the next major garbage collection.
   */
  #committed = new KeyMap<Committed>();
  #bytes = 0;
  /** Maps a committed record to the record that it replaced, which is the base of its delta. */
  readonly #bases = new WeakMap<Uint8Array, Uint8Array>();

  /** Records shorter than `recordBytesMin` are not tracked. */
  constructor(recordBytesMin: number) {
    this.#recordBytesMin = recordBytesMin;
  }

  /** Called when a write is decided. `before` is the record that it replaces, which may itself be uncommitted. */
  onWrite(key: RecordKey, before: Uint8Array | undefined): void {
    if (!before || before.length < this.#recordBytesMin) return;
    const tracked = this.#committed.get(key);
    if (tracked) tracked.writes += 1;
    else this.#track(key, before, 1);
  }

  onCommit(rows: readonly StoredRow[]): void {
    if (this.#committed.size === 0) return;
    for (const { key, record } of rows) {
      const tracked = this.#committed.get(key);
      if (!tracked) continue;
      this.#bases.set(record, tracked.record);
      // Otherwise each version of a hot key would keep the previous version in memory.
      this.#bases.delete(tracked.record);
      this.#committed.delete(key);
      this.#bytes -= tracked.record.length;
      if (tracked.writes > 1) this.#track(key, record, tracked.writes - 1);
    }
  }

  /** The record that `record` replaced. The lookup is by identity, so it works only for the exact array from a commit. */
  baseOf(record: Uint8Array): Uint8Array | undefined {
    return this.#bases.get(record);
  }

  #track(key: RecordKey, record: Uint8Array, writes: number): void {
    if (this.#bytes + record.length > BYTES_MAX) {
      this.#committed = new KeyMap();
      this.#bytes = 0;
    }
    this.#committed.set(key, { record, writes });
    this.#bytes += record.length;
  }
}

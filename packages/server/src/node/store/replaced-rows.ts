import type { RecordKey } from '@meridian/core/base/ids';
import type { StoredRow } from '../../ports/store.ts';

const BYTES_MAX = 32 * 1024 * 1024;

/**
 * Remembers which large record a write has replaced, until replication has sent the new one as a delta on it. It is only a hint: with a
 * missing or wrong base, the whole record is sent.
 */
export class ReplacedRows {
  readonly #fromBytes: number;
  /** For keys with a write under way: the record that was committed last, and how many writes have not been committed. */
  readonly #committed = new Map<RecordKey, { record: Uint8Array; writes: number }>();
  #bytes = 0;
  readonly #bases = new WeakMap<Uint8Array, Uint8Array>();

  constructor(fromBytes: number) {
    this.#fromBytes = fromBytes;
  }

  /** Called when a write is decided. `before` may be the result of an earlier write that is not committed yet. */
  onWrite(key: RecordKey, before: Uint8Array | undefined): void {
    if (!before || before.length < this.#fromBytes) return;
    const known = this.#committed.get(key);
    if (known) known.writes += 1;
    else this.#keep(key, before, 1);
  }

  onCommit(rows: readonly StoredRow[]): void {
    if (this.#committed.size === 0) return;
    for (const { key, record } of rows) {
      const known = this.#committed.get(key);
      if (!known) continue;
      this.#bases.set(record, known.record);
      // Otherwise each version of a busy key would keep the one before it in memory.
      this.#bases.delete(known.record);
      this.#forget(key);
      if (known.writes > 1) this.#keep(key, record, known.writes - 1);
    }
  }

  /** The record that this one has replaced. Only the very array of a commit has one. */
  baseOf(record: Uint8Array): Uint8Array | undefined {
    return this.#bases.get(record);
  }

  #keep(key: RecordKey, record: Uint8Array, writes: number): void {
    this.#committed.set(key, { record, writes });
    this.#bytes += record.length;
    for (const oldest of this.#committed.keys()) {
      if (this.#bytes <= BYTES_MAX) break;
      this.#forget(oldest);
    }
  }

  #forget(key: RecordKey): void {
    this.#bytes -= this.#committed.get(key)?.record.length ?? 0;
    this.#committed.delete(key);
  }
}

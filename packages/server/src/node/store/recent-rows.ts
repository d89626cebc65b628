import type { RecordKey } from '@meridian/core/base/ids';
import { AgedMap } from '../runtime/aged-map.ts';

const BYTES_MAX = 32 * 1024 * 1024;

/** The large rows that a node has last seen of a shared store. They may be outdated, so they serve only as the bases of deltas. */
export class RecentRows {
  readonly #fromBytes: number;
  readonly #rows = new AgedMap<RecordKey, Uint8Array>();
  #bytes = 0;

  constructor(fromBytes: number) {
    this.#fromBytes = fromBytes;
  }

  get(key: RecordKey): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  note(key: RecordKey, row: Uint8Array): void {
    this.#forget(key);
    if (row.length < this.#fromBytes) return;
    // A view would keep all of the database's answer in memory.
    this.#rows.put(key, row.buffer.byteLength > 2 * row.length ? new Uint8Array(row) : row);
    this.#bytes += row.length;
    while (this.#bytes > BYTES_MAX) this.#forget(this.#rows.oldest as RecordKey);
  }

  #forget(key: RecordKey): void {
    this.#bytes -= this.#rows.take(key)?.length ?? 0;
  }
}

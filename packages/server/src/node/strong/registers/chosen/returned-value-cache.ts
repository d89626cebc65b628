import type { RecordKey } from '@meridian/core/base/ids';
import { decodeRegisterValue, encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { Proposal } from '@meridian/core/consensus/paxos/register';

/**
 * `ReturnedValueCache` keeps two maps, a newer and an older one. When the newer one reaches either of these limits, it
 * replaces the older one.
 */
const ENTRIES_MAX = 8_192;
const BYTES_MAX = 8 * 1024 * 1024;

/**
 * Keeps reads of a register monotonic. Caches each value that this node returned to a reader before the row on disk marked it as chosen.
 * A new proposal can overwrite such a value in the row, which then marks only an older value as chosen. This happens in two cases:
 * - The node learned that the value was chosen while the new proposal was already being written.
 * - Another node that shares the store wrote the new proposal, and had not learned that the value was chosen.
 * The cache consists of two maps. When the newer one is full, the older one is dropped.
 */
export class ReturnedValueCache {
  #newer = new Map<RecordKey, Proposal>();
  #older = new Map<RecordKey, Proposal>();
  #bytes = 0;

  put(key: RecordKey, { ballot, value }: Proposal): void {
    const lastReturned = this.#lastReturnedFor(key);
    if (lastReturned && compareBallots(lastReturned.ballot, ballot) >= 0) return;
    // Copy the value. It may be a view into a large buffer of database results, which the cache would otherwise keep alive.
    const bytes = encodeRegisterValue(value).slice();
    this.#newer.set(key, { ballot, value: decodeRegisterValue(bytes) });
    this.#bytes += bytes.length;
    if (this.#newer.size < ENTRIES_MAX && this.#bytes < BYTES_MAX) return;
    this.#older = this.#newer;
    this.#newer = new Map();
    this.#bytes = 0;
  }

  /**
   * Returns whichever has the higher ballot: the proposal that the row marks as chosen (`committed`), or the last one returned to a
   * reader.
   */
  latest(key: RecordKey, committed: Proposal | undefined): Proposal | undefined {
    const lastReturned = this.#lastReturnedFor(key);
    return !lastReturned || (committed && compareBallots(committed.ballot, lastReturned.ballot) >= 0)
      ? committed
      : lastReturned;
  }

  has(key: RecordKey): boolean {
    return this.#lastReturnedFor(key) !== undefined;
  }

  #lastReturnedFor(key: RecordKey): Proposal | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }
}

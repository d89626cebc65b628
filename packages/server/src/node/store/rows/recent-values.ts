import type { RecordKey } from '@meridian/core/base/ids';
import {
  decodeBallots,
  decodeRegister,
  isRegisterBytes,
  toEncodedValue,
} from '@meridian/core/consensus/codec/register-codec';
import { type Ballot, compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { Proposal } from '@meridian/core/consensus/paxos/register';
import type { StoredRow } from '../../../ports/store.ts';
import { AgedMap } from '../../runtime/aged-map.ts';
import { LARGE_BYTES } from '../../runtime/limits.ts';
import type { RowToMerge } from './merge-rows.ts';

/** The size limit of `RecentValues.#values` and, separately, of `RecentValues.#rows`. */
const BYTES_MAX = 32 * 1024 * 1024;
const ROWS_MAX = 16;

/** The ballot and the encoded value of a Paxos proposal. */
export interface ValueBytes {
  readonly ballot: Ballot;
  readonly bytes: Uint8Array;
}

/**
 * Caches register values in memory, so that other nodes can send a delta against such a value instead of a full value.
 * The cache serves nothing else. It may be stale, because a delta has a hash that verifies its base. It holds:
 * - A large value that was transferred over a link, until the store has it. The store may reject it at
 * first, because it has promised a higher ballot, or has garbage-collected registers with higher ballots.
 * - On a shared store, the most recently read or written values, because reading one would cost a database request.
 * - A few large rows, which unlike the values above can include several versions of one key (`#rows`).
 */
export class RecentValues {
  /** The value of a row in this store is cached if the row has at least this size. Infinite for an unshared store. */
  readonly #storedValueBytesMin: number;
  readonly #values = new AgedMap<RecordKey, ValueBytes>();
  #bytes = 0;
  /**
   * The most recently stored large rows, oldest first. They are kept because a replication stream may deliver a delta
   * against a value of a hot key that this store has already replaced.
   */
  readonly #rows: Pick<StoredRow, 'key' | 'record'>[] = [];

  constructor(storedValueBytesMin: number) {
    this.#storedValueBytesMin = storedValueBytesMin;
  }

  get(key: RecordKey): ValueBytes | undefined {
    return this.#values.get(key);
  }

  earlierRows(key: RecordKey): readonly Uint8Array[] {
    return this.#rows.filter((row) => row.key === key).map(({ record }) => record);
  }

  #cacheRow(key: RecordKey, record: Uint8Array): void {
    const rows = this.#rows;
    if (!rows.some((row) => row.record === record)) rows.push({ key, record });
    while (rows.length > ROWS_MAX || rows.reduce((sum, row) => sum + row.record.length, 0) > BYTES_MAX) rows.shift();
  }

  /** Called with a proposal that was transferred over a link, and that the store may not have. */
  onReceived(key: RecordKey, proposal: Proposal | undefined): void {
    const value = valueBytesOf(proposal);
    if (value && value.bytes.length >= LARGE_BYTES) this.#cacheValue(key, value);
  }

  onReceivedRows(rows: readonly RowToMerge[]): void {
    for (const { key, bytes } of rows)
      if (bytes.length >= LARGE_BYTES && isRegisterBytes(bytes)) this.onReceived(key, decodeRegister(bytes).accepted);
  }

  /** Called with a register that was read from the store, or committed to it. */
  onStored({ key, record }: Pick<StoredRow, 'key' | 'record'>): void {
    if (record.length >= LARGE_BYTES) this.#cacheRow(key, record);
    const cachedValue = this.#values.get(key);
    if (!cachedValue && record.length < this.#storedValueBytesMin) return;
    const { accepted } = decodeBallots(record);
    if (!accepted || (cachedValue && compareBallots(accepted, cachedValue.ballot) < 0)) return;
    this.#evictValue(key);
    const value = record.length >= this.#storedValueBytesMin && valueBytesOf(decodeRegister(record).accepted);
    if (value) this.#cacheValue(key, value);
  }

  #cacheValue(key: RecordKey, { ballot, bytes }: ValueBytes): void {
    const cachedValue = this.#values.get(key);
    if (cachedValue && compareBallots(ballot, cachedValue.ballot) < 0) return;
    this.#evictValue(key);
    // Copy a small view of a large buffer, because the view would keep its whole message in memory.
    this.#values.put(key, {
      ballot,
      bytes: bytes.buffer.byteLength > 2 * bytes.length ? new Uint8Array(bytes) : bytes,
    });
    this.#bytes += bytes.length;
    while (this.#bytes > BYTES_MAX) this.#evictValue(this.#values.oldestKey as RecordKey);
  }

  #evictValue(key: RecordKey): void {
    this.#bytes -= this.#values.take(key)?.bytes.length ?? 0;
  }
}

export function valueBytesOf(proposal: Proposal | undefined): ValueBytes | undefined {
  return proposal?.value ? { ballot: proposal.ballot, bytes: toEncodedValue(proposal.value).bytes } : undefined;
}

const NO_BYTES = new Uint8Array(0);

/** Like `valueBytesOf`, but returns only the bytes. They are empty if the proposal has no value. */
export function encodedProposalValue({ value }: Pick<Proposal, 'value'>): Uint8Array {
  return value ? toEncodedValue(value).bytes : NO_BYTES;
}

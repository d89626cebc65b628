import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { compareDeadRowPositions, type DeadRowEntry, type DeadRowPosition } from '../../../ports/dead-place.ts';
import type { CommitChanges, KeylessRow, StoreState } from '../../commit-batch.ts';
import { firstIndexWhere } from './first-index-where.ts';
import { NO_ROW, RowArena } from './row-arena.ts';
import { SortedKeys } from './sorted-keys.ts';

/** How many new rows one search for dead (deleted or expired) rows examines. That takes about 1 ms of event loop time. */
const EXAMINED_ROWS_MAX = 8_192;

/** A row in the memtable: it is durable in the write-ahead log, and reaches LevelDB when the memtable is flushed. */
export interface MemtableRow {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  /** `undefined` if the key was *removed* from the store. A key that is only *deleted* has a record, its tombstone. */
  readonly record: Uint8Array | undefined;
  /**
   * The sequence of the *old row*, which this row replaces in LevelDB, or `NO_SEQUENCE` (0) if there is none. The flush
   * needs it to delete the old row's index entries. The old row may still be in an earlier memtable, which is flushed
   * first.
   */
  readonly replacedSequence: Sequence;
  /**
   * The time from which the old row is dead (deleted or expired), as `collectableFromMs` reads it from a record.
   * `undefined` if there is no old row, or it never expires.
   */
  readonly replacedRowDeadFromMs: number | undefined;
}

/**
 * The memtable: the rows of one file of the write-ahead log, held in memory until they are flushed to LevelDB. It can
 * be read by key, in key order, and in sequence order.
 *
 * Invariants: it shows only the latest change of each key, and only commits that are durable. Rows arrive in ascending order of their
 * sequences, which the binary search in `rowsAfter` relies on.
 */
export class Memtable {
  readonly #arena = new RowArena();
  readonly #sortedKeys = new SortedKeys();
  /**
   * These four arrays are indexed by key number: keys are numbered in order of first appearance. `#latestAddresses`
   * holds the address of the key's latest row in `#arena`, which stores the rows' bytes. (A `row` of type `number`
   * below is such an address.) The last two arrays hold `replacedSequence` and `replacedRowDeadFromMs`.
   */
  readonly #keys: RecordKey[] = [];
  readonly #latestAddresses: number[] = [];
  readonly #replacedSequences: Sequence[] = [];
  readonly #replacesDeadFromMs: (number | undefined)[] = [];
  /** The addresses of the rows in order of arrival, including rows that have since been replaced, but excluding removals. */
  readonly #addressesInOrder: number[] = [];
  /**
   * The memtable's tombstones and expiring rows, ordered by deletion or expiry time. The list is built lazily, and covers
   * only the first `#rowsExaminedForDead` rows of `#addressesInOrder`. A listed row may have been replaced since.
   */
  readonly #deadEntries: DeadRowEntry[] = [];
  #rowsExaminedForDead = 0;
  /** The state of the store before the first commit in this memtable. */
  readonly stateBefore: StoreState;
  #stateAfter: StoreState;
  #recordBytes = 0;
  #keysAdded = 0;

  constructor(before: StoreState) {
    this.stateBefore = before;
    this.#stateAfter = before;
  }

  /** The state of the store after the last commit in this memtable. */
  get stateAfter(): StoreState {
    return this.#stateAfter;
  }

  get isEmpty(): boolean {
    return this.#stateAfter === this.stateBefore && this.#keys.length === 0;
  }

  /** How many keys a flush has to write to LevelDB, including removed keys. */
  get keyCount(): number {
    return this.#keys.length;
  }

  get recordBytes(): number {
    return this.#recordBytes;
  }

  /** The net number of keys that these rows add to the store. */
  get keysAdded(): number {
    return this.#keysAdded;
  }

  /** Returns `null` if the key was removed, and `undefined` if this memtable has no entry for the key. */
  get(key: RecordKey): KeylessRow | null | undefined {
    const row = this.#arena.find(key);
    if (row === NO_ROW) return undefined;
    const record = this.#arena.record(row);
    return record ? { sequence: this.#arena.sequence(row), record } : null;
  }

  /** Whether the key was among the first `keyCount` keys added to this memtable. */
  isAmongFirstKeys(key: RecordKey, keyCount: number): boolean {
    const row = this.#arena.find(key);
    return row !== NO_ROW && this.#arena.keyNumber(row) < keyCount;
  }

  addCommit({ rows, removed, after }: Pick<CommitChanges, 'rows' | 'removed' | 'after'>): void {
    for (const row of rows) this.#addressesInOrder.push(this.#put(row.key, row, row.replaced));
    for (const { key, replaced } of removed) this.#put(key, undefined, replaced);
    this.#stateAfter = after;
  }

  /**
   * Stores a put, or a removal if `newRow` is undefined. `replaced` is the key's previous row, if any. Updates the
   * counts, and returns the address of the key's new row.
   */
  #put(key: RecordKey, newRow: KeylessRow | undefined, replaced: KeylessRow | undefined): number {
    const row = this.#arena.add(key, (newRow ?? replaced)?.sequence ?? NO_SEQUENCE, newRow?.record);
    const number = this.#arena.keyNumber(row);
    const isNew = number === this.#keys.length;
    const bytesBefore = isNew ? undefined : this.#arena.recordLength(this.#latestAddresses[number] as number);
    const existed = (isNew ? replaced : bytesBefore) !== undefined;
    this.#keysAdded += (newRow ? 1 : 0) - (existed ? 1 : 0);
    this.#recordBytes += (newRow?.record.length ?? 0) - (bytesBefore ?? 0);
    this.#latestAddresses[number] = row;
    if (!isNew) return row;
    this.#keys.push(key);
    this.#sortedKeys.add(key);
    this.#replacedSequences.push(replaced?.sequence ?? NO_SEQUENCE);
    this.#replacesDeadFromMs.push(replaced && collectableFromMs(replaced.record));
    return row;
  }

  #rowAt(row: number): MemtableRow {
    const number = this.#arena.keyNumber(row);
    return {
      key: this.#keys[number] as RecordKey,
      sequence: this.#arena.sequence(row),
      record: this.#arena.record(row),
      replacedSequence: this.#replacedSequences[number] as Sequence,
      replacedRowDeadFromMs: this.#replacesDeadFromMs[number],
    };
  }

  /** The row at this index of `#addressesInOrder`, unless it has since been replaced or removed. */
  #currentRowAt(position: number): MemtableRow | undefined {
    const row = this.#addressesInOrder[position] as number;
    return this.#latestAddresses[this.#arena.keyNumber(row)] === row ? this.#rowAt(row) : undefined;
  }

  /** Yields the latest row of each key, including removals. Do not add commits during the iteration. */
  *all(): Generator<MemtableRow> {
    for (const row of this.#latestAddresses) yield this.#rowAt(row);
  }

  /** Yields the rows with `from <= key < to`, in byte order of their keys or in reverse. Do not add commits during the iteration. */
  *between(from: RecordKey, to: RecordKey, isReverse = false): Generator<MemtableRow> {
    for (const key of this.#sortedKeys.between(from, to, isReverse)) yield this.#rowAt(this.#arena.find(key));
  }

  /** Yields the latest row of each key whose sequence is above `after`, in sequence order. */
  *rowsAfter(after: Sequence): Generator<MemtableRow> {
    for (
      let position = firstIndexWhere(
        this.#addressesInOrder.length,
        (at) => this.#arena.sequence(this.#addressesInOrder[at] as number) > after,
      );
      position < this.#addressesInOrder.length;
      position++
    ) {
      const row = this.#currentRowAt(position);
      if (row) yield row;
    }
  }

  /**
   * Yields the rows that are deleted or expired at `atMs`, ordered by deletion or expiry time. Some may have been replaced since.
   * Such rows are found lazily, so that commits do not pay for the search. Call `indexMoreDeadRows` first, until it
   * returns `false`.
   */
  *deadEntries(atMs: number, after: DeadRowPosition | undefined): Generator<DeadRowEntry> {
    const dead = this.#deadEntries;
    let position = after
      ? firstIndexWhere(dead.length, (at) => compareDeadRowPositions(dead[at] as DeadRowEntry, after) > 0)
      : 0;
    for (let entry = dead[position]; entry && entry.deadFromMs <= atMs; entry = dead[++position]) yield entry;
  }

  /**
   * Examines the next rows of `#addressesInOrder`, and adds those that are deleted or will expire to `#deadEntries`.
   * Returns whether rows are left.
   */
  indexMoreDeadRows(): boolean {
    const deadCountBefore = this.#deadEntries.length;
    const end = Math.min(this.#addressesInOrder.length, this.#rowsExaminedForDead + EXAMINED_ROWS_MAX);
    for (; this.#rowsExaminedForDead < end; this.#rowsExaminedForDead++) {
      const row = this.#currentRowAt(this.#rowsExaminedForDead);
      const fromMs = row?.record && collectableFromMs(row.record);
      if (row && fromMs !== undefined)
        this.#deadEntries.push({ deadFromMs: fromMs, sequence: row.sequence, key: row.key });
    }
    if (this.#deadEntries.length > deadCountBefore) this.#deadEntries.sort(compareDeadRowPositions);
    return end < this.#addressesInOrder.length;
  }
}

import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/ids';
import { deadFromMs } from '@meridian/core/wire/stored-record';
import { compareDeadOrder, type DeadEntry, type DeadOrder } from '../../ports/dead-place.ts';
import type { CommitChanges, Row, StoreState } from '../commit-batch.ts';
import { KeyFilter } from '../key-hash.ts';
import { SortedKeys } from './sorted-keys.ts';

/** How many new rows one search for dead (deleted or expired) rows examines. That takes about 1 ms of the event loop. */
const LOOKED_AT_MAX = 8_192;

/** A row in the memtable: it is durable in the write-ahead log, and reaches LevelDB when its segment is flushed. */
export interface PendingRow {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  /** `undefined` where the key was removed. */
  readonly record: Uint8Array | undefined;
  /**
   * The sequence of the row that this one replaces in LevelDB, or 0 if there is none. The flush needs it to delete the old row's index
   * entries. The old row may still be in an earlier memtable, which is flushed first.
   */
  readonly replaces: Sequence;
  /** The time from which the key's previous row is dead (deleted or expired). `undefined` if there is no such row, or it never expires. */
  readonly replacesDeadFromMs: number | undefined;
}

/** A row with its position in the order of arrival. A removal has no position. */
interface PlacedRow extends PendingRow {
  readonly place: number | undefined;
  /** How many changes the memtable had received before the first change of this key. */
  readonly since: number;
}

/**
 * The memtable: the rows of one log segment, held in memory until they are flushed to LevelDB. It can be read by key, in key order, and in
 * sequence order.
 *
 * Invariants: it holds only the latest change of each key, and only commits that are durable. Rows arrive in ascending order of their
 * sequences, which the binary search in `rowsAfter` relies on.
 */
export class PendingRows {
  readonly #byKey = new Map<RecordKey, PlacedRow>();
  readonly #keys = new SortedKeys();
  readonly #filter = new KeyFilter();
  /** The rows in order of arrival. A row that was replaced or removed since is set to `undefined`, so that its bytes can be freed. */
  readonly #inOrder: (PlacedRow | undefined)[] = [];
  /** The sequence of each row in `#inOrder`, at the same index. It is kept for replaced rows too. */
  readonly #sequences: Sequence[] = [];
  /**
   * The memtable's tombstones and expiring rows, in the order in which they die. The list is built lazily, and covers only the first
   * `#deadLookedAt` rows of `#inOrder`. A listed row may have been replaced since.
   */
  readonly #dead: DeadEntry[] = [];
  #deadLookedAt = 0;
  /** The state of the store before the first commit in this memtable. */
  readonly before: StoreState;
  #after: StoreState;
  #recordBytes = 0;
  #added = 0;
  #taken = 0;

  constructor(before: StoreState) {
    this.before = before;
    this.#after = before;
  }

  /** The state of the store after the last commit in this memtable. */
  get after(): StoreState {
    return this.#after;
  }

  get isEmpty(): boolean {
    return this.#after === this.before && this.#byKey.size === 0;
  }

  /** How many keys a flush has to write to LevelDB, including removed keys. */
  get count(): number {
    return this.#byKey.size;
  }

  get recordBytes(): number {
    return this.#recordBytes;
  }

  /** How many more keys the store has with these rows than before them. */
  get keysAdded(): number {
    return this.#added;
  }

  get(key: RecordKey): PendingRow | undefined {
    return this.#filter.mayHold(key) ? this.#byKey.get(key) : undefined;
  }

  /**
   * How many puts and removals the memtable has received. A reader saves this number, and later passes it to `had` to see the memtable's
   * keys as of that moment.
   */
  get taken(): number {
    return this.#taken;
  }

  /** Whether the memtable already held this key at the moment when it had received `taken` changes. */
  had(key: RecordKey, taken: number): boolean {
    const row = this.#filter.mayHold(key) ? this.#byKey.get(key) : undefined;
    return row !== undefined && row.since < taken;
  }

  take({ rows, removed, after }: Pick<CommitChanges, 'rows' | 'removed' | 'after'>): void {
    for (const row of rows) {
      this.#sequences.push(row.sequence);
      this.#inOrder.push(this.#put(row.key, row, row.replaced, this.#inOrder.length));
    }
    for (const { key, replaced } of removed) this.#put(key, undefined, replaced, undefined);
    this.#after = after;
  }

  /** Stores a put or a removal, updates the counts, and returns the key's new row. */
  #put(key: RecordKey, now: Row | undefined, replaced: Row | undefined, place: number | undefined): PlacedRow {
    const before = this.#byKey.get(key);
    const record = now?.record;
    const existed = before ? before.record !== undefined : replaced !== undefined;
    this.#added += (record ? 1 : 0) - (existed ? 1 : 0);
    this.#recordBytes += (record?.length ?? 0) - (before?.record?.length ?? 0);
    const row: PlacedRow = {
      key,
      sequence: (now ?? replaced)?.sequence ?? NO_SEQUENCE,
      record,
      replaces: before ? before.replaces : (replaced?.sequence ?? NO_SEQUENCE),
      replacesDeadFromMs: before ? before.replacesDeadFromMs : replaced && deadFromMs(replaced.record),
      place,
      since: before ? before.since : this.#taken,
    };
    this.#taken += 1;
    this.#byKey.set(key, row);
    if (before) {
      if (before.place !== undefined) this.#inOrder[before.place] = undefined;
      return row;
    }
    this.#keys.add(key);
    this.#filter.add(key);
    return row;
  }

  /** Returns the latest row of each key, including removals. Do not add commits during the iteration. */
  all(): Iterable<PendingRow> {
    return this.#byKey.values();
  }

  /** Yields the rows with `from <= key < to`, in byte order of their keys or in reverse. Do not add commits during the iteration. */
  *between(from: RecordKey, to: RecordKey, isReverse = false): Generator<PendingRow> {
    for (const key of this.#keys.between(from, to, isReverse)) yield this.#byKey.get(key) as PendingRow;
  }

  /** Yields the latest row of each key whose sequence is above `after`, in sequence order. */
  *rowsAfter(after: Sequence): Generator<PendingRow> {
    for (
      let place = firstPlace(this.#sequences.length, (at) => (this.#sequences[at] as Sequence) > after);
      place < this.#inOrder.length;
      place++
    ) {
      const row = this.#inOrder[place];
      if (row) yield row;
    }
  }

  /**
   * Yields the rows that are deleted or expired at `atMs`, in the order in which they died. Some may have been replaced since.
   *
   * Such rows are searched for only now, so that commits do not pay for it. Call `searchDead` first, until it returns `false`.
   */
  *dead(atMs: number, after: DeadOrder | undefined): Generator<DeadEntry> {
    const dead = this.#dead;
    let place = after ? firstPlace(dead.length, (at) => compareDeadOrder(dead[at] as DeadEntry, after) > 0) : 0;
    for (let entry = dead[place]; entry && entry.deadFromMs <= atMs; entry = dead[++place]) yield entry;
  }

  /** Examines the next rows of `#inOrder`, and adds those that are deleted or will expire to `#dead`. Returns whether rows are left. */
  searchDead(): boolean {
    const known = this.#dead.length;
    const end = Math.min(this.#inOrder.length, this.#deadLookedAt + LOOKED_AT_MAX);
    for (; this.#deadLookedAt < end; this.#deadLookedAt++) {
      const row = this.#inOrder[this.#deadLookedAt];
      const fromMs = row?.record && deadFromMs(row.record);
      if (row && fromMs !== undefined) this.#dead.push({ deadFromMs: fromMs, sequence: row.sequence, key: row.key });
    }
    if (this.#dead.length > known) this.#dead.sort(compareDeadOrder);
    return end < this.#inOrder.length;
  }
}

/** Binary search: returns the first index below `count` for which `holds` is true, or `count` if there is none. */
function firstPlace(count: number, holds: (place: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

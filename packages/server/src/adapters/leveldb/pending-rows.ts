import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/ids';
import { deadFromMs } from '@meridian/core/wire/stored-record';
import type { CommitChanges, Row, StoreState } from '../commit-batch.ts';
import { compareDeadOrder, type DeadEntry, type DeadOrder } from '../dead-place.ts';
import { KeyFilter } from '../key-hash.ts';
import { SortedKeys } from './sorted-keys.ts';

/** How many rows a search for dead ones looks at: some 1 ms of the event loop. */
const LOOKED_AT_MAX = 8_192;

/** A row that is durable in the log. LevelDB takes it when the turn of its segment is over. */
export interface PendingRow {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  /** `undefined` where the key was removed. */
  readonly record: Uint8Array | undefined;
  /** The row that this one replaces in LevelDB, once those before have reached it; 0 for none. */
  readonly replaces: Sequence;
  /** From when on that one is dead. `undefined`: never. */
  readonly replacesDeadFromMs: number | undefined;
}

/** A row with its place among those that came; a removal has none. */
interface PlacedRow extends PendingRow {
  readonly place: number | undefined;
  /** How many changes had come before the first of this key. */
  readonly since: number;
}

/** The rows of one log segment, by key and in the order of their sequences. */
export class PendingRows {
  readonly #byKey = new Map<RecordKey, PlacedRow>();
  readonly #keys = new SortedKeys();
  readonly #filter = new KeyFilter();
  /** In the order in which they came. `undefined` in the place of one that was replaced since, so that its bytes can be freed. */
  readonly #inOrder: (PlacedRow | undefined)[] = [];
  /** Of all that came, by their places. */
  readonly #sequences: Sequence[] = [];
  /** Dead rows among the first `#deadLookedAt` of them, in the order of `deadRows`. Some were replaced since. */
  readonly #dead: DeadEntry[] = [];
  #deadLookedAt = 0;
  /** The state before the first of them. */
  readonly before: StoreState;
  #after: StoreState;
  #recordBytes = 0;
  #added = 0;
  #taken = 0;

  constructor(before: StoreState) {
    this.before = before;
    this.#after = before;
  }

  /** The state after the last of them. */
  get after(): StoreState {
    return this.#after;
  }

  get isEmpty(): boolean {
    return this.#after === this.before && this.#byKey.size === 0;
  }

  /** How many keys LevelDB has to take, with removed ones. */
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

  /** How many changes have come. */
  get taken(): number {
    return this.#taken;
  }

  /** Whether it had this key when `taken` changes had come. */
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

  /** Returns the row of the key as it is now. */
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

  /** Each key once. None is taken in while they are walked. */
  all(): Iterable<PendingRow> {
    return this.#byKey.values();
  }

  /** Those with `from <= key < to`, ordered by the bytes of their keys or in reverse, likewise. */
  *between(from: RecordKey, to: RecordKey, isReverse = false): Generator<PendingRow> {
    for (const key of this.#keys.between(from, to, isReverse)) yield this.#byKey.get(key) as PendingRow;
  }

  /** Rows above a sequence, in order, each key at its latest. */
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
   * Rows that are dead at `atMs`, in the order of `deadRows`. Some were replaced since. Looks at rows that came after the last call, so
   * commits do not pay for it. If they are many, the next calls look at the rest.
   */
  *dead(atMs: number, after: DeadOrder | undefined): Generator<DeadEntry> {
    const dead = this.#dead;
    if (this.#findDead()) dead.sort(compareDeadOrder);
    let place = after ? firstPlace(dead.length, (at) => compareDeadOrder(dead[at] as DeadEntry, after) > 0) : 0;
    for (let entry = dead[place]; entry && entry.deadFromMs <= atMs; entry = dead[++place]) yield entry;
  }

  /** Returns whether there are new ones. */
  #findDead(): boolean {
    const known = this.#dead.length;
    const end = Math.min(this.#inOrder.length, this.#deadLookedAt + LOOKED_AT_MAX);
    for (; this.#deadLookedAt < end; this.#deadLookedAt++) {
      const row = this.#inOrder[this.#deadLookedAt];
      const fromMs = row?.record && deadFromMs(row.record);
      if (row && fromMs !== undefined) this.#dead.push({ deadFromMs: fromMs, sequence: row.sequence, key: row.key });
    }
    return this.#dead.length > known;
  }
}

/** The first place below `count` from which on `holds` is true, or `count`. */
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

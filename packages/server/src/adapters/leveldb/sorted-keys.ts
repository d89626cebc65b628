import { compareKeys, keyOrder, type RecordKey } from '@meridian/core/ids';

/** So many are sorted at once: a third of a millisecond, of which a request beside it feels nothing. */
const RUN_LENGTH = 512;
const SURROGATE = /[\ud800-\udfff]/;
const byUnits = (left: string, right: string): number => (left < right ? -1 : 1);

/** A run with the part of it that is still to come. */
interface Cursor {
  readonly run: readonly RecordKey[];
  at: number;
  readonly end: number;
}

/**
 * Distinct keys in the order of their bytes, though they come in any: runs that are sorted as soon as they are full, and
 * merged by whoever walks them (Knuth, *The Art of Computer Programming*, vol. 3, 5.4.1: multiway merging). To sort them all
 * at the end would stop the event loop for as long as that takes.
 */
export class SortedKeys {
  readonly #runs: RecordKey[][] = [];
  #fresh: RecordKey[] = [];

  /** A key that was not added before. */
  add(key: RecordKey): void {
    this.#fresh.push(key);
    if (this.#fresh.length < RUN_LENGTH) return;
    // Without surrogates, the order of JavaScript is that of the bytes, and V8 compares faster by itself.
    this.#runs.push(SURROGATE.test(this.#fresh.join('')) ? this.#fresh.sort(compareKeys) : this.#fresh.sort(byUnits));
    this.#fresh = [];
  }

  /** Those with `from <= key < to`, in order or in reverse. None is added while they are walked. */
  between(from: RecordKey, to: RecordKey, isReverse = false): Generator<RecordKey> {
    const compare = keyOrder(isReverse);
    const fresh = this.#fresh.filter((key) => compareKeys(from, key) <= 0 && compareKeys(key, to) < 0);
    const cursors: Cursor[] = [{ run: fresh.sort(compare), at: 0, end: fresh.length }];
    for (const run of this.#runs) {
      const [at, end] = [placeOf(from, run, compareKeys), placeOf(to, run, compareKeys)];
      // To copy a run takes a fraction of what it takes to merge it.
      cursors.push(isReverse ? { run: run.slice(at, end).reverse(), at: 0, end: end - at } : { run, at, end });
    }
    return merged(cursors, compare);
  }
}

type Compare = typeof compareKeys;

/** How many keys of a run stand before one. That is known to be from `low` to `high`. */
function placeOf(key: RecordKey, run: readonly RecordKey[], compare: Compare, low = 0, high = run.length): number {
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compare(run[middle] as RecordKey, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Runs in a heap, the one whose next key is the least by `compare` at its top. */
function* merged(cursors: readonly Cursor[], compare: Compare): Generator<RecordKey> {
  const heap = cursors.filter(({ at, end }) => at < end);
  for (let at = (heap.length >>> 1) - 1; at >= 0; at--) sink(heap, at, compare);
  while (heap.length > 0) {
    const top = heap[0] as Cursor;
    // Keys often come in order. Then a run has many before the next key of any other run.
    for (const end = endBefore(secondKey(heap, compare), top, compare); top.at < end; top.at++) yield nextOf(top);
    if (top.at === top.end) {
      const last = heap.pop() as Cursor;
      if (heap.length === 0) return;
      if (last !== top) heap[0] = last;
    }
    sink(heap, 0, compare);
  }
}

/** The least key that is not of the run at the top. */
function secondKey([, left, right]: readonly Cursor[], compare: Compare): RecordKey | undefined {
  if (!left || !right) return left && nextOf(left);
  return compare(nextOf(left), nextOf(right)) < 0 ? nextOf(left) : nextOf(right);
}

/** Up to which place the keys of a run are below `key`, of which the next one is. Few comparisons, whether these are one or all. */
function endBefore(key: RecordKey | undefined, { run, at, end }: Cursor, compare: Compare): number {
  if (key === undefined) return end;
  let below = at;
  let step = 1;
  while (below + step < end && compare(run[below + step] as RecordKey, key) < 0) {
    below += step;
    step *= 2;
  }
  return placeOf(key, run, compare, below + 1, Math.min(below + step, end));
}

function nextOf({ run, at }: Cursor): RecordKey {
  return run[at] as RecordKey;
}

function sink(heap: Cursor[], from: number, compare: Compare): void {
  const sunk = heap[from] as Cursor;
  const key = nextOf(sunk);
  let at = from;
  for (;;) {
    let child = 2 * at + 1;
    if (child >= heap.length) break;
    if (child + 1 < heap.length && compare(nextOf(heap[child + 1] as Cursor), nextOf(heap[child] as Cursor)) < 0)
      child += 1;
    if (compare(key, nextOf(heap[child] as Cursor)) <= 0) break;
    heap[at] = heap[child] as Cursor;
    at = child;
  }
  heap[at] = sunk;
}

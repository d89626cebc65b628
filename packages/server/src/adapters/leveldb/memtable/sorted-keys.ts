import { compareKeys, keyOrder, type RecordKey } from '@meridian/core/base/ids';

/** Keys are sorted in runs of this length. Sorting one takes a third of a millisecond, too short to delay requests noticeably. */
const RUN_LENGTH = 512;
const SURROGATE = /[\ud800-\udfff]/;
const byCodeUnits = (left: string, right: string): number => (left < right ? -1 : 1);

/** A position in a sorted run. The keys from `at` up to `end` have not been yielded yet. */
interface Cursor {
  readonly run: readonly RecordKey[];
  at: number;
  readonly end: number;
}

/**
 * The key order of a memtable: a set of keys that are added in any order and read in byte order. Keys are collected in runs, each run is
 * sorted as soon as it is full, and readers merge the runs (Knuth, *The Art of Computer Programming*, vol. 3, 5.4.1: multiway merging).
 * Sorting all keys at once would block the event loop for too long.
 */
export class SortedKeys {
  readonly #runs: RecordKey[][] = [];
  #unsortedKeys: RecordKey[] = [];

  /** Adds a key, which must not be in the set yet. */
  add(key: RecordKey): void {
    this.#unsortedKeys.push(key);
    if (this.#unsortedKeys.length < RUN_LENGTH) return;
    // Without surrogate pairs, JavaScript's string order equals UTF-8 byte order, and the built-in comparison is faster.
    this.#runs.push(
      SURROGATE.test(this.#unsortedKeys.join(''))
        ? this.#unsortedKeys.sort(compareKeys)
        : this.#unsortedKeys.sort(byCodeUnits),
    );
    this.#unsortedKeys = [];
  }

  /** Yields the keys with `from <= key < to`, in order or in reverse. Do not add keys during the iteration. */
  between(from: RecordKey, to: RecordKey, isReverse = false): Generator<RecordKey> {
    const compare = keyOrder(isReverse);
    const unsortedInRange = this.#unsortedKeys.filter((key) => compareKeys(from, key) <= 0 && compareKeys(key, to) < 0);
    const cursors: Cursor[] = [{ run: unsortedInRange.sort(compare), at: 0, end: unsortedInRange.length }];
    for (const run of this.#runs) {
      const [at, end] = [lowerBound(from, run, compareKeys), lowerBound(to, run, compareKeys)];
      // For a reverse scan, make a reversed copy of the run. That costs little compared with merging it.
      cursors.push(isReverse ? { run: run.slice(at, end).reverse(), at: 0, end: end - at } : { run, at, end });
    }
    return merged(cursors, compare);
  }
}

type Compare = typeof compareKeys;

/** Binary search: returns how many keys of the run sort before `key`. The result must be between `low` and `high`. */
function lowerBound(key: RecordKey, run: readonly RecordKey[], compare: Compare, low = 0, high = run.length): number {
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compare(run[middle] as RecordKey, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Merges sorted runs with a min-heap, whose top is the run with the least next key. */
function* merged(cursors: readonly Cursor[], compare: Compare): Generator<RecordKey> {
  const heap = cursors.filter(({ at, end }) => at < end);
  for (let at = (heap.length >>> 1) - 1; at >= 0; at--) siftDown(heap, at, compare);
  while (heap.length > 0) {
    const top = heap[0] as Cursor;
    // Yield all keys of the top run that sort before any other run's next key. Keys are often added in order, so these can be many.
    for (const end = endBefore(secondKey(heap, compare), top, compare); top.at < end; top.at++) yield nextOf(top);
    if (top.at === top.end) {
      const last = heap.pop() as Cursor;
      if (heap.length === 0) return;
      if (last !== top) heap[0] = last;
    }
    siftDown(heap, 0, compare);
  }
}

/** Returns the least next key of all runs except the one at the top of the heap. */
function secondKey([, left, right]: readonly Cursor[], compare: Compare): RecordKey | undefined {
  if (!left || !right) return left && nextOf(left);
  return compare(nextOf(left), nextOf(right)) < 0 ? nextOf(left) : nextOf(right);
}

/**
 * Returns the index of the first key in the run that is not below `key`. The key at the cursor must be below it. A galloping search needs
 * few comparisons, whether that index is near or far.
 */
function endBefore(key: RecordKey | undefined, { run, at, end }: Cursor, compare: Compare): number {
  if (key === undefined) return end;
  let lastIndexBelow = at;
  let step = 1;
  while (lastIndexBelow + step < end && compare(run[lastIndexBelow + step] as RecordKey, key) < 0) {
    lastIndexBelow += step;
    step *= 2;
  }
  return lowerBound(key, run, compare, lastIndexBelow + 1, Math.min(lastIndexBelow + step, end));
}

function nextOf({ run, at }: Cursor): RecordKey {
  return run[at] as RecordKey;
}

function siftDown(heap: Cursor[], from: number, compare: Compare): void {
  const movedCursor = heap[from] as Cursor;
  const key = nextOf(movedCursor);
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
  heap[at] = movedCursor;
}

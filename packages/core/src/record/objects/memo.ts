import { sameBytes } from '../../base/bytes.ts';
import { memoLimits } from '../../base/memo-limits.ts';

interface Entry<Result> {
  readonly inputs: readonly Uint8Array[];
  readonly bytes: number;
  readonly result: Result;
}

/** The approximate memory overhead per entry, excluding its bytes. */
const ENTRY_BYTES = 1024;

/**
 * An LRU cache for the results of an expensive function of byte arrays. A result is matched by the
 * content of its inputs, so caching affects only performance.
 */
export class Memo<Result> {
  /** Ordered by last use. */
  readonly #entries = new Map<string, Entry<Result>>();
  readonly #bytesMax: number;
  readonly #bytesOf: (result: Result) => number;
  #bytes = 0;
  /**
   * The process-wide limits under which the entries were cached. Their `memoryShare` is the fraction of `#bytesMax`
   * that the cache may use. The simulator replaces the limits, which clears the cache.
   */
  #limits = memoLimits;

  constructor(bytesMax: number, bytesOf: (result: Result) => number) {
    this.#bytesOf = bytesOf;
    this.#bytesMax = bytesMax;
  }

  /**
   * Returns the cached result, or computes it. `label` must include everything that the result depends on
   * besides `inputs`, and should differ for inputs that are in use at the same time. The result must not
   * be a view into a larger buffer, which it would keep in memory.
   */
  get(label: string, inputs: readonly Uint8Array[], compute: () => Result): Result {
    if (this.#limits !== memoLimits) this.#reset();
    const bytesMax = this.#bytesMax * memoLimits.memoryShare;
    const cachedEntry = this.#entries.get(label);
    const isSame =
      cachedEntry?.inputs.length === inputs.length &&
      inputs.every((input, at) => sameBytes(input, cachedEntry.inputs[at] as Uint8Array));
    const entry = isSame ? cachedEntry : entryOf(inputs, compute(), this.#bytesOf);
    if (entry.bytes > bytesMax / 2) return entry.result;
    this.#entries.delete(label);
    this.#entries.set(label, entry);
    this.#bytes += entry.bytes - (cachedEntry?.bytes ?? 0);
    for (const [oldestLabel, { bytes: freedBytes }] of this.#entries) {
      if (this.#bytes <= bytesMax) break;
      this.#entries.delete(oldestLabel);
      this.#bytes -= freedBytes;
    }
    return entry.result;
  }

  #reset(): void {
    this.#limits = memoLimits;
    this.#entries.clear();
    this.#bytes = 0;
  }
}

/** The inputs are copied, because a view would keep its whole record or message in memory. */
function entryOf<Result>(
  inputs: readonly Uint8Array[],
  result: Result,
  bytesOf: (result: Result) => number,
): Entry<Result> {
  const copies = inputs.map((input) => new Uint8Array(input));
  return {
    inputs: copies,
    bytes: copies.reduce((sum, { length }) => sum + length, bytesOf(result) + ENTRY_BYTES),
    result,
  };
}

import type { SegmentName } from '@meridian/core/protocol/backup-names';
import type { CopyPace } from './pace.ts';
import type { ReadSegment } from './read-segment.ts';

// A *copy* is a running backup of one store. It reads the store's rows in write order, and uploads them in *segments*
// (files). A *cut* makes the copies of all stores end at one consistent point (see `snapshots.ts`).
//
// For a cut, each store blocks transactions from completing until it has been read to its end. That must not depend on
// the speed of uploads. So the cut reads ahead of the copy, into memory. If the copy has read up to sequence 500 and
// the store is at 520, the cut buffers the rows from 501 to 520. The copy then uploads the buffered segments, instead
// of reading these rows itself.

/** A store is left out of a cut if the cut would have to buffer more than this. */
const BUFFER_BYTES_MAX = 64 * 1024 * 1024;

/**
 * How far the store has been read, though not necessarily uploaded.
 * - `copy` is the number of the *chain* that is being extended: a full backup and its incremental backups.
 * - `upTo` is the last sequence that was read.
 * - `cut` is the id of the cut that ends at `upTo`, if any.
 */
export type ChainReadPosition = Pick<SegmentName, 'store' | 'copy' | 'upTo' | 'cut'>;

/**
 * Called when the store has been read to its end. Resolves with the cut's id once the cut has unblocked the store's
 * transactions, or with `undefined` if the store is not in the cut after all.
 */
export type OnReadToEnd = () => Promise<string | undefined>;

interface BufferedCut {
  /** The read position at which the cut's segments begin. */
  readonly after: ChainReadPosition;
  /** When the cut began to read the store. */
  readonly sinceMs: number;
  /** `undefined` if the store could not be read to its end. */
  readonly segments: Promise<readonly ReadSegment[] | undefined>;
}

/**
 * Holds the read position that a store's copies and cuts share, and the segments that a cut has read ahead. One cut can
 * be buffered while the previous cut is being uploaded.
 */
export class CutBuffer {
  #position: ChainReadPosition | undefined;
  #bufferedCut: BufferedCut | undefined;

  /** Where a cut would start reading. `undefined` until a copy has first reached the end of the store. */
  get position(): ChainReadPosition | undefined {
    return this.#position;
  }

  /** The time since which a cut's segments have been waiting for the copy to consume them. */
  get bufferedSinceMs(): number | undefined {
    return this.#bufferedCut?.sinceMs;
  }

  get hasBufferedCut(): boolean {
    return this.#bufferedCut !== undefined;
  }

  /** Discards the read position and the buffered cut, after a copy has failed. */
  clear(): void {
    [this.#position, this.#bufferedCut] = [undefined, undefined];
  }

  /**
   * Buffers the rest of the store, from the read position on, and then calls `onRead`. Does nothing if there is no read
   * position, or if another cut is buffered. Never fails.
   */
  async bufferCut(
    nowMs: number,
    readRest: (place: ChainReadPosition) => AsyncIterable<ReadSegment>,
    onRead: OnReadToEnd,
  ): Promise<void> {
    if (!this.#position || this.#bufferedCut) return;
    const segments = readToEnd(readRest(this.#position), onRead).catch(() => undefined);
    this.#bufferedCut = { after: this.#position, sinceMs: nowMs, segments };
    await segments;
  }

  /**
   * Yields the segments to upload for a copy that continues from `start`, until one reaches the end of the store
   * (`isEnd`). They come from `readNext`, or from the buffer once a cut has read the rest of the store. `pace`
   * throttles client writes while the copy is behind, and is ended when nothing is left to read.
   */
  async *segments(
    start: ChainReadPosition,
    readNext: () => Promise<ReadSegment>,
    pace: CopyPace,
  ): AsyncGenerator<ReadSegment, void> {
    const { store, copy, upTo } = this.#position ?? {};
    // The position is valid only if this copy continues exactly where the last read ended.
    if (store !== start.store || copy !== start.copy || upTo !== start.upTo) this.#position = undefined;
    for (;;) {
      const justRead = this.#bufferedCut ? undefined : await readNext();
      // A cut may have started during `readNext`, from the same position. Its segments then replace `justRead`, which
      // may contain writes from after the cut.
      const cutSegments = this.#bufferedCut && (await this.#awaitCutSegments(this.#bufferedCut, pace));
      this.#bufferedCut = undefined;
      const last = cutSegments?.at(-1) ?? justRead;
      if (!last) continue;
      // A full backup begins with a scan in key order. Those segments have no `upTo` from which a cut could continue.
      if (last.upTo !== undefined && (last.isEnd || this.#position))
        this.#position = { store: start.store, copy: start.copy, upTo: last.upTo, ...(last.cut && { cut: last.cut }) };
      if (last.isEnd) pace.end();
      yield* cutSegments ?? [last];
      if (last.isEnd) return;
    }
  }

  /** Waits for a cut's segments. Returns `undefined` if the copy is no longer at the position where they begin. */
  async #awaitCutSegments(
    { after, segments }: BufferedCut,
    pace: CopyPace,
  ): Promise<readonly ReadSegment[] | undefined> {
    await pace.waitFor(segments);
    return after === this.#position ? segments : undefined;
  }
}

async function readToEnd(
  readRest: AsyncIterable<ReadSegment>,
  onRead: OnReadToEnd,
): Promise<readonly ReadSegment[] | undefined> {
  const segments: ReadSegment[] = [];
  let bytes = 0;
  for await (const read of readRest) {
    bytes += read.segment.bytes;
    if (bytes > BUFFER_BYTES_MAX) return undefined;
    segments.push(read);
  }
  const [end, cut] = [segments.pop(), await onRead()];
  return end && [...segments, { ...end, cut }];
}

import type { SegmentName } from '@meridian/core/protocol/backup-names';
import type { CopyPace } from './pace.ts';
import type { ReadSegment } from './read-segment.ts';

/** A store that has changed by more than this since its copy last read it stays out of a cut. */
const AHEAD_BYTES_MAX = 64 * 1024 * 1024;

/** How far the store has been read for a copy. The target may not have all of that yet. */
export type ReadPlace = Pick<SegmentName, 'store' | 'copy' | 'upTo' | 'cut'>;

/** Gives the cut's id once the store is released, or `undefined` if the store is not in the cut after all. */
export type OnRead = () => Promise<string | undefined>;

interface BufferedCut {
  readonly after: ReadPlace;
  readonly sinceMs: number;
  /** `undefined` if the store could not be read to its end. */
  readonly segments: Promise<readonly ReadSegment[] | undefined>;
}

/**
 * Lets a cut read the store without waiting for the target, whatever the copy to that target is doing. The cut reads what the copy has not
 * read yet into memory, and the copy takes these segments as its next ones. One cut can wait like this, while the one before is uploaded.
 */
export class ReadAhead {
  #place: ReadPlace | undefined;
  #waiting: BufferedCut | undefined;

  /** `undefined` until a copy has reached the end of the store. */
  get place(): ReadPlace | undefined {
    return this.#place;
  }

  /** Since when the segments of a cut have waited for the copy to take them. */
  get waitingSinceMs(): number | undefined {
    return this.#waiting?.sinceMs;
  }

  get isWaiting(): boolean {
    return this.#waiting !== undefined;
  }

  /** Call it when a copy has failed. */
  clear(): void {
    [this.#place, this.#waiting] = [undefined, undefined];
  }

  /** Reads to the end of the store, and then calls `onRead`. Does nothing if there is no place, or if another cut waits. Never fails. */
  async read(nowMs: number, from: (place: ReadPlace) => AsyncIterable<ReadSegment>, onRead: OnRead): Promise<void> {
    if (!this.#place || this.#waiting) return;
    const segments = readToEnd(from(this.#place), onRead).catch(() => undefined);
    this.#waiting = { after: this.#place, sinceMs: nowMs, segments };
    await segments;
  }

  /** Yields the segments of a copy that goes on from `start`: those of `readNext`, until a cut has read the rest. */
  async *segments(
    start: ReadPlace,
    readNext: () => Promise<ReadSegment>,
    pace: CopyPace,
  ): AsyncGenerator<ReadSegment, void> {
    const { store, copy, upTo } = this.#place ?? {};
    if (store !== start.store || copy !== start.copy || upTo !== start.upTo) this.#place = undefined;
    for (;;) {
      const own = this.#waiting ? undefined : await readNext();
      // If a cut has begun meanwhile, `own` may have rows from after the cut, and must not come before its segments.
      const ahead = this.#waiting && (await this.#take(this.#waiting, pace));
      this.#waiting = undefined;
      const last = ahead?.at(-1) ?? own;
      if (!last) continue;
      if (last.upTo !== undefined && (last.isEnd || this.#place))
        this.#place = { store: start.store, copy: start.copy, upTo: last.upTo, ...(last.cut && { cut: last.cut }) };
      if (last.isEnd) pace.end();
      yield* ahead ?? [last];
      if (last.isEnd) return;
    }
  }

  /** The segments of a cut fit only at the place from which they were read. */
  async #take({ after, segments }: BufferedCut, pace: CopyPace): Promise<readonly ReadSegment[] | undefined> {
    await pace.waitFor(segments);
    return after === this.#place ? segments : undefined;
  }
}

async function readToEnd(
  from: AsyncIterable<ReadSegment>,
  onRead: OnRead,
): Promise<readonly ReadSegment[] | undefined> {
  const segments: ReadSegment[] = [];
  let bytes = 0;
  for await (const read of from) {
    bytes += read.segment.bytes;
    if (bytes > AHEAD_BYTES_MAX) return undefined;
    segments.push(read);
  }
  const [end, cut] = [segments.pop(), await onRead()];
  return end && [...segments, { ...end, cut }];
}

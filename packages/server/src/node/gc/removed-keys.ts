import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import type { Clock } from '../../ports/clock.ts';
import { REMOVED_BYTES_MAX, REMOVED_KEY_RETENTION_MS } from '../runtime/limits.ts';

/** The estimated memory that an entry needs in addition to its key and record. */
const ENTRY_BYTES = 200;

export interface RemovedKey {
  readonly key: RecordKey;
  /** The sequence of the removed row. */
  readonly sequence: Sequence;
  /** An encoded record without values, which has the version vector of the removed record. */
  readonly record: Uint8Array;
}

interface Entry extends RemovedKey {
  readonly atMs: number;
  /** The time of the removal on the logical clock of `RemovedKeys`. */
  readonly logicalTime: number;
}

/**
 * Remembers in memory which keys this process has recently garbage-collected, so that the change feed can still report their deletion. The
 * store's index of changes does not show a removal, because a removal gets no sequence. Entries are evicted by age and total size. A reader
 * of the feed that may have missed an evicted entry gets an error.
 */
export class RemovedKeys {
  readonly #clock: Clock;
  /** The recently removed keys, in the order of their removal. */
  #entries: Entry[] = [];
  #bytes = 0;
  /** A logical clock that ticks with each removal and each read, to order the two. */
  #logicalTime = 0;
  #highestRemovedSequence = NO_SEQUENCE;
  #highestEvictedSequence = NO_SEQUENCE;
  #lastEvictedRemovalTime = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(removed: readonly RemovedKey[]): void {
    const atMs = this.#clock.monotonicMs();
    const logicalTime = ++this.#logicalTime;
    for (const entry of removed) {
      this.#entries.push({ ...entry, atMs, logicalTime });
      this.#bytes += bytesOf(entry);
      this.#highestRemovedSequence = Math.max(this.#highestRemovedSequence, entry.sequence) as Sequence;
    }
    this.#evictOld();
  }

  /**
   * Detects removals that this list has missed. `upTo` is the highest sequence of any row that was removed from the store. The list misses
   * removals made before a restart, or by another node that shares the store. Their keys are unknown, so they are treated like evicted
   * entries.
   */
  detectMissedRemovals(upTo: Sequence): void {
    if (upTo <= this.#highestRemovedSequence) return;
    this.#highestRemovedSequence = upTo;
    this.#markEvicted(upTo, ++this.#logicalTime);
  }

  #markEvicted(upTo: Sequence, moment: number): void {
    this.#highestEvictedSequence = Math.max(this.#highestEvictedSequence, upTo) as Sequence;
    this.#lastEvictedRemovalTime = Math.max(this.#lastEvictedRemovalTime, moment);
  }

  #evictOld(): void {
    const nowMs = this.#clock.monotonicMs();
    let count = 0;
    for (const entry of this.#entries) {
      if (nowMs - entry.atMs < REMOVED_KEY_RETENTION_MS && this.#bytes <= REMOVED_BYTES_MAX) break;
      this.#bytes -= bytesOf(entry);
      this.#markEvicted(entry.sequence, entry.logicalTime);
      count += 1;
    }
    if (count > 0) this.#entries = this.#entries.slice(count);
  }

  /**
   * Advances the logical clock that orders reads and removals, and returns its time. A reader of the change feed later passes this time to
   * `listAfter`, as `readSince`.
   */
  nextLogicalTime(): number {
    return ++this.#logicalTime;
  }

  /**
   * Lists the removed keys with a sequence above `after`, in sequence order, for a reader of the change feed.
   * Returns `undefined` if the reader may have missed a deletion. That happens if such a key has been
   * evicted from this list, and was removed after the reader started. `readSince` is the value of `nextLogicalTime`
   * from when the reader started at the beginning of the feed.
   */
  listAfter(after: Sequence, readSince: number): readonly RemovedKey[] | undefined {
    this.#evictOld();
    if (after < this.#highestEvictedSequence && readSince < this.#lastEvictedRemovalTime) return undefined;
    const laterEntries = this.#entries.filter(({ sequence }) => sequence > after);
    return laterEntries.sort((left, right) => left.sequence - right.sequence);
  }
}

function bytesOf({ key, record }: RemovedKey): number {
  return 2 * key.length + record.length + ENTRY_BYTES;
}

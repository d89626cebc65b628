import { NO_SEQUENCE, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import type { Clock } from '../../ports/clock.ts';
import { REMOVED_BYTES_MAX, REMOVED_LISTED_MS } from '../runtime/limits.ts';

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
  readonly moment: number;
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
  #moment = 0;
  #noticedUpTo = NO_SEQUENCE;
  #evictedUpTo = NO_SEQUENCE;
  #evictedAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(removed: readonly RemovedKey[]): void {
    const atMs = this.#clock.monotonicMs();
    const moment = ++this.#moment;
    for (const entry of removed) {
      this.#entries.push({ ...entry, atMs, moment });
      this.#bytes += bytesOf(entry);
      this.#noticedUpTo = Math.max(this.#noticedUpTo, entry.sequence) as Sequence;
    }
    this.#evictOld();
  }

  /**
   * Detects removals that this list has missed. `upTo` is the highest sequence of any row that was removed from the store. The list misses
   * removals made before a restart, or by another node that shares the store. Their keys are unknown, so they are treated like evicted
   * entries.
   */
  noticed(upTo: Sequence): void {
    if (upTo <= this.#noticedUpTo) return;
    this.#noticedUpTo = upTo;
    this.#markEvicted(upTo, ++this.#moment);
  }

  #markEvicted(upTo: Sequence, moment: number): void {
    this.#evictedUpTo = Math.max(this.#evictedUpTo, upTo) as Sequence;
    this.#evictedAt = Math.max(this.#evictedAt, moment);
  }

  #evictOld(): void {
    const nowMs = this.#clock.monotonicMs();
    let count = 0;
    for (const entry of this.#entries) {
      if (nowMs - entry.atMs < REMOVED_LISTED_MS && this.#bytes <= REMOVED_BYTES_MAX) break;
      this.#bytes -= bytesOf(entry);
      this.#markEvicted(entry.sequence, entry.moment);
      count += 1;
    }
    if (count > 0) this.#entries = this.#entries.slice(count);
  }

  /**
   * Advances the logical clock that orders reads and removals, and returns its time. A reader of the change feed later passes this time to
   * `after`, as `readSince`.
   */
  now(): number {
    return ++this.#moment;
  }

  /**
   * Lists the removed keys with a sequence above `after`, in sequence order, for a reader of the change feed.
   * Returns `undefined` if the reader may have missed a deletion. That happens if such a key has been
   * evicted from this list, and was removed after the reader started. `readSince` is the value of `now`
   * from when the reader started at the beginning of the feed.
   */
  after(after: Sequence, readSince: number): readonly RemovedKey[] | undefined {
    this.#evictOld();
    if (after < this.#evictedUpTo && readSince < this.#evictedAt) return undefined;
    const above = this.#entries.filter(({ sequence }) => sequence > after);
    return above.sort((left, right) => left.sequence - right.sequence);
  }
}

function bytesOf({ key, record }: RemovedKey): number {
  return 2 * key.length + record.length + ENTRY_BYTES;
}

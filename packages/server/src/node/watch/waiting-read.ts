// Long polls: reads that wait until a key changes. The node opens a watch on the key, but uses its events only as
// signals to read the key again. If the key cannot be watched, the node polls it.
//
// The client sends the ETag of the result that it has, which may be from a replica that is ahead of this node's. An
// older result would differ from that ETag too, but must not be returned as a change. ETags show which result is older:
// they encode a strong key's version, or an eventual key's vector clock and whether values have expired.

import { backoffMs } from '@meridian/core/base/backoff';
import { MeridianError } from '@meridian/core/base/errors';
import { lacksWriteOf, showsValueExpiredIn } from '@meridian/core/replication/watch/tag-order';
import type { Clock } from '../../ports/clock.ts';
import { Deadline } from '../runtime/deadline.ts';
import type { KeyReadResult } from '../service/key-values.ts';
import type { Level } from '../service/request.ts';
import type { LongPollOptions, LongPollResult, PermissionCheck, Watch, WatchSink } from '../service/watch.ts';

/**
 * After an event, the key is reread with exponential backoff between these bounds. The read may go to a
 * different replica than the event came from, or to a cache, and so miss the change.
 */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [25, 10_000];
/**
 * The backoff also runs once the watch is ready, but skips this many steps, and so starts at 800 ms. It catches a
 * change without an event: the watched replica had it before the watch began, but the replica being read gets it later.
 */
const PAUSES_SKIPPED = 5;
/** The polling interval while the replica is behind the client, or while the key cannot be watched. */
const POLL_MS = 250;

interface WaitedKey {
  /** Reads the key, by default at the request's level. If `client` is given, first checks that it may read the key. */
  readonly read: (client?: PermissionCheck, level?: Level) => KeyReadResult | Promise<KeyReadResult>;
  readonly watch: (sink: WatchSink) => Promise<Watch>;
  /**
   * Counts a request that polls toward the node's limit on watchers, until the returned `Watch` is closed.
   * @throws RATE_LIMITED
   */
  readonly poll: () => Watch;
}

/**
 * Reads the key, and rereads it after each event of a watch on it, until the result is new to the client or the wait
 * ends. The key is also reread when the watch becomes ready, so that no change since the first read is missed.
 */
export async function readWhenChanged(clock: Clock, waiting: LongPollOptions, key: WaitedKey): Promise<LongPollResult> {
  const deadline = new Deadline(clock, waiting.waitMs);
  const reads = new MonotonicReads(clock, key, waiting.knownEtags ?? []);
  const isNews = (readResult: LongPollResult): boolean => !readResult.isBehind && waiting.isNewToClient(readResult);
  let result = await reads.next();
  if (isNews(result) || deadline.isOver) return result;
  const rereadSignal = new RereadSignal(clock, waiting);
  let watch = await key.watch(rereadSignal).catch((error: unknown) => {
    if (!(error instanceof MeridianError)) throw error;
    rereadSignal.hasFailed = true;
    return undefined;
  });
  try {
    for (let isPolling = false; !isNews(result) && !deadline.isOver && !rereadSignal.hasEnded;) {
      if (rereadSignal.hasFailed && !isPolling) [watch, isPolling] = [key.poll(), true];
      await rereadSignal.next(Math.min(deadline.leftMs, reads.isBehind ? POLL_MS : PAUSE_MS_MAX));
      // `reidentify` authenticates the client again, because its token may have expired during the wait.
      if (!rereadSignal.hasEnded) result = await reads.next(await waiting.reidentify());
    }
    return result;
  } finally {
    watch?.close();
  }
}

/** Reads a key repeatedly, and holds back each result that is older than the client's, or than an earlier result. */
class MonotonicReads {
  /** Whether the last read was held back. */
  isBehind = false;
  readonly #clock: Clock;
  readonly #key: WaitedKey;
  #newest: KeyReadResult | undefined;
  /** The ETags of the newest known results: at first the client's ETags, and then the ETag of `#newest`. */
  #tags: readonly string[];
  /** When `#tags` was set. All writes in those results were made before this time. */
  #tagsAtMs: number;

  constructor(clock: Clock, key: WaitedKey, tags: readonly string[]) {
    this.#clock = clock;
    this.#key = key;
    this.#tags = tags;
    this.#tagsAtMs = clock.monotonicMs();
  }

  async next(client?: PermissionCheck): Promise<LongPollResult> {
    const askedAtMs = this.#clock.monotonicMs();
    const result = await this.#key.read(client);
    const { etag } = result.head;
    // A result is older than a known result in two cases: it shows a value that had already expired there, because its
    // replica's clock is behind, or it lacks a write that the known result had.
    this.isBehind =
      this.#tags.some((tag) => showsValueExpiredIn(etag, result.values.length, tag)) ||
      (this.#lacksWrite(result) && !(await this.#areWritesGone(result, askedAtMs)));
    if (this.isBehind) return this.#newest ?? { ...result, isBehind: true };
    this.#newest = result;
    this.#tags = [etag];
    this.#tagsAtMs = this.#clock.monotonicMs();
    return result;
  }

  #lacksWrite({ head }: KeyReadResult): boolean {
    return this.#tags.some((tag) => lacksWriteOf(head.etag, tag));
  }

  /**
   * Whether the writes that `result` lacks no longer exist, so that waiting for them is pointless. Say that the client
   * saw a write by 12:00, and the replica is up to date as of 12:01 but lacks that write. Then the write was
   * garbage-collected, or was lost with a disk.
   */
  async #areWritesGone(result: KeyReadResult, askedAtMs: number): Promise<boolean> {
    const { version, receipt } = result.head;
    // Only strong keys have a version. It keeps increasing even across garbage collection, so a lower version means a
    // stale read, unless the read was at level `strong`, which is never stale.
    if (version !== undefined && version > 0) return receipt.level === 'strong';
    // A quorum read proves nothing about an eventual key, because a write at level `eventual` may not have reached the
    // quorum yet, however old it is. So a single replica is read instead, which reports how stale it may be.
    const isQuorumRead = version === undefined && (receipt.level === 'quorum' || receipt.level === 'strong');
    const replicaResult = isQuorumRead ? await this.#key.read(undefined, 'eventual') : result;
    const { stalenessMs } = replicaResult.head.receipt;
    return this.#lacksWrite(replicaResult) && stalenessMs !== null && askedAtMs - stalenessMs >= this.#tagsAtMs;
  }
}

/** Signals when to reread the key. */
class RereadSignal implements WatchSink {
  readonly reidentify: LongPollOptions['reidentify'];
  /** Whether the watch has failed or could not be opened, so that the key is polled instead. */
  hasFailed = false;
  /** Whether the long poll must end early, because the client has disconnected or the node is stopping. */
  hasEnded = false;
  readonly #clock: Clock;
  #pausesSinceEvent = Number.POSITIVE_INFINITY;
  #isDue = false;
  #wake: () => void = () => {};

  constructor(clock: Clock, { reidentify, ended }: LongPollOptions) {
    this.#clock = clock;
    this.reidentify = reidentify;
    void ended.then(() => {
      this.hasEnded = true;
      this.#wake();
    });
  }

  async next(leftMs: number): Promise<void> {
    if (!this.#isDue)
      await new Promise<void>((resolve) => {
        const pauseMs = backoffMs(this.#pausesSinceEvent++, PAUSE_MS_MIN, PAUSE_MS_MAX);
        const cancelTimer = this.#clock.timer(Math.min(leftMs, this.hasFailed ? POLL_MS : pauseMs), resolve);
        this.#wake = () => {
          cancelTimer();
          resolve();
        };
      });
    this.#isDue = false;
  }

  readonly send: WatchSink['send'] = (events) => {
    if (events.every(({ type }) => type === 'progress')) return;
    // A change of the key restarts the backoff at its shortest pause. Other events, such as `ready`, at a longer one.
    const pausesSkipped = events.some((event) => 'key' in event) ? 0 : PAUSES_SKIPPED;
    this.#pausesSinceEvent = Math.min(this.#pausesSinceEvent, pausesSkipped);
    this.#isDue = true;
    this.#wake();
  };

  fail(): void {
    this.hasFailed = true;
    this.#isDue = true;
    this.#wake();
  }

  hasRoom(): boolean {
    return true;
  }

  onRoom(then: () => void): void {
    this.#clock.soon(then);
  }
}

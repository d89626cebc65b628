import { NO_SEQUENCE, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { type Cache, CacheDemotedError, type CacheFill, type CacheLookup, type CacheWrite } from '../../ports/cache.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { Batcher } from '../batcher.ts';
import { CircuitBreaker } from './circuit-breaker.ts';
import type { CacheCounters } from './metrics.ts';

/**
 * How long a commit waits for the cache. Longer than the read timeout, because a write that the cache
 * misses slows later reads: each node finds the old entry stale, and queries the store.
 */
const WRITE_TIMEOUT_MS = 50;
/** No request waits for a probe, so the timeout can be long enough for a distant cache. */
const PROBE_TIMEOUT_MS = 100;
/** Limits of one batch: Redis serves one client at a time, so a large batch would delay the others. */
const BATCH_KEYS_MAX = 128;
const BATCH_BYTES_MAX = 512 * 1024;
/** The maximum number of keys to remove per batch. Removals carry no values. */
const DROPS_MAX = 512;

export interface GuardedCacheOptions {
  readonly cache: Cache;
  readonly clock: Clock;
  readonly log: Log;
  readonly counters: CacheCounters;
  /** How long a read waits for the cache. */
  readonly timeoutMs: number;
}

interface Batchers {
  readonly store: StoreId;
  readonly lookups: Batcher<RecordKey, CacheLookup>;
  /** A *fill* caches a record that was read from the store. A *write* updates the cache after a commit. */
  readonly fills: Batcher<CacheFill, unknown>;
  readonly writes: Batcher<CacheWrite, unknown>;
}

/**
 * Limits the cost of a slow or broken cache: calls are batched, each batch has a timeout, and after several
 * failures a circuit breaker bypasses the cache until a probe succeeds. No method rejects.
 */
export class GuardedCache {
  readonly #cache: Cache;
  readonly #clock: Clock;
  readonly #counters: CacheCounters;
  readonly #timeoutMs: number;
  readonly breaker: CircuitBreaker;
  /** One batch holds entries of one store id only. */
  #batchers: Batchers | undefined;
  /**
   * The store's sequence at the latest lookup, sent with each batch of lookups. A value of 90 tells the cache: "after a
   * miss I will read the store, and see all writes up to 90". That holds for the batch's earlier lookups too, because
   * their store reads have not begun either.
   */
  #storeSequence = NO_SEQUENCE;
  #lastFailureReason = 'no response in time';

  constructor({ cache, clock, log, counters, timeoutMs }: GuardedCacheOptions) {
    this.#cache = cache;
    this.#clock = clock;
    this.#counters = counters;
    this.#timeoutMs = timeoutMs;
    this.breaker = new CircuitBreaker({
      clock,
      probe: () => this.#probe(),
      onOpen: () =>
        log.warn(
          { event: 'cache.unavailable', reason: this.#lastFailureReason },
          'the Redis cache is not responding; reads go to the store until it recovers',
        ),
      onClosed: () => log.info({ event: 'cache.recovered' }, 'the Redis cache is responding again'),
    });
  }

  /** A status message for operators while the cache is unavailable. */
  get problem(): string | undefined {
    return this.breaker.isOutage
      ? `its cache is unavailable (${this.#lastFailureReason}), so reads go to the database`
      : undefined;
  }

  /** Resolves with `undefined` if the cache was bypassed or timed out. */
  lookup(store: StoreId, storeSequence: Sequence, key: RecordKey): Promise<CacheLookup | undefined> {
    if (!this.breaker.isClosed) return Promise.resolve(undefined);
    this.#storeSequence = storeSequence;
    return this.#batchersOf(store).lookups.submit(key);
  }

  /** Populates a cache entry in the background. */
  fill(store: StoreId, fill: CacheFill): void {
    if (!this.breaker.isClosed) return;
    void this.#batchersOf(store).fills.submit(fill, fill.entry.record?.length ?? 0);
  }

  /** Resolves when the cache has all writes, or after the timeout. */
  write(store: StoreId, writes: readonly CacheWrite[]): Promise<unknown> {
    if (!this.breaker.isClosed) {
      this.#counters.writesMissed += writes.length;
      return Promise.resolve();
    }
    const batcher = this.#batchersOf(store).writes;
    const written = writes.map((write) => batcher.submit(write, write.entry?.record?.length ?? 0));
    return written.length === 1 ? (written[0] as Promise<unknown>) : Promise.all(written);
  }

  /** Removes entries in the background. */
  drop(store: StoreId, keys: readonly RecordKey[]): void {
    for (let from = 0; from < keys.length; from += DROPS_MAX) {
      const drops = keys.slice(from, from + DROPS_MAX).map((key) => ({ key, entry: undefined }));
      if (this.breaker.isClosed) void this.#write(store, drops);
      else this.#counters.writesMissed += drops.length;
    }
  }

  async close(): Promise<void> {
    this.breaker.stop();
    await this.#cache.close();
  }

  #batchersOf(store: StoreId): Batchers {
    if (this.#batchers?.store === store) return this.#batchers;
    const limits = { clock: this.#clock, itemsMax: () => BATCH_KEYS_MAX, bytesMax: BATCH_BYTES_MAX };
    this.#batchers = {
      store,
      lookups: new Batcher({ ...limits, send: (keys) => this.#lookup(store, keys) }),
      fills: new Batcher({ ...limits, send: (fills) => this.#fill(store, fills) }),
      writes: new Batcher({ ...limits, send: (writes) => this.#write(store, writes) }),
    };
    return this.#batchers;
  }

  #lookup(store: StoreId, keys: readonly RecordKey[]): Promise<readonly CacheLookup[] | undefined> {
    return this.#call(this.#timeoutMs, () => this.#cache.lookup(store, this.#storeSequence, keys));
  }

  async #fill(store: StoreId, fills: readonly CacheFill[]): Promise<undefined> {
    const outcomes = await this.#call(WRITE_TIMEOUT_MS, () => this.#cache.fill(store, fills));
    if (!outcomes) return;
    // `kept` means that the cache has stored the entry.
    const keptCount = outcomes.filter((outcome) => outcome === 'kept').length;
    this.#counters.fills += keptCount;
    this.#counters.fillsRejected += outcomes.length - keptCount;
  }

  async #write(store: StoreId, writes: readonly CacheWrite[]): Promise<undefined> {
    const outcomes = await this.#call(WRITE_TIMEOUT_MS, () => this.#cache.write(store, lastOfEachKey(writes)));
    if (!outcomes) this.#counters.writesMissed += writes.length;
    // A write that neither replaced an entry (`kept`) nor removed one (`dropped`) is left out of the metric.
    for (const outcome of outcomes ?? [])
      if (outcome === 'kept' || outcome === 'dropped') this.#counters.writeThroughs += 1;
  }

  #call<Result>(timeoutMs: number, callCache: () => Promise<Result>): Promise<Result | undefined> {
    if (!this.breaker.isClosed) return Promise.resolve(undefined);
    return this.#withTimeout(timeoutMs, callCache, (hasResponded) => {
      if (hasResponded) this.breaker.recordSuccess();
      else this.breaker.recordFailure();
    });
  }

  #probe(): Promise<boolean> {
    const callCache = (): Promise<boolean> => this.#cache.probe().then(() => true);
    return this.#withTimeout(PROBE_TIMEOUT_MS, callCache, () => undefined).then((result) => result === true);
  }

  /** Resolves with `undefined` if the call fails or times out. The flag of `settle` is `true` only for a timeout. */
  #withTimeout<Result>(
    timeoutMs: number,
    callCache: () => Promise<Result>,
    onSettled: (hasResponded: boolean) => void,
  ): Promise<Result | undefined> {
    return new Promise((resolve) => {
      let isSettled = false;
      const settle = (result: Result | undefined, isTimeout: boolean): void => {
        if (isSettled) return;
        isSettled = true;
        cancel();
        if (result === undefined) this.#counters.errors += 1;
        if (isTimeout) {
          this.#counters.timeouts += 1;
          this.#lastFailureReason = 'no response in time';
        }
        onSettled(result !== undefined);
        resolve(result);
      };
      // If this process itself was blocked, the response may already be in the socket buffer. `soon` fires
      // after the socket has been read.
      const cancel = this.#clock.timer(timeoutMs, () => this.#clock.soon(() => settle(undefined, true)));
      callCache().then(
        (result) => settle(result, false),
        (error: unknown) => {
          this.#lastFailureReason = (error as Error).message;
          // The Redis server has become a read-only replica. Open the breaker at once: cache hits still succeed
          // there, so the failed writes alone might never open it.
          if (error instanceof CacheDemotedError) this.breaker.trip();
          settle(undefined, false);
        },
      );
    });
  }
}

/** Keeps one write per key in a batch: a removal if there is any, and otherwise the write with the highest sequence. */
function lastOfEachKey(writes: readonly CacheWrite[]): readonly CacheWrite[] {
  const byKey = new Map<RecordKey, CacheWrite>();
  for (const write of writes) {
    const earlierWrite = byKey.get(write.key);
    if (earlierWrite && !earlierWrite.entry) continue;
    if (earlierWrite?.entry && write.entry && earlierWrite.entry.sequence > write.entry.sequence) continue;
    byKey.set(write.key, write);
  }
  return byKey.size === writes.length ? writes : [...byKey.values()];
}

import { NO_SEQUENCE, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { CacheEntry, CacheLookup, CacheMetrics } from '../../ports/cache.ts';
import type { Clock } from '../../ports/clock.ts';
import {
  type ChangesPage,
  type DeadRowCursor,
  type DeadRowPage,
  type Decide,
  type MayStoreIn,
  type PageLimits,
  type RecentRecord,
  type RowPage,
  type ScanLimits,
  type SharedStoreAccess,
  type Store,
  type StoreCommit,
  type StoredRow,
  StoreFailedError,
  type StoreMetrics,
  type UpdateQueue,
} from '../../ports/store.ts';
import { ChangedKeys } from './changed-keys.ts';
import { GuardedCache, type GuardedCacheOptions } from './guarded-cache.ts';
import { CacheCounters } from './metrics.ts';
import { type CommittedUpdate, cacheWritesOf, VALUES_SENT_MAX } from './write-through.ts';

/** Entries dated further in the future than this are ignored: a clock is wrong, so their age is unknown. */
const CLOCK_AHEAD_MS_MAX = 1_000;
/**
 * A node that lags further than this behind the other nodes' commits bypasses the cache. Normally the store and every other
 * node report commits at least twice per second. docs/operations/postgres.md guarantees this bound.
 */
export const COMMIT_LAG_MS_MAX = 2_000;
/**
 * How many of the latest changes a node reads at startup. Cache entries that predate those changes are
 * not trusted. If writes are rare, there are no such entries.
 */
const CHANGES_AT_START = 1_000;
const CHANGES_AT_START_BYTES_MAX = 4 * 1024 * 1024;

export interface CachedStoreOptions extends Omit<GuardedCacheOptions, 'counters'> {
  readonly store: Store;
  /** Entries older than this are not served, even if the cache still has them. */
  readonly ttlMs: number;
  /** Larger records are not cached. */
  readonly valueBytesMax: number;
  /** The other regions whose stores use the same cache server, which may therefore be in any of them. */
  readonly sharedWith?: readonly string[];
}

/**
 * A cache lookup in progress. `result` is cleared on completion, because V8 can keep removed `Map` entries
 * alive until the next major garbage collection.
 */
interface Lookup {
  result: Promise<CacheLookup | undefined> | undefined;
}

/** A read of the store that is in progress. */
interface StoreRead {
  readonly store: StoreId;
  /** The store's claims (replication watermarks) before the read: the result includes at least those writes. */
  readonly claims: VersionVector;
  /** When the read started, on the wall clock and on the monotonic clock respectively. */
  readonly atMs: number;
  readonly startedAtMs: number;
  readonly row: Promise<StoredRow | undefined>;
}

/**
 * A store with a cache in front of `getRecent`. All other calls go to the store. `update` resolves once the
 * cache has this process's changes, or after a timeout. The cache may miss changes, so each entry is also
 * validated against the commits known to this node (docs/internals/decisions.md).
 */
export class CachedStore implements Store {
  /** Set if several nodes share the store's database. */
  readonly shared?: SharedStoreAccess;
  readonly #store: Store;
  readonly #cache: GuardedCache;
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #valueBytesMax: number;
  readonly #sharedWith: readonly string[];
  #mayStoreIn: MayStoreIn = () => false;
  readonly #counters = new CacheCounters();
  /** The sequence of each key's last known change, which reveals stale cache entries. */
  readonly #changed: ChangedKeys;
  readonly #lookups = new Map<RecordKey, Lookup>();
  /** The store's id when `#lookups` were started. If the id changes, new callers must not *join* (share) them. */
  #lookupsStoreId: StoreId | undefined;
  readonly #reads = new Map<RecordKey, StoreRead>();
  /** How many commits are being written to the cache. */
  #cacheWritesInFlight = 0;
  readonly #whenWritten: (() => void)[] = [];
  #isClosed = false;
  /**
   * The store's id when its database was found rolled back (`onRegressed`), for example by a restore. Cache entries
   * under this id may have writes that the database has lost.
   */
  #rolledBackStoreId: StoreId | undefined;
  #closing: Promise<void> | undefined;

  constructor({ store, cache, clock, log, ttlMs, valueBytesMax, timeoutMs, sharedWith = [] }: CachedStoreOptions) {
    this.#sharedWith = sharedWith;
    this.#store = store;
    this.#clock = clock;
    this.#ttlMs = ttlMs;
    this.#valueBytesMax = valueBytesMax;
    this.#cache = new GuardedCache({ cache, clock, log, timeoutMs, counters: this.#counters });
    this.#changed = new ChangedKeys(store.sequence);
    store.onCommit(({ rows }) => {
      for (const { key, sequence } of rows) {
        this.#changed.recordChange(key, sequence);
        this.#reads.delete(key);
      }
    });
    this.#readLatestChanges().catch(() => undefined);
    if (!store.shared) return;
    this.shared = store.shared;
    this.shared.onRegressed(() => {
      this.#rolledBackStoreId = store.id;
    });
  }

  async #readLatestChanges(): Promise<void> {
    const from = Math.max(NO_SEQUENCE, this.#store.sequence - CHANGES_AT_START) as Sequence;
    // Allow twice as many rows as expected, because other nodes may write meanwhile.
    const limits = { rowsMax: 2 * CHANGES_AT_START, bytesMax: CHANGES_AT_START_BYTES_MAX };
    const { rows, isComplete } = await this.#store.changes(from, limits);
    for (const { key, sequence } of rows) this.#changed.recordChange(key, sequence);
    if (isComplete) this.#changed.markCompleteFrom(from);
  }

  restrictCache(mayStoreIn: MayStoreIn): void {
    this.#mayStoreIn = mayStoreIn;
  }

  /** If not, even the key's name stays out of the cache. */
  #mayCache(key: RecordKey): boolean {
    return this.#sharedWith.every((region) => this.#mayStoreIn(key, region));
  }

  get cacheMetrics(): CacheMetrics {
    const { joinedReads, ...otherCounters } = this.#counters;
    const { state, openedCount } = this.#cache.breaker;
    return {
      ...otherCounters,
      savedReads: otherCounters.hits + joinedReads,
      breaker: state,
      breakerOpened: openedCount,
    };
  }

  get cacheProblem(): string | undefined {
    return this.#cache.problem;
  }

  /**
   * Reads a record that may be slightly stale. `isEnough` gets the claims of a cache entry, or of a store read in
   * progress, and decides whether that result is recent enough for the caller.
   */
  async getRecent(key: RecordKey, isEnough?: (claims: VersionVector) => boolean): Promise<RecentRecord> {
    const { id } = this.#store;
    const isUsable = !this.#isClosed && id !== this.#rolledBackStoreId && this.#cache.breaker.isClosed;
    if (!isUsable || this.#isBehind || !this.#mayCache(key)) {
      this.#counters.bypasses += 1;
      return this.#readStore(key, isEnough, undefined);
    }
    const lookup = this.#lookUp(id, key);
    const lookupResult = await lookup.result;
    lookup.result = undefined;
    if (this.#lookups.get(key) === lookup) this.#lookups.delete(key);
    const cachedRecord = lookupResult?.entry && this.#recordIfUsable(id, key, lookupResult.entry, isEnough);
    if (cachedRecord) {
      this.#counters.hits += 1;
      return cachedRecord;
    }
    if (!lookupResult?.entry) this.#counters.misses += 1;
    return this.#readStore(key, isEnough, lookupResult);
  }

  /**
   * While true, other nodes may have changed any key without this node's knowledge. This node knows all commits made
   * before `caughtUpAsOfMs`.
   */
  get #isBehind(): boolean {
    return this.shared !== undefined && this.#isOld(this.shared.caughtUpAsOfMs);
  }

  /** Whether a monotonic time is too long ago to rely on, or is from before the machine last woke from suspension. */
  #isOld(atMs: number): boolean {
    return (
      this.#clock.monotonicMs() - atMs > COMMIT_LAG_MS_MAX ||
      atMs <= (this.shared?.wokeAtMs ?? Number.NEGATIVE_INFINITY)
    );
  }

  /** Concurrent callers for the same key share one lookup. */
  #lookUp(id: StoreId, key: RecordKey): Lookup {
    if (id !== this.#lookupsStoreId) {
      this.#lookups.clear();
      this.#lookupsStoreId = id;
    }
    const inProgress = this.#lookups.get(key);
    if (inProgress) return inProgress;
    const lookup = { result: this.#cache.lookup(id, this.#store.sequence, key) };
    this.#lookups.set(key, lookup);
    return lookup;
  }

  #recordIfUsable(
    id: StoreId,
    key: RecordKey,
    entry: CacheEntry,
    isEnough: ((claims: VersionVector) => boolean) | undefined,
  ): RecentRecord | undefined {
    const ageMs = this.#clock.wallMs() - entry.atMs;
    if (ageMs > this.#ttlMs || ageMs < -CLOCK_AHEAD_MS_MAX || this.#isClosed || this.#store.id !== id) {
      this.#counters.misses += 1;
      return undefined;
    }
    if (!this.#changed.isCurrent(id, key, entry) || (isEnough && !isEnough(entry.claims))) {
      this.#counters.staleRejections += 1;
      return undefined;
    }
    return { record: entry.record, ageMs: Math.max(0, ageMs) };
  }

  /**
   * Reads the store, or joins a read that is in progress if it is recent enough for this caller. `lookupResult` is
   * `undefined` if the cache was bypassed or did not respond. The row is then not cached.
   */
  async #readStore(
    key: RecordKey,
    isEnough: ((claims: VersionVector) => boolean) | undefined,
    lookupResult: CacheLookup | undefined,
  ): Promise<RecentRecord> {
    const inProgress = this.#reads.get(key);
    if (inProgress && this.#canJoin(inProgress, isEnough)) {
      this.#counters.joinedReads += 1;
      const row = await inProgress.row;
      return { record: row?.record, ageMs: Math.ceil(this.#clock.monotonicMs() - inProgress.startedAtMs) };
    }
    const read = this.#startRead(key);
    const row = await read.row;
    if (lookupResult) this.#fill(key, read, row, lookupResult);
    return { record: row?.record, ageMs: 0 };
  }

  /** An old read is not joined: if the store hangs, that read's result may be long out of date. */
  #canJoin({ store, claims, startedAtMs }: StoreRead, isEnough?: (claims: VersionVector) => boolean): boolean {
    if (store !== this.#store.id || this.#isOld(startedAtMs)) return false;
    return !isEnough || isEnough(claims);
  }

  #startRead(key: RecordKey): StoreRead {
    const read: StoreRead = {
      store: this.#store.id,
      // Captured before the read, so the result includes at least these writes.
      claims: this.#claims(),
      atMs: this.#clock.wallMs(),
      startedAtMs: this.#clock.monotonicMs(),
      row: this.#store.getRow(key).finally(() => {
        if (this.#reads.get(key) === read) this.#reads.delete(key);
      }),
    };
    this.#reads.set(key, read);
    return read;
  }

  #claims(): VersionVector {
    const claims = new Map<StoreId, Sequence>();
    for (const [origin, { applied }] of this.#store.positions) if (applied > 0) claims.set(origin, applied);
    if (this.#store.sequence > 0) claims.set(this.#store.id, this.#store.sequence);
    return claims;
  }

  /**
   * Caches the row that was read after a miss or a stale entry. A miss may return a *lease*, the cache's permission to
   * fill that entry. After a miss, only a reader with a lease may do so.
   */
  #fill(
    key: RecordKey,
    { store, claims, atMs }: StoreRead,
    row: StoredRow | undefined,
    lookupResult: CacheLookup,
  ): void {
    if (!lookupResult.lease && !lookupResult.entry) return;
    if (this.#isClosed || store !== this.#store.id || (row && row.record.length > this.#valueBytesMax)) return;
    const sequence = row ? row.sequence : (claims.get(store) ?? NO_SEQUENCE);
    this.#cache.fill(store, { key, lease: lookupResult.lease, entry: { record: row?.record, sequence, claims, atMs } });
  }

  async update<Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result> {
    let update: CommittedUpdate | undefined;
    const recordingDecide: Decide<Result> = (view) => {
      const decision = decide(view);
      const { writes, positions } = decision;
      const { store, nextSequence, claims: applied } = view;
      // `decide` may run several times. The last run is the one that is committed.
      update =
        writes.length === 0
          ? undefined
          : { store, nextSequence, applied, writes, positions, atMs: this.#clock.wallMs() };
      return decision;
    };
    try {
      const result = await this.#store.update(keys, recordingDecide);
      if (update) await this.#writeThrough(update);
      return result;
    } catch (error) {
      // A *doubtful* update may have been committed despite the error, so its keys must be evicted from the cache.
      if (update && error instanceof StoreFailedError && error.isDoubtful) this.#drop(update);
      throw error;
    }
  }

  /**
   * Writes a commit to the cache, or only evicts its keys if it has too many writes. Afterwards, no read in this
   * process returns a result from before the commit.
   */
  async #writeThrough(update: CommittedUpdate): Promise<void> {
    if (update.writes.length > VALUES_SENT_MAX) {
      this.#drop(update);
      return;
    }
    this.#forgetReads(update);
    const writes = cacheWritesOf(update, this.#valueBytesMax).filter(({ key }) => this.#mayCache(key));
    if (writes.length === 0) return;
    this.#cacheWritesInFlight += 1;
    await this.#cache.write(update.store, writes);
    this.#cacheWritesInFlight -= 1;
    if (this.#cacheWritesInFlight === 0) for (const resolve of this.#whenWritten.splice(0)) resolve();
  }

  #drop(update: CommittedUpdate): void {
    this.#forgetReads(update);
    this.#cache.drop(
      update.store,
      update.writes.map(({ key }) => key).filter((key) => this.#mayCache(key)),
    );
  }

  /** Records the update's keys as changed, and stops later reads from joining those that began before the update. */
  #forgetReads({ writes, nextSequence }: CommittedUpdate): void {
    let next: number = nextSequence;
    for (const { key, record } of writes) {
      this.#lookups.delete(key);
      this.#reads.delete(key);
      if (record) this.#changed.recordChange(key, next++ as Sequence);
      else this.#changed.recordRemoval(key, (next - 1) as Sequence);
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Closes the cache last, because the store may still commit writes that the cache needs. */
  async #close(): Promise<void> {
    try {
      await this.#store.close();
      if (this.#cacheWritesInFlight > 0) await new Promise<void>((resolve) => this.#whenWritten.push(resolve));
    } finally {
      await this.#cache.close();
    }
  }

  get id(): StoreId {
    return this.#store.id;
  }

  get isNew(): boolean {
    return this.#store.isNew;
  }

  get queue(): UpdateQueue {
    return this.#store.queue;
  }

  get sequence(): Sequence {
    return this.#store.sequence;
  }

  get positions(): ReadonlyMap<StoreId, StreamPosition> {
    return this.#store.positions;
  }

  get(key: RecordKey): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    return this.#store.get(key);
  }

  getRow(key: RecordKey): Promise<StoredRow | undefined> {
    return this.#store.getRow(key);
  }

  getTogether(keys: readonly RecordKey[]): Promise<readonly (Uint8Array | undefined)[]> | undefined {
    return this.#store.getTogether?.(keys);
  }

  scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    return this.#store.scan(from, to, limits);
  }

  changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    return this.#store.changes(after, limits);
  }

  deadRows(atMs: number, after: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage> {
    return this.#store.deadRows(atMs, after, limits);
  }

  renewId(): Promise<void> {
    return this.#store.renewId();
  }

  forgetPositions(): Promise<void> {
    return this.#store.forgetPositions();
  }

  metadataEntry(name: string): string | undefined {
    return this.#store.metadataEntry(name);
  }

  setMetadataEntry(name: string, text: string): Promise<void> {
    return this.#store.setMetadataEntry(name, text);
  }

  replaceMetadataEntry(name: string, expected: string | undefined, text: string): Promise<boolean> {
    return this.#store.replaceMetadataEntry(name, expected, text);
  }

  requireVersion(version: number): Promise<void> {
    return this.#store.requireVersion(version);
  }

  metrics(): Promise<StoreMetrics> {
    return this.#store.metrics();
  }

  onCommit(listener: (commit: StoreCommit) => void): void {
    this.#store.onCommit(listener);
  }
}

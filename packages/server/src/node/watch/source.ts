// The store's side of a watch. A watcher reads each key from one replica, its *source*, and keeps an *offset* there:
// how far it has read the store's writes (`sequence`), and its expiries (`timeMs`, with `expiredUpTo` as a
// tie-breaker). It repeatedly requests a *page*: the next rows that were written or have expired after the offset.
//
// A page also gives two guarantees: the store's staleness, and a *watermark*, the sequences at which the watcher could
// continue in other stores. If the store can no longer report every change since the offset, as after garbage
// collection, the page instead demands a *reset*: the watcher must fetch the full state again.
// docs/internals/watch.md has the rules.

import { MeridianError } from '@meridian/core/base/errors';
import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { isReadable, uncompressedRowLength } from '@meridian/core/replication/stored-record';
import type { ResetReason } from '@meridian/core/replication/watch/checkpoint';
import { offsetBefore, type SourceOffset } from '@meridian/core/replication/watch/offset';
import { assertInOrder } from '@meridian/core/replication/watch/watch-invariants';
import type { StoreCommit } from '../../ports/store.ts';
import { notReady } from '../runtime/errors.ts';
import type { WatchLimits } from '../runtime/limits.ts';
import type { Clocks, NodeContext } from '../store/context.ts';
import { isWrittenByReplicasOnly, namespaceStalenessMs } from '../store/freshness/staleness.ts';
import { readUntracedRemovalAtMs } from '../store/metadata/removed-summaries.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import type { Strong } from '../strong/strong.ts';
import type { PageRequest, PageRow, WatchPage } from './page.ts';
import { PartialExpiries } from './partial-expiries.ts';
import { isWatchedKey, keyRangeOfScope, SourceRows } from './source-rows.ts';
import type { StrongWatchStaleness } from './strong-watch-staleness.ts';
import type { Watermarks } from './watermarks.ts';

type Dependencies = Clocks &
  Pick<NodeContext, 'bootstrap' | 'catalog' | 'localStore' | 'lostKeys' | 'peers' | 'sleeps' | 'status' | 'store'>;

/** The maximum clock skew between two nodes. An offset that is further ahead comes from a faulty clock. */
const CLOCK_SKEW_MS_MAX = 5_000;

/** A page request that waits for a commit to one of its keys. */
interface Waiter {
  readonly request: PageRequest;
  /** The commits up to this sequence have not touched the request's keys. */
  sequence: Sequence;
  readonly wake: () => void;
}

/** Serves pages of this node's store to watchers on any node. It keeps no per-watcher state between pages. */
export class WatchSource {
  readonly #context: Dependencies;
  readonly #watermarks: Watermarks;
  readonly #watchedFlagWriter: Strong['watchedFlagWriter'];
  readonly #limits: WatchLimits;
  readonly #strongStaleness: StrongWatchStaleness;
  readonly #partialExpiries: PartialExpiries;
  readonly #rows: SourceRows;
  readonly #waiters = new Set<Waiter>();

  constructor(
    context: Dependencies,
    watermarks: Watermarks,
    flags: Strong['watchedFlagWriter'],
    strongStaleness: StrongWatchStaleness,
    limits: WatchLimits,
  ) {
    this.#context = context;
    this.#watermarks = watermarks;
    this.#watchedFlagWriter = flags;
    this.#strongStaleness = strongStaleness;
    this.#limits = limits;
    this.#partialExpiries = new PartialExpiries(limits.partialExpiriesMax);
    this.#rows = new SourceRows(
      context.store,
      { rowsMax: limits.pageRowsMax, bytesMax: limits.pageBytesMax },
      this.#partialExpiries,
    );
  }

  /**
   * Reads the page after `request.from`. If nothing is new, first waits up to `request.waitMs` for a change.
   * @throws REPLICA_UNAVAILABLE, STORE_UNAVAILABLE
   */
  async readPage(request: PageRequest): Promise<WatchPage> {
    const { clock, store } = this.#context;
    const beganAtMs = clock.monotonicMs();
    const namespace = this.#ensureServing(request);
    // Watchers see a strong value only once its row is flagged as chosen. Request that these flags be written at once.
    const flagsWritten = namespace.mode === 'strong' ? this.#watchedFlagWriter.watch(namespace.id) : undefined;
    // A watcher that catches up must see a write that this node has just acknowledged.
    if (request.waitMs === 0) await flagsWritten;
    try {
      if (!request.from) return await this.#currentOffsetPage(request);
      // Go straight to waiting if the watcher has read every write, and is not partway through rows that expire at the
      // same time.
      const isAtEnd =
        request.waitMs > 0 && request.from.sequence === store.sequence && request.from.expiredUpTo === NO_SEQUENCE;
      const first = isAtEnd ? undefined : await this.#read(request, request.from, beganAtMs);
      if (first && (request.waitMs === 0 || first.rows.length > 0 || !first.isComplete)) return first;
      return await this.#read(request, await this.#waitForWatchedCommit(request, first?.to ?? request.from), beganAtMs);
    } catch (error) {
      return rethrowAsMeridianError(error);
    }
  }

  /** A commit only wakes the waiters. They read its rows from the store, which may have newer rows by then. */
  onCommit({ from, upTo, rows, listsAllRows }: StoreCommit): void {
    for (const waiter of this.#waiters) {
      if (upTo <= waiter.sequence) continue;
      // If the commit lists only some of its rows, or follows a gap, a wanted key may have changed unnoticed.
      if (!listsAllRows || from > waiter.sequence || rows.some(({ key }) => isWatchedKey(waiter.request, key)))
        waiter.wake();
      else waiter.sequence = upTo;
    }
  }

  stop(): void {
    for (const waiter of this.#waiters) waiter.wake();
  }

  /** Waits for a commit with a wanted row, and returns the offset before it. */
  #waitForWatchedCommit(request: PageRequest, offset: SourceOffset): Promise<SourceOffset> {
    const { clock, store } = this.#context;
    if (store.sequence > offset.sequence) return Promise.resolve(offset);
    return new Promise((resolve) => {
      const wake = (): void => {
        cancelTimer();
        this.#waiters.delete(waiter);
        resolve({ ...offset, sequence: waiter.sequence });
      };
      const waiter: Waiter = { request, sequence: offset.sequence, wake };
      const cancelTimer = clock.timer(request.waitMs, wake);
      this.#waiters.add(waiter);
    });
  }

  #ensureServing(request: PageRequest): Namespace {
    const { catalog, store, status, lostKeys } = this.#context;
    const namespace = catalog.byId(request.namespace);
    // A store serves watchers only while it may count in quorums (`mayVote`).
    if (store.id !== request.store || !status.mayVote) throw notReady();
    if (!namespace || namespace === 'dropped')
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        'The watched namespace was dropped, or its creation has not reached this store yet. Try again later.',
      );
    // Throws if the range includes keys whose data this store has lost.
    for (const scope of request.keys.scopes) lostKeys.rejectIfLost(...keyRangeOfScope(request, scope));
    return namespace;
  }

  /** A page without rows, whose `to` is the store's current offset. `initialScanFrom: null` starts no scan of keys. */
  async #currentOffsetPage(request: PageRequest): Promise<WatchPage> {
    const { store, clusterClock, catalog } = this.#context;
    await store.shared?.refresh();
    this.#ensureServing(request);
    const clockMs = clusterClock.wallMs();
    const untracedRemovalTimeSum = sumOf(this.#untracedTimes(request, clockMs));
    const to = {
      sequence: store.sequence,
      timeMs: clockMs + 1,
      expiredUpTo: NO_SEQUENCE,
      untracedRemovalTimeSum,
      initialScanFrom: null,
    };
    const { epoch } = catalog.layout;
    return {
      reset: null,
      rows: [],
      to,
      isComplete: false,
      clockMs,
      watermark: EMPTY_VECTOR,
      epoch,
      waitedMs: 0,
      stalenessMs: null,
    };
  }

  async #read(request: PageRequest, from: SourceOffset, beganAtMs: number): Promise<WatchPage> {
    const { store, catalog, clock, clusterClock } = this.#context;
    const namespace = this.#ensureServing(request);
    // Determine the guarantees first. Rows that are read afterwards are at least as new as the guarantees say.
    const guarantees = {
      clockMs: clusterClock.wallMs(),
      watermark: this.#watermarks.watermarkFor(namespace, request.unrelated),
      epoch: catalog.layout.epoch,
      waitedMs: Math.floor(clock.monotonicMs() - beganAtMs),
      stalenessMs:
        namespace.mode === 'strong'
          ? this.#strongStaleness.stalenessMs(request)
          : this.#eventualStalenessMs(namespace, request),
    };
    const batch = await this.#rows.readAfter(request, from, guarantees.clockMs);
    // Garbage collection may remove rows during the read, so check for a reset only afterwards. In a shared store,
    // another node may have removed them, so first reread the metadata, accepting no cached copy (0 ms).
    await store.shared?.refreshMetadata(0);
    this.#ensureServing(request);
    // Two phases of a layout change (`epoch`) have passed during the read, so rows may have moved to other stores.
    if (catalog.layout.epoch > guarantees.epoch + 1) throw notReady();
    const untracedTimes = this.#untracedTimes(request, guarantees.clockMs);
    const to = { ...batch.to, untracedRemovalTimeSum: sumOf(untracedTimes) };
    // `disk`: the store is behind the watcher's offset, so it has lost data.
    const reset =
      to.sequence < from.sequence
        ? 'disk'
        : this.#findResetReason(request, from, to, untracedTimes, guarantees.clockMs);
    if (reset) return { ...guarantees, reset, rows: [], to: from, isComplete: false };
    assertInOrder(batch.rows, from);
    const rows = this.#rowsThatFitInPage(batch.rows);
    const next = batch.rows[rows.length];
    const servedRows = rows.filter((row) => this.#admitRow(row, guarantees.clockMs));
    return {
      ...guarantees,
      reset,
      rows: servedRows,
      to: next ? offsetBefore(next, { ...from, untracedRemovalTimeSum: to.untracedRemovalTimeSum }, to) : to,
      isComplete: batch.isComplete && !next,
    };
  }

  /**
   * The store's replication lag. It ignores the `unrelated` stores, which hold none of the watched keys, except while a
   * store may have writes to keys that it does not hold, as during a layout change.
   */
  #eventualStalenessMs(namespace: Namespace, { unrelated }: PageRequest): number | null {
    if (!unrelated?.length || !isWrittenByReplicasOnly(this.#context, namespace))
      return namespaceStalenessMs(this.#context, namespace);
    const writers = this.#context.peers.otherStores().flatMap(([name]) => (unrelated.includes(name) ? [] : [name]));
    return namespaceStalenessMs(this.#context, namespace, writers);
  }

  /** `clock`: the offset's time is too far ahead. `removed`: the watcher may have missed a deletion or an expiry. */
  #findResetReason(
    { namespace }: PageRequest,
    from: SourceOffset,
    to: SourceOffset,
    untracedTimes: readonly number[],
    clockMs: number,
  ): ResetReason | null {
    if (from.timeMs > clockMs + CLOCK_SKEW_MS_MAX) return 'clock';
    // Among the rows that garbage collection has removed, `upTo` is the highest sequence, and `expiredUpToMs` the
    // latest expiry time.
    const { upTo = 0, expiredUpToMs = 0 } = this.#context.localStore.removalSummaryOf(namespace) ?? {};
    if (upTo > from.sequence) return 'removed';
    if (expiredUpToMs >= from.timeMs && expiredUpToMs <= clockMs + CLOCK_SKEW_MS_MAX) return 'removed';
    // The expiries of parts of rows, such as single siblings, are tracked only in memory, and may have been evicted.
    if (this.#partialExpiries.hasEvictedBetween(namespace, from.timeMs, to.timeMs)) return 'removed';
    // Was there an untraced removal (see `#untracedTimes`) since the watcher's last page? The offset has the sum of the
    // times as of that page, and any new removal changes the sum. A watcher that is new to this store has no sum
    // (`null`), so it is reset if the last such removal may be later than its offset's time.
    const isUntraced =
      from.untracedRemovalTimeSum === null
        ? Math.max(...untracedTimes) > from.timeMs - CLOCK_SKEW_MS_MAX
        : from.untracedRemovalTimeSum !== sumOf(untracedTimes);
    return isUntraced ? 'removed' : null;
  }

  /**
   * Most removals can be compared with an offset, by the removed row's sequence or expiry time. An *untraced* removal
   * cannot. This returns a time for the last removal of each kind, or 0 if there was none:
   * 1. A value whose tombstone this store never held, so that the delete has no sequence here.
   * 2. A strong key whose delete was known only in memory, so that its row showed watchers the old value to the end.
   * 3. A row whose expiry time is far in the future, and so came from a faulty clock.
   */
  #untracedTimes({ namespace }: PageRequest, clockMs: number): readonly number[] {
    const { unshownAtMs = 0, expiredUpToMs = 0 } = this.#context.localStore.removalSummaryOf(namespace) ?? {};
    return [
      readUntracedRemovalAtMs(this.#context.store),
      unshownAtMs,
      expiredUpToMs > clockMs + CLOCK_SKEW_MS_MAX ? expiredUpToMs : 0,
    ];
  }

  /** Values count with their uncompressed size, because the watcher's node will decompress them. */
  #rowsThatFitInPage(rows: readonly PageRow[]): readonly PageRow[] {
    let bytes = 0;
    const end = rows.findIndex(({ record }) => {
      const isFull = bytes >= this.#limits.pageBytesMax;
      bytes += isFull ? 0 : uncompressedRowLength(record);
      return isFull;
    });
    return end < 0 ? rows : rows.slice(0, end);
  }

  /**
   * Returns whether to serve the row, and if so remembers when its parts, such as single siblings, expire. A corrupt
   * row is omitted. It is repaired from the other replicas, and then arrives as a change.
   */
  #admitRow(row: PageRow, clockMs: number): boolean {
    invariant(!isIdempotencyRecordKey(row.key), 'rule 9 of transactions: watchers get no idempotency records');
    if (this.#context.localStore.blindDeletes.has(row.key, row.record)) return false;
    const isIntact = isReadable(row.record);
    if (isIntact) this.#partialExpiries.onServed(row, clockMs);
    else this.#context.localStore.onCorrupt(row.key);
    return isIntact;
  }
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + Math.floor(number), 0);
}

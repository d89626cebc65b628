// Reads changes for watchers that are behind, until they can join a *feed*: the stream that caught-up watchers share.
// A watcher reads each key from one replica, its *source*, in *pages* (batches of changed rows), and has an *offset*
// (read position) in each source. A *view* is one choice of sources for a namespace, and a watcher *moves* when its
// sources change. A watcher that can neither resume nor move is *reset*: it gets the full state again.
// A *partial expiry* is the time at which part of a key, such as one sibling, expires while the rest remains.
// A *checkpoint* holds a watcher's offsets, and reaches the client as a cursor. The event `ready` tells the client that
// it has caught up.

import type { StoreId } from '@meridian/core/base/ids';
import {
  awaitsPartialExpiry,
  cursorActionFor,
  isInInitialScan,
  pickCursorBasis,
  type ResetReason,
  type SinglePartitionInfo,
} from '@meridian/core/replication/watch/checkpoint';
import { offsetBefore, type SourceOffset } from '@meridian/core/replication/watch/offset';
import { isInScope } from '@meridian/core/replication/watch/scope';
import { assertValidContinuation } from '@meridian/core/replication/watch/watch-invariants';
import type { Clock } from '../../ports/clock.ts';
import { yieldToOthers } from '../runtime/timing.ts';
import type { Moves } from './moves.ts';
import type { WantedKeys } from './page.ts';
import { type FetchedPage, lastPartialExpiryOf, type PageEntry, type PageFetcher } from './pages.ts';
import {
  offsetInSource,
  progressAfterPage,
  progressFromCheckpoint,
  type WatchProgress,
  withOffset,
  withPartialExpiry,
} from './progress.ts';
import { PartialExpiryScan } from './review.ts';
import type { NamespaceView, Views } from './views.ts';
import type { Watcher } from './watcher.ts';

/**
 * The retry delay after a source has failed or requested a reset, and while its clock is behind the watcher's offset.
 */
const RETRY_MS = 100;

/** What a watcher does after one step: keep reading, read again after a pause, wait for its client, or join a feed. */
type StepOutcome = 'again' | 'later' | 'blocked' | 'caught up';

interface CatchUpDependencies {
  readonly clock: Clock;
  readonly views: Views;
  readonly moves: Moves;
  readonly pages: PageFetcher;
  readonly readersMax: number;
  readonly onReset: () => void;
  readonly onCaughtUp: (watcher: Watcher, view: NamespaceView, progress: WatchProgress) => void;
}

/**
 * Catches up watchers that are new, have moved to other sources, or were too slow for their feed. Each
 * reads its own pages, and only a few read concurrently.
 */
export class WatcherCatchUp {
  readonly #dependencies: CatchUpDependencies;
  /** In the order in which they will be served. */
  readonly #waiting = new Set<Watcher>();
  #activeReaders = 0;

  constructor(dependencies: CatchUpDependencies) {
    this.#dependencies = dependencies;
  }

  add(watcher: Watcher): void {
    if (watcher.isClosed) return;
    this.#waiting.add(watcher);
    if (this.#activeReaders < this.#dependencies.readersMax) void this.#read();
  }

  addWhenWritable(watcher: Watcher): void {
    watcher.whenWritable(() => this.add(watcher));
  }

  async #read(): Promise<void> {
    const { clock } = this.#dependencies;
    this.#activeReaders += 1;
    for (const watcher of this.#waiting) {
      this.#waiting.delete(watcher);
      // A store may respond without yielding to the event loop, which would starve requests.
      await yieldToOthers(clock);
      const next = await this.#step(watcher).catch((error: unknown) => watcher.fail(error));
      if (next === 'again') this.#waiting.add(watcher);
      if (next === 'later') clock.timer(RETRY_MS, () => this.add(watcher));
      if (next === 'blocked') this.addWhenWritable(watcher);
    }
    this.#activeReaders -= 1;
  }

  /** Reads one page from each source. */
  async #step(watcher: Watcher): Promise<StepOutcome> {
    if (!watcher.canReceiveEvents()) return 'blocked';
    const { views, moves, pages } = this.#dependencies;
    // `own` is the watcher's progress. A watcher without progress has a string instead: the reason why it needs the
    // full state, or `now` if it wants only future changes.
    // A *detour* is a view whose sources are not the nearest replicas.
    const { namespace, progressOrReason: own } = watcher;
    const { scope } = watcher.request;
    const next =
      typeof own === 'string' || !watcher.allowsDetours
        ? views.nearestView(namespace, scope)
        : moves.chooseNextView(namespace, scope, own.checkpoint, watcher.view);
    if (next instanceof Promise) return next.then(() => 'again');
    // `focus` is set if all watched keys are in one partition.
    const { view, focus } = next;
    watcher.view = view;
    const keys: WantedKeys = { scopes: [scope], has: (key) => isInScope(key, scope) };
    const startProgress = await this.#resolveOffsets(watcher, view, keys, focus);
    if (!startProgress) return 'later';
    // A source learns partial expiries only from the rows that it serves, and forgets them when it restarts. So if the
    // watcher still awaits one, and its sources have changed or restarted (`sourceProcesses`), they must first scan
    // the watcher's keys.
    if (
      watcher.expiriesKnownTo !== view.sourceProcesses &&
      view.definition.mode === 'eventual' &&
      awaitsPartialExpiry(startProgress.checkpoint)
    )
      return this.#scanForPartialExpiries(watcher, view, keys, startProgress);
    watcher.expiriesKnownTo = view.sourceProcesses;
    watcher.partialExpiryScan = undefined;
    const fetchedPages = await Promise.all(
      view.sources.map((source) => pages.fetch(view, source, keys, offsetInSource(startProgress, source))),
    );
    for (const page of fetchedPages) {
      if (page?.reset) {
        watcher.progressOrReason = page.reset;
        return 'later';
      }
      if (page && !(await this.#deliver(watcher, view, page, keys))) return 'blocked';
    }
    if (fetchedPages.includes(undefined)) return 'later';
    // A page is complete if it reaches the end of its source's changes.
    if (!fetchedPages.every((page) => page?.isComplete)) return 'again';
    const progress = watcher.progressOrReason as WatchProgress;
    if (!watcher.isReady) {
      // A store that has just restarted may lag. At `ready`, the client would treat the keys that it lacks as absent.
      // So wait while a source does not know how stale it is (`freshAtMs` is `null`).
      const mayLackKeys = watcher.receivesFullState && views.hasJustRestarted;
      if (mayLackKeys && fetchedPages.some((page) => page?.freshAtMs === null)) return 'later';
      watcher.sendReady(progress);
    }
    // Say the watcher has seen the expiries up to 12:00:02 at a source with a fast clock, and its new source's clock
    // reads 12:00:00. Its TTLs are then evaluated at 12:00:02, so it cannot share the feed's pages until that time.
    if (fetchedPages.some((page) => page && page.ttlEvaluatedAtMs > page.clockMs)) return 'later';
    if (!watcher.isClosed) this.#dependencies.onCaughtUp(watcher, view, progress);
    return 'caught up';
  }

  /**
   * Runs one step of a `PartialExpiryScan`: a scan of the watcher's keys that sends no events, and from which the
   * sources learn their partial expiries. The watcher's offsets do not advance meanwhile, so it receives the expiries
   * from that period afterwards.
   */
  async #scanForPartialExpiries(
    watcher: Watcher,
    view: NamespaceView,
    keys: WantedKeys,
    progress: WatchProgress,
  ): Promise<StepOutcome> {
    const review = watcher.partialExpiryScan?.view === view ? watcher.partialExpiryScan : new PartialExpiryScan(view);
    watcher.partialExpiryScan = review;
    if (!(await review.readNextPages(this.#dependencies.pages, keys))) return 'later';
    if (review.isDone) {
      watcher.progressOrReason = {
        ...progress,
        checkpoint: { ...progress.checkpoint, lastPartialExpiryMs: review.lastPartialExpiryMs },
      };
      watcher.expiriesKnownTo = view.sourceProcesses;
    }
    return 'again';
  }

  /** Finds the watcher's offsets in the sources of this view. Returns `undefined` if a source has not responded. */
  async #resolveOffsets(
    watcher: Watcher,
    view: NamespaceView,
    keys: WantedKeys,
    focus?: SinglePartitionInfo,
  ): Promise<WatchProgress | undefined> {
    const { progressOrReason } = watcher;
    if (typeof progressOrReason === 'string') return this.#startFromScratch(watcher, view, keys, progressOrReason);
    const step = cursorActionFor(progressOrReason.checkpoint, view, focus);
    if (step.kind === 'reset') return this.#startFromScratch(watcher, view, keys, step.reason);
    assertValidContinuation(progressOrReason.checkpoint, step, view);
    watcher.progressOrReason =
      step.kind === 'stays'
        ? { ...progressOrReason, checkpoint: step.checkpoint }
        : progressFromCheckpoint(step.checkpoint);
    if (step.kind === 'moves') watcher.sendControl({ type: 'moved' }, step.checkpoint);
    return watcher.progressOrReason;
  }

  /**
   * Starts the watcher from scratch. The offsets are taken before the first key is read, so that no change during the
   * key scan is missed. `why` is `now` if it wants only future changes, `start` if it is new and has no cursor, and
   * otherwise says why its cursor is unusable.
   */
  async #startFromScratch(
    watcher: Watcher,
    view: NamespaceView,
    keys: WantedKeys,
    why: ResetReason | 'now',
  ): Promise<WatchProgress | undefined> {
    const offsets = new Map<StoreId, SourceOffset>();
    for (const page of await Promise.all(
      // With an offset of `null`, the page has only the source's current offset (`to`).
      view.sources.map((source) => this.#dependencies.pages.fetch(view, source, keys, null)),
    )) {
      if (!page) return undefined;
      // `initialScanFrom: ''` starts a scan of all keys at the first key. `null` means no scan.
      offsets.set(page.source, { ...page.to, initialScanFrom: why === 'now' ? null : '' });
    }
    // The cursor's *basis* identifies the namespace, layout and sources. There is no *watermark* yet: the positions at
    // which the watcher could resume in other stores.
    const progress = progressFromCheckpoint({
      ...pickCursorBasis(view),
      offsets,
      watermark: undefined,
      lastPartialExpiryMs: 0,
    });
    watcher.progressOrReason = progress;
    watcher.isReady = false;
    watcher.receivesFullState = why !== 'now';
    if (why !== 'now') watcher.sendControl({ type: 'reset', reason: why }, progress.checkpoint);
    if (why !== 'now' && why !== 'start') this.#dependencies.onReset();
    return progress;
  }

  /** Returns whether the client accepted the whole page. */
  async #deliver(watcher: Watcher, view: NamespaceView, page: FetchedPage, keys: WantedKeys): Promise<boolean> {
    const entries = await this.#dependencies.pages.renderEntries(view, page, keys, watcher.request.withValues);
    const startProgress = withPartialExpiry(watcher.progressOrReason as WatchProgress, lastPartialExpiryOf(entries));
    const endProgress = progressAfterPage(startProgress, page, view.epoch);
    const progressBefore = (entry: PageEntry): WatchProgress =>
      withOffset(startProgress, page.source, offsetBefore(entry, offsetInSource(startProgress, page.source), page.to));
    // Until `ready`, each event gets its own cursor, so that a client that accepts only a few events per connection
    // still makes progress. The exception is the scan of all keys: the full state must be received in one go.
    const hasCursorPerEvent = !watcher.isReady && !isInInitialScan(startProgress.checkpoint);
    const firstUnsent = watcher.deliver(
      entries,
      endProgress.checkpoint,
      hasCursorPerEvent ? (entry) => progressBefore(entry).checkpoint : undefined,
    );
    watcher.progressOrReason = firstUnsent ? progressBefore(firstUnsent) : endProgress;
    return !firstUnsent;
  }
}

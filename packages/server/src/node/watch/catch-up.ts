// Brings a watcher up to date if it is new, has switched replicas, or has fallen behind (docs/internals/watch.md).
//
// A watcher reads each key from one replica, the key's *source*. A *view* is the choice of sources for a namespace. The
// watcher's *checkpoint*, which its client receives as a cursor, holds an *offset* (read position) per source.
//
// Catching up is a loop. Each pass chooses a view, finds the watcher's offsets in its sources, and delivers one *page*
// (batch of changed rows) from each source. If the old offsets are of no use, the watcher is *reset*: it starts with a
// scan of all its keys. Once all sources are read to the end, the client gets the event `ready`, and the watcher joins
// a *feed*, which reads each page once for all caught-up watchers.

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
import { PartialExpiryScan } from './partial-expiry-scan.ts';
import {
  offsetInSource,
  progressAfterPage,
  progressFromCheckpoint,
  type WatchProgress,
  withOffset,
  withPartialExpiry,
} from './progress.ts';
import type { NamespaceView, Views } from './views.ts';
import type { Watcher } from './watcher.ts';

/** The pause after the outcome `later`, as when a source has not responded. */
const RETRY_MS = 100;

/** What follows a pass: the next pass, at once or after a pause; waiting for the client; or joining a feed. */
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

/** Gives each waiting watcher one pass in turn. At most `readersMax` passes run concurrently. */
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

  /** Runs one pass for the watcher. */
  async #step(watcher: Watcher): Promise<StepOutcome> {
    if (!watcher.canReceiveEvents()) return 'blocked';
    const { views, moves, pages } = this.#dependencies;
    // A watcher that has no progress yet has a string in its place (see `#startFromScratch`), and takes the nearest
    // sources. Others may be better off with more distant sources, a *detour*, which `moves` decides.
    const { namespace, progressOrReason: own } = watcher;
    const { scope } = watcher.request;
    const next =
      typeof own === 'string' || !watcher.allowsDetours
        ? views.nearestView(namespace, scope)
        : moves.chooseNextView(namespace, scope, own.checkpoint, watcher.view);
    if (next instanceof Promise) return next.then(() => 'again');
    const { view, focus } = next;
    watcher.view = view;
    const keys: WantedKeys = { scopes: [scope], has: (key) => isInScope(key, scope) };
    const startProgress = await this.#resolveOffsets(watcher, view, keys, focus);
    if (!startProgress) return 'later';
    // In a *partial expiry*, one sibling of a key expires while another remains, which must cause an event. No index
    // lists these times: a source notes them in memory as it serves rows. So if one is still ahead, and the processes
    // that noted it (`expiriesKnownTo`) are not the current sources' processes, the sources must first rescan the keys.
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
      // After a reset, the client treats each key that has not arrived by `ready` as absent. A store that has just
      // restarted may lack keys, so wait until every source knows how fresh it is.
      const mayLackKeys = watcher.receivesFullState && views.hasJustRestarted;
      if (mayLackKeys && fetchedPages.some((page) => page?.freshAtMs === null)) return 'later';
      watcher.sendReady(progress);
    }
    // Say a former source with a fast clock has shown the watcher the expiries up to 12:00:02, and the new source's
    // clock reads 12:00:00. The feed's pages could show expired values again, so the watcher joins only at 12:00:02.
    if (fetchedPages.some((page) => page && page.ttlEvaluatedAtMs > page.clockMs)) return 'later';
    if (!watcher.isClosed) this.#dependencies.onCaughtUp(watcher, view, progress);
    return 'caught up';
  }

  /**
   * Rescans one page per source, so that the sources note the partial expiries. This sends no events and leaves the
   * watcher's offsets unchanged, so expiries that occur during the scan are delivered afterwards.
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

  /**
   * Finds the watcher's offsets in the sources of this view. The watcher `stays` at its offsets if the sources are the
   * same, `moves` if its checkpoint says where to resume in the new sources, and is otherwise reset. `focus` describes
   * the partition, if all watched keys are in one. Returns `undefined` if a source has not responded.
   */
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
   * Starts the watcher at the sources' current offsets. `why` is `now` if the client wants only future changes.
   * Otherwise all keys are scanned too, because the client has no cursor (`start`) or an unusable one. The offsets are
   * taken before the scan, so that no change during the scan is missed.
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
    // The basis identifies the namespace, layout and sources for which the offsets hold. The watermark, which says
    // where to resume in other stores, arrives with later pages.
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

// The entry file of watch/, which serves watches and long polls. See docs/internals/watch.md for the rules.
//
// A watcher reads each key from one replica, the key's *source*, in *pages* (batches of changed rows). A *view* is one
// choice of sources for a namespace. A new watcher reads its own pages until it has caught up (`WatcherCatchUp`). It
// then joins the `Feed` of its view, which fetches each page once for all its watchers.
//
// The watcher's positions in its sources are its *checkpoint*, which the client holds as a signed *cursor*. Each store
// numbers its rows differently, so to *move* to another source, a watcher needs a matching position there
// (`Watermarks`). Without one it is *reset*, and gets the full state again. To avoid resets, `Moves` may keep a watcher
// on a *detour*: a view whose sources are not the nearest replicas.

import { MeridianError } from '@meridian/core/base/errors';
import { recordKey, storeNameOf } from '@meridian/core/base/ids';
import type { StoreCommit } from '../../ports/store.ts';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { DeciderReads } from '../eventual/decider-reads.ts';
import type { KeyValues } from '../kv/key-values.ts';
import type { Listing } from '../kv/listing/listing.ts';
import type { Tokens } from '../kv/tokens.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import { Deadline } from '../runtime/deadline.ts';
import type { WatchLimits } from '../runtime/limits.ts';
import { inBackground, yieldToOthers } from '../runtime/timing.ts';
import { ExpectedRejection } from '../service/expected-rejection.ts';
import type { RequestOptions } from '../service/request.ts';
import type {
  LongPollOptions,
  LongPollResult,
  Watch,
  WatchRequest,
  WatchService,
  WatchSink,
} from '../service/watch.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import { awaitsWatermark } from './awaited-watermarks.ts';
import { WatcherCatchUp } from './catch-up.ts';
import { Cursors } from './cursors.ts';
import { Departure } from './departure.ts';
import { Feed, type FeedDependencies } from './feed.ts';
import { Moves } from './moves.ts';
import { toWantedKeys } from './page.ts';
import { PageFetcher } from './pages.ts';
import { progressFromCheckpoint, type WatchProgress } from './progress.ts';
import { reachableReplicaFraction } from './reach.ts';
import { WatchSource } from './source.ts';
import { type StrongStalenessDependencies, StrongWatchStaleness } from './strong-watch-staleness.ts';
import { type NamespaceView, type ViewDependencies, Views } from './views.ts';
import { readWhenChanged } from './waiting-read.ts';
import { Watcher, type WatcherDependencies } from './watcher.ts';
import { WatcherLimit } from './watcher-limit.ts';
import { Watermarks } from './watermarks.ts';

type Dependencies = ViewDependencies &
  Pick<
    NodeContext,
    | 'bootstrap'
    | 'localStore'
    | 'lostKeys'
    | 'calls'
    | 'clusterClock'
    | 'lifecycle'
    | 'sleeps'
    | 'log'
    // Signs cursors.
    | 'seal'
    // Tells `Watermarks` whether stores may differ in ways that replication does not fix, as during an import.
    | 'unstreamedDifferences'
    | 'valueCompressor'
  >;

interface WatchCollaborators extends StrongStalenessDependencies {
  readonly namespaces: Namespaces;
  /**
   * Watchers see a strong value only once its row has a flag which says that Paxos chose it. Flags are normally written
   * after a few seconds. `watchedFlagWriter` writes those of watched namespaces at once.
   */
  readonly strong: StrongStalenessDependencies['strong'] & Pick<Strong, 'watchedFlagWriter' | 'requests'>;
  /**
   * Used only to release a reservation of an eventual key. The key's *decider*, the replica that orders its
   * read-modify-writes in this region, holds the reservation.
   */
  readonly deciderReads: DeciderReads;
  readonly keyValues: KeyValues;
  readonly listing: Pick<Listing, 'waitForSession'>;
  readonly tokens: Tokens;
}

/** The watchers of this node. Its `WatchSource` also serves this store's pages to the watchers of other nodes. */
export class Watches implements WatchService {
  readonly calls: CallHandlers<'watch'> = {
    watch: async ({ namespace, store, scopes, from, waitMs, unrelated }) =>
      await this.#source.readPage({ namespace, store, keys: toWantedKeys(scopes), from, waitMs, unrelated }),
  };
  readonly #context: Dependencies;
  readonly #collaborators: WatchCollaborators;
  readonly #limits: WatchLimits;
  readonly #watermarks: Watermarks;
  readonly #source: WatchSource;
  readonly #views: Views;
  readonly #catchUp: WatcherCatchUp;
  readonly #watcherDependencies: WatcherDependencies;
  readonly #feedDependencies: FeedDependencies;
  readonly #watcherLimit: WatcherLimit;
  readonly departure: Departure;
  readonly #feeds = new Map<NamespaceView, Feed>();
  #resets = 0;
  #isSendingProgress = false;

  constructor(context: Dependencies, collaborators: WatchCollaborators, limits: WatchLimits) {
    const { clock, sleeps, log, seal, hashes } = context;
    this.#context = context;
    this.#collaborators = collaborators;
    this.#limits = limits;
    this.#watcherLimit = new WatcherLimit(limits.watchersMax);
    this.departure = new Departure(context, () => this.#endWatches(departingError()));
    this.#watermarks = new Watermarks(context);
    this.#source = new WatchSource(
      context,
      this.#watermarks,
      collaborators.strong.watchedFlagWriter,
      new StrongWatchStaleness(context, collaborators),
      limits,
    );
    const views = new Views(context);
    const pages = new PageFetcher(context, this.#source, views, collaborators.tokens);
    const catchUp = new WatcherCatchUp({
      clock,
      views,
      moves: new Moves(views, pages),
      pages,
      readersMax: limits.readersMax,
      onReset: () => this.#resets++,
      onCaughtUp: (...caughtUp) => this.#joinFeed(...caughtUp),
    });
    this.#views = views;
    this.#catchUp = catchUp;
    this.#watcherDependencies = {
      clock,
      sleeps,
      cursors: new Cursors(seal, hashes),
      batchBytesMax: limits.batchBytesMax,
      reachableFraction: (name) => this.#reachIn(name),
      onEnd: (watcher) => this.#watcherLimit.remove(watcher),
    };
    this.#feedDependencies = {
      clock,
      log,
      pages,
      catchUp,
      // A feed yields to other work each time it has sent a page to this many watchers.
      watchersPerTimeSlice: limits.watchersPerTimeSlice,
      isCurrent: (view) => views.isCurrent(view),
      onEnd: (feed) => this.#feeds.delete(feed.view),
    };
  }

  metrics(): { readonly watchers: number; readonly resets: number } {
    return { watchers: this.#watcherLimit.slotsInUse, resets: this.#resets };
  }

  /** Whether a layout change would reset watchers that read this store, if it switched to the new replicas now. */
  awaitsWatermark(): boolean {
    const { watchedFlagWriter } = this.#collaborators.strong;
    return awaitsWatermark(this.#context, this.#watermarks, (id) => watchedFlagWriter.isWatched(id));
  }

  /** Opens a client's watch, which may take detours. */
  async open(namespace: string, watchRequest: WatchRequest, sink: WatchSink, options: RequestOptions): Promise<Watch> {
    if (options.level === 'session') await this.#waitForSession(namespace, watchRequest, options);
    return await this.#open(namespace, watchRequest, sink, options, true);
  }

  /** Waits until the nearest sources have what the session has seen. A session token names no write of a strong key. */
  async #waitForSession(name: string, { scope }: WatchRequest, options: RequestOptions): Promise<void> {
    const { namespaces, listing } = this.#collaborators;
    const namespace = await namespaces.find(name, options);
    if (namespace.mode === 'strong') return;
    const sources = new Set(this.#views.nearestView(name, scope).view.sourceByPartition);
    const keys = scope.isPrefix ? { prefix: scope.text } : { prefix: scope.text, end: `${scope.text}\0` };
    await listing.waitForSession(namespace, keys, Array.from(sources, storeNameOf), options);
  }

  async #open(
    namespace: string,
    watchRequest: WatchRequest,
    sink: WatchSink,
    options: RequestOptions,
    takesDetours: boolean,
  ): Promise<Watch> {
    const { cursors } = this.#watcherDependencies;
    const { cursor } = watchRequest;
    await this.#collaborators.namespaces.find(namespace, options);
    const checkpoint =
      cursor && cursor !== 'now'
        ? cursors.decodeCursor(cursor, cursors.computeScopeTag(namespace, watchRequest.scope))
        : undefined;
    // Throws if the keys cannot be watched from this node at the moment.
    this.#views.nearestView(namespace, watchRequest.scope);
    // A client that seeks a better-connected node sends the reach of its current node, which this node must exceed.
    if (
      watchRequest.reachableFractionAbove !== undefined &&
      this.#reachIn(namespace) <= watchRequest.reachableFractionAbove
    )
      throw new ExpectedRejection(
        'REPLICA_UNAVAILABLE',
        "The watch was not moved to this node, because this node cannot reach more replicas than the watcher's current node. Keep the current connection.",
      );
    this.#ensureRunning();
    // Without a checkpoint, the watcher gets only future changes (`now`), or the full state. In that case the value
    // says why: the client's cursor is unusable (`cursor`), or it sent none (`start`).
    const startWithoutCheckpoint = cursor === 'now' ? 'now' : cursor ? 'cursor' : 'start';
    const watcher = new Watcher(
      namespace,
      watchRequest,
      checkpoint ? progressFromCheckpoint(checkpoint) : startWithoutCheckpoint,
      sink,
      options,
      this.#watcherDependencies,
    );
    watcher.allowsDetours = takesDetours;
    this.#watcherLimit.add(watcher);
    this.#catchUp.add(watcher);
    return watcher;
  }

  /**
   * A long poll: a read that waits until the key changes. The meaning of a `reservationName` depends on the mode:
   * - Strong: the client waits for a lock. It queues for a reservation to create the key, and reads the key once that
   *   wait is over. If the queue cannot be used, an ordinary long poll follows.
   * - Eventual: the client reserved the key in an earlier read, so that other writes wait for its own. It now gives up
   *   the reservation without writing, and an ordinary long poll follows.
   */
  readWhenChanged(
    namespace: string,
    key: string,
    waiting: LongPollOptions,
    options: RequestOptions,
  ): Promise<LongPollResult> {
    return this.departure.runLongPoll(waiting, (endable) => this.#longPoll(namespace, key, endable, options));
  }

  async #longPoll(
    namespace: string,
    key: string,
    waiting: LongPollOptions,
    { reservationName, ...options }: RequestOptions,
  ): Promise<LongPollResult> {
    const { catalog, clock } = this.#context;
    const definition = reservationName === undefined ? undefined : catalog.get(namespace);
    if (reservationName !== undefined && definition?.mode === 'eventual')
      this.#collaborators.deciderReads.endReservation([recordKey(definition.id, key)], reservationName, options);
    if (definition?.mode !== 'strong') return this.#readWhenChanged(namespace, key, waiting, options);
    const deadline = new Deadline(clock, waiting.waitMs);
    const waitInQueue = (ms: number) =>
      this.#collaborators.strong.requests.waitToCreate(recordKey(definition.id, key), ms, {
        requestId: options.requestId,
        reservationName,
      });
    this.#ensureRunning();
    // The waiting request has no watcher, but counts toward the limit on watchers.
    const slot = this.#watcherLimit.addPolling(namespace);
    // `true`: the wait in the queue is over. `false`: the queue cannot be used. `undefined`: the request has ended.
    const hasWaited = await Promise.race([waitInQueue(waiting.waitMs), waiting.ended]).finally(() => slot.close());
    // The client has disconnected, and must not block the clients behind it. A wait of 0 gives up its queue position.
    if (hasWaited === undefined) await waitInQueue(0);
    // The client's token may have expired during the wait. So authenticate it again, and check its permission ahead of
    // the read. `checkAhead` throws if the permission is missing.
    (await waiting.reidentify()).checkAhead({ verb: 'read', namespace, key }, options);
    return this.#readWhenChanged(
      namespace,
      key,
      { ...waiting, waitMs: hasWaited === false ? deadline.leftMs : 0 },
      options,
    );
  }

  #readWhenChanged(
    namespace: string,
    key: string,
    waiting: LongPollOptions,
    options: RequestOptions,
  ): Promise<LongPollResult> {
    const watchRequest = {
      scope: { text: key, isPrefix: false },
      cursor: 'now',
      withValues: false,
      progressMs: waiting.waitMs,
    };
    return readWhenChanged(this.#context.clock, waiting, {
      read: (client, level = options.level) => {
        client?.checkAhead({ verb: 'read', namespace, key }, options);
        return this.#collaborators.keyValues.get(namespace, key, { ...options, level });
      },
      // `false`: no detours. An event triggers a read of the nearest replica, and an event from another replica could
      // arrive before the nearest has the write.
      watch: (sink) => this.#open(namespace, watchRequest, sink, options, false),
      // If the key cannot be watched, it is reread periodically, which counts toward the limit on watchers too.
      poll: () => {
        this.#ensureRunning();
        return this.#watcherLimit.addPolling(namespace);
      },
    });
  }

  /** This node's *reach*: the fraction of the namespace's replicas that it can contact. */
  #reachIn(name: string): number {
    const namespace = this.#context.catalog.get(name);
    return namespace ? reachableReplicaFraction(this.#context, namespace) : 1;
  }

  #ensureRunning(): void {
    if (this.#context.lifecycle.isStopping) throw shuttingDownError();
  }

  #joinFeed(watcher: Watcher, view: NamespaceView, progress: WatchProgress): void {
    const existingFeed = this.#feeds.get(view);
    const feed = existingFeed ?? new Feed(view, progress, this.#feedDependencies);
    this.#feeds.set(view, feed);
    feed.join(watcher, progress);
    if (!existingFeed) feed.start();
  }

  onCommit(commit: StoreCommit): void {
    this.#source.onCommit(commit);
  }

  onTick(): void {
    this.#watermarks.onTick();
    this.departure.onTick();
    for (const feed of this.#feeds.values()) if (!this.#views.isCurrent(feed.view)) feed.end();
    if (this.#watcherLimit.slotsInUse > 0 && !this.#isSendingProgress)
      inBackground(this.#context.log, 'sending progress to watchers', this.#sendProgress());
  }

  async #sendProgress(): Promise<void> {
    const { clock } = this.#context;
    this.#isSendingProgress = true;
    try {
      let [nowMs, count] = [clock.monotonicMs(), 0];
      for (const watcher of this.#watcherLimit.watchers()) {
        watcher.sendProgressIfDue(nowMs);
        if (++count % this.#limits.watchersPerTimeSlice !== 0) continue;
        await yieldToOthers(clock);
        nowMs = clock.monotonicMs();
      }
    } finally {
      this.#isSendingProgress = false;
    }
  }

  stop(): void {
    this.#endWatches(shuttingDownError());
    this.#source.stop();
  }

  #endWatches(error: MeridianError): void {
    for (const watcher of this.#watcherLimit.watchers()) watcher.fail(error);
  }
}

function departingError(): MeridianError {
  return new MeridianError('SHUTTING_DOWN', 'This node is leaving the cluster. Reconnect to another node.');
}

function shuttingDownError(): MeridianError {
  return new MeridianError('SHUTTING_DOWN', 'This node is stopping. Reconnect to another node.');
}

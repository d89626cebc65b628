// A watcher reads each key from one replica, its *source*, in *pages* (batches of changed rows). A *view* is one choice
// of sources. The watcher's *checkpoint* holds its *offset* (read position) in each source, and is sent to the client
// as a signed *cursor*. Watchers that have caught up share the pages of a *feed*. A watcher that cannot resume is
// *reset*: it receives the full state again. The invariants cite the numbered rules of docs/internals/watch.md.

import { invariant } from '@meridian/core/base/invariant';
import { type Checkpoint, isInInitialScan, type ResetReason } from '@meridian/core/replication/watch/checkpoint';
import type { Clock } from '../../ports/clock.ts';
import type { Sleeps } from '../runtime/sleeps.ts';
import type { RequestOptions } from '../service/request.ts';
import {
  type Freshness,
  type PermissionCheck,
  permissionsToWatch,
  type WatchEvent,
  type WatchRequest,
  type WatchSink,
} from '../service/watch.ts';
import type { Cursors } from './cursors.ts';
import type { PageEntry } from './pages.ts';
import { stalenessOf, type WatchProgress } from './progress.ts';
import type { PartialExpiryScan } from './review.ts';
import type { NamespaceView } from './views.ts';

export interface WatcherDependencies {
  readonly clock: Clock;
  /** Provides `uptimeMs`, a monotonic clock that keeps running while the machine is suspended. */
  readonly sleeps: Sleeps;
  readonly cursors: Cursors;
  readonly batchBytesMax: number;
  /** The fraction of the namespace's replicas that this node can reach. */
  readonly reachableFraction: (namespace: string) => number;
  readonly onEnd: (watcher: Watcher) => void;
}

/** A watcher's handle on the feed that it has joined. */
export interface FeedMembership {
  readonly progress: () => WatchProgress;
  readonly leave: () => void;
}

/**
 * One client's watch. It writes to the client's connection, and checks permissions and backpressure
 * before each batch. It either reads its own pages (`WatcherCatchUp`), is in a `Feed`, or waits until
 * its client accepts events again. It never buffers events.
 */
export class Watcher {
  readonly namespace: string;
  /** The client's request: the watched key or prefix (`scope`), and its options. */
  readonly request: WatchRequest;
  /**
   * The watcher's progress while it is not in a feed. Until it has offsets, this is a string instead: the reason why
   * it needs the full state, or `now` if it wants only future changes.
   */
  progressOrReason: WatchProgress | ResetReason | 'now';
  membership: FeedMembership | undefined;
  /** Whether the client has been sent `ready` since the watch started or was reset. */
  isReady = false;
  /** Whether the client receives the full state, and so treats a key as absent unless it arrives before `ready`. */
  receivesFullState = false;
  isClosed = false;
  /** The view that the watcher read last. */
  view: NamespaceView | undefined;
  /**
   * Whether the watcher may read other sources than the nearest. False for a long poll: its events trigger reads of
   * the nearest replica, which may receive a write later than another replica.
   */
  allowsDetours = true;
  /**
   * A *partial expiry* is the expiry of part of a key, such as one sibling. A source learns of these only from the rows
   * that it serves. This is the `sourceProcesses` of the view whose sources know those of this watcher's keys.
   */
  expiriesKnownTo: string | undefined;
  /** The running rescan of the watched keys, from which new or restarted sources learn the partial expiries. */
  partialExpiryScan: PartialExpiryScan | undefined;
  readonly #sink: WatchSink;
  readonly #options: RequestOptions;
  readonly #dependencies: WatcherDependencies;
  /** A hash of the watched namespace and keys, which is part of each cursor. */
  readonly #tag: string;
  /** The client's identity at the last permission check. */
  #checked: PermissionCheck | undefined;
  #runningPermissionCheck: Promise<void> | undefined;
  #progressDueAtMs: number;
  #firstSentAtMs: number | undefined;

  constructor(
    namespace: string,
    asked: WatchRequest,
    own: Watcher['progressOrReason'],
    sink: WatchSink,
    options: RequestOptions,
    dependencies: WatcherDependencies,
  ) {
    this.namespace = namespace;
    this.request = asked;
    this.progressOrReason = own;
    this.#sink = sink;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#tag = dependencies.cursors.computeScopeTag(namespace, asked.scope);
    this.#progressDueAtMs = dependencies.clock.monotonicMs() + asked.progressMs;
  }

  /** Whether the client can receive events now. If it has lost its permissions, the watch ends. */
  canReceiveEvents(): boolean {
    return !this.isClosed && this.#sink.hasRoom() && this.#isAllowed();
  }

  /** Calls `then` once the client can receive events again, unless the watch ends. */
  whenWritable(then: () => void): void {
    const resume = (): void => void (this.isClosed || then());
    if (this.#runningPermissionCheck) void this.#runningPermissionCheck.then(resume);
    else if (!this.isClosed) this.#sink.onRoom(resume);
  }

  #isAllowed(): boolean {
    if (this.#runningPermissionCheck) return false;
    try {
      // Authenticates the client again, because a watch can outlive its token.
      const client = this.#sink.reidentify();
      if (!(client instanceof Promise)) return this.#check(client);
      this.#runningPermissionCheck = client
        .then((resolvedClient) => void this.#check(resolvedClient))
        .catch((error: unknown) => this.fail(error))
        .finally(() => {
          this.#runningPermissionCheck = undefined;
        });
    } catch (error) {
      this.fail(error);
    }
    return false;
  }

  /** Throws unless the client may watch these keys. */
  #check(client: PermissionCheck): true {
    if (client !== this.#checked)
      for (const permission of permissionsToWatch(this.namespace, this.request))
        client.checkAhead(permission, this.#options);
    this.#checked = client;
    return true;
  }

  /**
   * Sends the events of a page, followed by the cursor of `end`. With `checkpointBefore`, each event gets its own
   * cursor, which is the checkpoint before the next entry. Returns the first entry that the client did not accept.
   */
  deliver(
    entries: readonly PageEntry[],
    end: Checkpoint,
    checkpointBefore?: (entry: PageEntry) => Checkpoint,
  ): PageEntry | undefined {
    const batchBytesMax = checkpointBefore ? 1 : this.#dependencies.batchBytesMax;
    for (let at = 0; at < entries.length; ) {
      if (!this.canReceiveEvents()) return entries[at];
      const events: WatchEvent[] = [];
      for (let bytes = 0; at < entries.length && bytes < batchBytesMax; at++) {
        const entry = entries[at] as PageEntry;
        invariant(
          entry.lastPartialExpiryMs <= (end.lastPartialExpiryMs ?? 0),
          'rule 4 of watch: a cursor has the last partial expiry of the rows that it covers',
        );
        events.push(entry.event);
        bytes += entry.bytes;
      }
      const checkpoint = at === entries.length ? end : checkpointBefore?.(entries[at] as PageEntry);
      this.#send(events, checkpoint);
    }
    return undefined;
  }

  /** Sends a control event, which is about the stream and not about a key. It is small, so it ignores backpressure. */
  sendControl(event: WatchEvent, checkpoint: Checkpoint | undefined): void {
    if (!this.isClosed) this.#send([event], checkpoint);
  }

  /** Tells the client that it has caught up. The initial scan of all keys must be over. */
  sendReady(progress: WatchProgress): void {
    invariant(
      !isInInitialScan(progress.checkpoint),
      'rule 2 of watch: a watcher is ready only after it has walked all keys',
    );
    this.isReady = true;
    this.sendControl({ type: 'ready', ...this.#computeFreshness(progress) }, progress.checkpoint);
  }

  sendProgressIfDue(nowMs: number): void {
    if (nowMs < this.#progressDueAtMs || !this.canReceiveEvents()) return;
    // Count from the due time, or each interval would be rounded up to the node's ticks.
    this.#progressDueAtMs = Math.max(this.#progressDueAtMs + this.request.progressMs, nowMs);
    const progress =
      this.membership?.progress() ?? (typeof this.progressOrReason === 'string' ? undefined : this.progressOrReason);
    this.sendControl({ type: 'progress', ...this.#computeFreshness(progress) }, progress?.checkpoint);
  }

  #computeFreshness(progress: WatchProgress | undefined): Freshness {
    const nowMs = this.#dependencies.sleeps.uptimeMs();
    const reach = this.#dependencies.reachableFraction(this.namespace);
    return {
      stalenessMs: progress && this.isReady ? stalenessOf(progress, nowMs) : null,
      elapsedMs: Math.floor(nowMs - (this.#firstSentAtMs ?? nowMs)),
      ...(reach < 1 && { reach }),
    };
  }

  #send(events: readonly WatchEvent[], checkpoint: Checkpoint | undefined): void {
    this.#firstSentAtMs ??= this.#dependencies.sleeps.uptimeMs();
    this.#sink.send(events, checkpoint && this.#dependencies.cursors.encodeCursor(checkpoint, this.#tag));
  }

  fail(error: unknown): void {
    if (this.isClosed) return;
    this.close();
    this.#sink.fail(error);
  }

  close(): void {
    this.isClosed = true;
    this.membership?.leave();
    this.#dependencies.onEnd(this);
  }
}

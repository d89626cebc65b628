// A *watcher* streams the changes of a key or prefix to one client. It reads each key from one replica, the key's
// *source*, in *pages* (batches of changed rows). A *view* says which replica is the source of each key.
// The watcher's *checkpoint* holds its read position in each source. The client receives the checkpoint as a signed
// *cursor*, from which it can resume. A watcher that cannot resume is *reset*: it sends the full state again.
//
// In a *partial expiry*, one sibling of a key expires while another remains, which must cause an event. No index lists
// partial expiries. A source notes them in memory as it serves rows, so a new or restarted source must rescan the
// watched keys. The checkpoint holds the time of the last partial expiry, after which no rescan is needed.
//
// The invariants cite the numbered rules of docs/internals/watch.md.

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
import type { PartialExpiryScan } from './partial-expiry-scan.ts';
import { stalenessOf, type WatchProgress } from './progress.ts';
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

/** A watcher's handle on its *feed*: a group of watchers that have caught up, and for which each page is read once. */
export interface FeedMembership {
  readonly progress: () => WatchProgress;
  readonly leave: () => void;
}

/**
 * Holds one watcher's state, and writes its events to the client's connection. It checks permissions and backpressure
 * before each batch, and never buffers events. The pages are read elsewhere: by `WatcherCatchUp` while the watcher is
 * behind, and then by a `Feed`.
 */
export class Watcher {
  readonly namespace: string;
  /** The client's request: the watched key or prefix (`scope`), and its options. */
  readonly request: WatchRequest;
  /**
   * How far the watcher has read, while it is not in a feed. Until it has a checkpoint, this says how to start: with
   * the full state, for the given `ResetReason`, or with future changes only (`now`).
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
   * Whether a source may be another replica than the nearest. False for a long poll, which reacts to an event by
   * reading the nearest replica. An event from elsewhere could arrive before that replica has the write.
   */
  allowsDetours = true;
  /**
   * The `sourceProcesses` of the view whose sources have noted this watcher's partial expiries. If the current view has
   * another value, a source has changed or may have restarted.
   */
  expiriesKnownTo: string | undefined;
  /** The rescan for partial expiries, while it runs. */
  partialExpiryScan: PartialExpiryScan | undefined;
  readonly #sink: WatchSink;
  readonly #options: RequestOptions;
  readonly #dependencies: WatcherDependencies;
  /** A hash of the watched namespace and keys, which is part of each cursor. */
  readonly #tag: string;
  /** The client identity that last passed the permission check. The check is repeated only for another identity. */
  #checked: PermissionCheck | undefined;
  #runningPermissionCheck: Promise<void> | undefined;
  #progressDueAtMs: number;
  #firstSentAtMs: number | undefined;

  /** `asked` is the client's request. `own` is where the watcher starts: its own progress, or how to start afresh. */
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

  /** Throws unless the client may watch these keys. `checkAhead` checks a permission ahead of its use: here, a send. */
  #check(client: PermissionCheck): true {
    if (client !== this.#checked)
      for (const permission of permissionsToWatch(this.namespace, this.request))
        client.checkAhead(permission, this.#options);
    this.#checked = client;
    return true;
  }

  /**
   * Sends the events of a page, and then a cursor for `end`, the checkpoint after the page. If `checkpointBefore` is
   * given, every event is followed by a cursor, so that the client can resume in the middle of the page. Otherwise a
   * client that takes few events per connection would never catch up.
   * Stops if the client cannot receive more events, and then returns the first unsent entry.
   */
  deliver(
    entries: readonly PageEntry[],
    end: Checkpoint,
    checkpointBefore?: (entry: PageEntry) => Checkpoint,
  ): PageEntry | undefined {
    const batchBytesMax = checkpointBefore ? 1 : this.#dependencies.batchBytesMax;
    for (let at = 0; at < entries.length;) {
      if (!this.canReceiveEvents()) return entries[at];
      const events: WatchEvent[] = [];
      for (let bytes = 0; at < entries.length && bytes < batchBytesMax; at++) {
        const entry = entries[at] as PageEntry;
        // With too early a time in its cursor, a resumed watcher could skip the rescan, and miss this row's expiry.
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

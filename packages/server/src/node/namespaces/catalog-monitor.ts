import type { NodeName } from '@meridian/core/base/ids';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import type { Peer } from '../cluster/peer.ts';
import { Deadline } from '../runtime/deadline.ts';
import { notReady } from '../runtime/errors.ts';
import { CATALOG_STALE_AFTER_MS, PING_MS, STARTUP_HELLO_WAIT_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { untilReadyToVote } from '../store/health/readiness.ts';
import type { Namespaces } from './namespaces.ts';

type Dependencies = Pick<
  NodeContext,
  'calls' | 'catalog' | 'clock' | 'peers' | 'sleeps' | 'store' | 'waitUntilWritable'
>;

/** The timeout for rereading the definitions because a peer's hash of them differs. Writes do not wait for that. */
const READ_TIMEOUT_MS = 5_000;
/**
 * The timeout for each step that writes wait for: after an interruption, waiting for this node to be ready and then
 * asking a majority for the definitions; on a new store, asking one peer for the definition of "default".
 */
const ASK_MS_MAX = 1_000;
/**
 * The pause before the namespace definitions are reread from a majority. When a link comes back, several peers reconnect at nearly the same
 * time. The pause lets one read serve for all of them.
 */
const SETTLE_MS = 20;
const REQUEST_ID = 'catalog';

/**
 * Prevents this node from writing with an outdated namespace definition. It would otherwise write
 * values without their expiry, or into a dropped namespace.
 * A definition change reaches all connected nodes before it is acknowledged (`broadcastDefinition`). So
 * a node can miss a change only while it is disconnected, suspended or down. After such an interruption,
 * it rereads the definitions from a majority before its next write.
 */
export class CatalogMonitor {
  readonly #context: Dependencies;
  readonly #namespaces: Namespaces;
  /**
   * The peers whose last ping had a different hash (`fingerprint`) of the definitions than this node has. `isChecked`
   * is set once the definitions have been reread because of that hash.
   */
  readonly #differing = new Map<NodeName, { readonly fingerprint: number; isChecked: boolean }>();
  #isChecking = false;
  /** False while the definitions must be reread. `isFresh()` also checks for a suspension and `#firstPingWait`. */
  #isFresh: boolean;
  #rereading: Promise<void> | undefined;
  /** Counts the interruptions (silent peers, process suspensions) during which this node may have missed a definition change. */
  #interruptions = 0;
  /**
   * The time of the last tick, by `sleeps.uptimeMs`: a monotonic clock that also counts while the machine is suspended.
   */
  #tickedAtMs: number;
  /**
   * True until a new store has compared its definition of the namespace "default" with a peer's, which it does at the first ping.
   * The store starts with the built-in definition, but the cluster may have replaced that by restoring a backup.
   */
  #isDefaultUnverified: boolean;
  /** The writes of a new store wait for the first ping, but not past `untilMs`, because its peers may not have been started yet. */
  #firstPingWait: { readonly came: PromiseWithResolvers<void>; readonly untilMs: number } | undefined;

  constructor(context: Dependencies, namespaces: Namespaces) {
    this.#context = context;
    this.#namespaces = namespaces;
    this.#isFresh = context.store.isNew || context.peers.count === 0;
    this.#tickedAtMs = context.sleeps.uptimeMs();
    // A peer that was silent may have changed a namespace meanwhile. A new store ignores its first contact with each peer, because it has
    // no definitions yet that could be outdated. At a first contact, `silentMs` is infinite.
    context.peers.setPeerReturnListener(
      (silentMs) => (silentMs < Number.POSITIVE_INFINITY || !context.store.isNew) && this.#onInterruption(),
    );
    this.#isDefaultUnverified = context.store.isNew;
    if (this.#isDefaultUnverified && context.peers.count > 0)
      this.#firstPingWait = { came: Promise.withResolvers(), untilMs: this.#tickedAtMs + STARTUP_HELLO_WAIT_MS };
  }

  /**
   * Whether the namespace definitions count as current: this node has had no interruption since its last
   * attempt to reread them. `nowMs` is on the monotonic clock.
   */
  isFresh(nowMs: number): boolean {
    return this.#isFresh && !this.#firstPingWait && !this.#wasSuspended(this.#context.sleeps.uptimeMs(nowMs));
  }

  /** Called every `PING_MS`. A tick that comes much too late reveals that the process was suspended. */
  onTick(): void {
    const nowMs = this.#context.sleeps.uptimeMs();
    if (this.#wasSuspended(nowMs)) this.#onInterruption();
    this.#tickedAtMs = nowMs;
    if (this.#firstPingWait && nowMs >= this.#firstPingWait.untilMs) this.#stopWaitingForPing();
  }

  #stopWaitingForPing(): void {
    this.#firstPingWait?.came.resolve();
    this.#firstPingWait = undefined;
  }

  /**
   * Whether the process, or its whole machine, was suspended: the next tick is overdue by `CATALOG_STALE_AFTER_MS`.
   * After a silence of that length, peers may have stopped sending changed definitions to this node.
   */
  #wasSuspended(nowMs: number): boolean {
    return nowMs - this.#tickedAtMs >= PING_MS + CATALOG_STALE_AFTER_MS;
  }

  /**
   * Waits for the definitions to be refreshed, for at most half of the remaining time. Never rejects: a
   * disconnected node continues with the definitions that it has.
   */
  async untilFresh(deadline: Deadline): Promise<void> {
    await deadline
      .subDeadline(1 / 2)
      .race(this.#startOrJoinReread(), notReady)
      .catch(() => undefined);
  }

  #startOrJoinReread(): Promise<void> {
    if (this.#firstPingWait) return this.#firstPingWait.came.promise.then(() => this.#rereading);
    this.onTick();
    this.#rereading ??= this.#reread();
    return this.#rereading;
  }

  /**
   * Called after an interruption during which this node may have missed a namespace change. Marks the definitions as stale, and
   * starts to reread them. If they were already stale, the rereading is left to the read in progress, or to the next write.
   */
  #onInterruption(): void {
    this.#interruptions += 1;
    if (!this.#isFresh) return;
    this.#isFresh = false;
    this.#rereading = this.#reread();
  }

  async #reread(): Promise<void> {
    const { clock } = this.#context;
    for (let interruptionsAtRead = -1; interruptionsAtRead !== this.#interruptions;) {
      await sleep(clock, SETTLE_MS);
      interruptionsAtRead = this.#interruptions;
      try {
        // Wait until the node is ready. Before that, it has had no contact with any peer that it could ask.
        await untilReadyToVote(this.#context, new Deadline(clock, ASK_MS_MAX), notReady);
        await this.#namespaces.refreshAll({ requestId: REQUEST_ID, timeoutMs: ASK_MS_MAX, level: 'strong' });
      } catch {
        // No majority responded, so this node is still disconnected. It refreshes again when the next peer reconnects.
      }
    }
    this.#isFresh = true;
    this.#rereading = undefined;
  }

  /**
   * Fetches the definition of the namespace "default" from one peer, for a new store. A read from a majority would cost more, because it
   * leaves a Paxos promise on the disks even for a definition that was never written.
   */
  async #fetchDefaultNamespaceFrom({ node }: Peer): Promise<void> {
    const { calls, catalog } = this.#context;
    const interruptionsBefore = this.#interruptions;
    const keys = [definitionKey(DEFAULT_NAMESPACE)];
    const rows = await calls.call(node, REQUEST_ID, ASK_MS_MAX, { kind: 'fetch', keys }).catch(() => []);
    catalog.learnRows(rows);
    if (this.#interruptions > interruptionsBefore) {
      await this.#reread();
      return;
    }
    this.#isFresh = true;
    this.#rereading = undefined;
  }

  /**
   * Compares a peer's hash of the definitions with this node's. If the same difference appears in two pings in a row, it is not just a
   * change in flight, and the definitions are reread.
   */
  onPing(peer: Peer, fingerprint: number): void {
    this.#stopWaitingForPing();
    if (fingerprint === this.#context.catalog.fingerprint) {
      this.#differing.delete(peer.node);
      this.#isDefaultUnverified = false;
      return;
    }
    if (this.#isDefaultUnverified) {
      this.#isDefaultUnverified = false;
      if (this.#isFresh) {
        this.#isFresh = false;
        this.#rereading = this.#fetchDefaultNamespaceFrom(peer);
      }
    }
    const lastDifference = this.#differing.get(peer.node);
    if (lastDifference?.fingerprint !== fingerprint) this.#differing.set(peer.node, { fingerprint, isChecked: false });
    else if (!lastDifference.isChecked && !this.#isChecking) void this.#checkDifferences();
  }

  /**
   * Rereads the definitions once for all peers whose hashes have differed so far. With a read per peer, the cluster's
   * traffic would grow with the cube of its size, and could saturate a link until the reads time out and are repeated.
   */
  async #checkDifferences(): Promise<void> {
    const coveredDifferences = [...this.#differing.values()];
    this.#isChecking = true;
    try {
      await this.#namespaces.refreshAll({ requestId: REQUEST_ID, timeoutMs: READ_TIMEOUT_MS, level: 'strong' });
      // The hashes may still differ, because a peer may know namespaces that were never used at this node.
      for (const difference of coveredDifferences) difference.isChecked = true;
    } catch {
      // No majority responded. The next ping with a different hash causes a retry.
    }
    this.#isChecking = false;
  }
}

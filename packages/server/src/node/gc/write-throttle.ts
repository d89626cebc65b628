import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { AnnouncedThrottle } from '@meridian/core/protocol/ping';
import type { Clock } from '../../ports/clock.ts';
import type { Deadline } from '../runtime/deadline.ts';
import { sleep } from '../runtime/timing.ts';
import { type KeyEffect, ThrottlePeriod } from './throttle-period.ts';

/** Garbage collection is *behind*, and throttling starts, once it has worked on registers this long without a pause. */
const BEHIND_MS = 10_000;
/** Garbage collection scans rows in pages. A namespace with fewer due rows in a page is not causing the backlog. */
const ROWS_MIN = 256;
/**
 * Writers may create one new key per this many collected rows. A deleted or expired key is processed
 * twice at each of its replicas, and each replica may have its own writers.
 */
const ROWS_PER_NEW_KEY = 16;
/** The minimum allowance of new keys per second, even while garbage collection waits for a slow replica. */
const KEYS_PER_SECOND_MIN = 100;
const WAIT_MS_MAX = 2_000;
const POLL_MS = 50;
/** A peer's report expires after a few heartbeats, so that a dead peer does not keep writers throttled. */
const REPORT_EXPIRY_MS = 2_000;

/**
 * Throttles the creation of keys in strong namespaces whose keys are deleted or expire faster than they are
 * garbage-collected.
 * Removing a register takes more work than writing it, so a fair share of the CPU is not enough. While garbage
 * collection is behind, writers get an allowance of new keys in proportion to its progress. Heartbeats propagate that
 * allowance, because writers may use a node that removes nothing. Only short-lived keys use up the allowance, as
 * `ThrottlePeriod` decides.
 */
export class WriteThrottle {
  readonly #clock: Clock;
  /** The namespaces that cause this node's backlog. */
  readonly #backloggedNamespaces = new Set<NamespaceId>();
  /** Rises while garbage collection works on registers that are due, and falls while it works on other rows. */
  #busyMs = 0;
  #isBusy = false;
  /** How many new keys writers may still create. Negative after a commit has taken more than was left. */
  #allowance = 0;
  /** The allowance of new keys accrued since the last report. */
  #keysToReport = 0;
  readonly #peersBehind = new Map<NodeName, { readonly namespaces: readonly NamespaceId[]; readonly atMs: number }>();
  /** For each throttled namespace, the state of its current period of throttling. */
  readonly #periods = new Map<NamespaceId, ThrottlePeriod>();
  #updatedAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Called before garbage collection processes a page, with the keys of the page's registers that are
   * *due*: they can be processed now. Rows that must wait, such as for a store that is down, do not throttle writers.
   */
  onPage(dueKeys: readonly RecordKey[]): void {
    this.#advanceToNow();
    const backloggedNamespaces = [...Map.groupBy(dueKeys, namespaceIdOf)].filter(([, keys]) => keys.length >= ROWS_MIN);
    for (const [id] of backloggedNamespaces) this.#backloggedNamespaces.add(id);
    this.#isBusy = backloggedNamespaces.length > 0;
    this.#addAllowance(dueKeys.length / ROWS_PER_NEW_KEY);
  }

  /** Ends the throttling that this node's own backlog causes. Called when garbage collection has time to pause. */
  endLocalThrottling(): void {
    this.#backloggedNamespaces.clear();
    [this.#busyMs, this.#isBusy, this.#keysToReport] = [0, false, 0];
    if (this.#peersBehind.size === 0) this.#allowance = 0;
  }

  /** If this node is behind, returns the report for its next heartbeat: the namespaces, and the new allowance. */
  report(): AnnouncedThrottle | undefined {
    this.#advanceToNow();
    if (!this.#isBehind) return undefined;
    const keys = Math.floor(this.#keysToReport);
    this.#keysToReport -= keys;
    return { namespaces: [...this.#backloggedNamespaces], moreKeys: keys };
  }

  /**
   * Handles the report of a peer that is behind. If this node is keeping up, its writers get the average allowance of
   * all such peers.
   */
  onReport(node: NodeName, { namespaces, moreKeys }: AnnouncedThrottle): void {
    this.#peersBehind.set(node, { namespaces, atMs: this.#clock.monotonicMs() });
    if (!this.#isBehind) this.#allowance += moreKeys / this.#peersBehind.size;
  }

  isThrottling(id: NamespaceId): boolean {
    if (!this.#backloggedNamespaces.has(id) && this.#peersBehind.size === 0) return false;
    this.#advanceToNow();
    return (this.#isBehind && this.#backloggedNamespaces.has(id)) || this.#isBehindAtPeer(id);
  }

  /**
   * Returns the indexes of the operations in a commit that must take a key from the allowance (`acquireAllowance`), in
   * a namespace for which `isThrottling` is true. `effects` has one entry per operation: the TTL of the key that it may
   * create, `'delete'`, or `undefined` for neither.
   */
  indexesToThrottle(id: NamespaceId, effects: readonly KeyEffect[]): readonly number[] {
    const nowMs = this.#clock.monotonicMs();
    const period = this.#periods.get(id) ?? new ThrottlePeriod(nowMs - BEHIND_MS);
    this.#periods.set(id, period);
    return effects.flatMap((effect, at) => (period.recordAndShouldThrottle(effect, nowMs) ? at : []));
  }

  #isBehindAtPeer(id: NamespaceId): boolean {
    return [...this.#peersBehind.values()].some(({ namespaces }) => namespaces.includes(id));
  }

  /**
   * Waits until `keys` new keys may be created.
   * @throws RATE_LIMITED
   */
  async acquireAllowance(id: NamespaceId, keys: number, deadline: Deadline): Promise<void> {
    const wait = deadline.subDeadline(1 / 2, WAIT_MS_MAX);
    for (; keys > 0 && this.isThrottling(id) && this.#allowance <= 0; await sleep(this.#clock, POLL_MS))
      if (wait.isOver)
        throw new MeridianError(
          'RATE_LIMITED',
          'This namespace gets new keys faster than its expired and deleted ones can be removed. Nothing was written. Try again later.',
        );
    this.#allowance -= keys;
  }

  /** Refunds the allowance for keys that turned out to exist already. */
  refund(keys: number): void {
    this.#allowance += keys;
  }

  get #isBehind(): boolean {
    return this.#busyMs >= BEHIND_MS;
  }

  #addAllowance(keys: number): void {
    this.#allowance += keys;
    this.#keysToReport += keys;
  }

  #advanceToNow(): void {
    const ms = this.#clock.monotonicMs() - this.#updatedAtMs;
    this.#updatedAtMs += ms;
    this.#busyMs = Math.min(Math.max(0, this.#busyMs + (this.#isBusy ? ms : -ms)), 2 * BEHIND_MS);
    if (this.#isBehind) this.#addAllowance((KEYS_PER_SECOND_MIN * ms) / 1_000);
    for (const [node, { atMs }] of this.#peersBehind)
      if (this.#updatedAtMs - atMs > REPORT_EXPIRY_MS) this.#peersBehind.delete(node);
    for (const id of this.#periods.keys())
      if (!this.#backloggedNamespaces.has(id) && !this.#isBehindAtPeer(id)) this.#periods.delete(id);
  }
}

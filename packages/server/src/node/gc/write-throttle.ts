import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { AnnouncedThrottle } from '@meridian/core/protocol/extra-fields';
import type { Clock } from '../../ports/clock.ts';
import type { Deadline } from '../runtime/deadline.ts';
import { sleep } from '../runtime/timing.ts';
import { type KeyEffect, ThrottlePeriod } from './throttle-period.ts';

/** Removal is behind once it has worked on registers for this long without a pause. */
const BEHIND_MS = 10_000;
/** A namespace with fewer rows in a page is not what keeps removal busy. */
const ROWS_MIN = 256;
/** A dead key is handled twice at each of its replicas, and each of these may have writers of its own. */
const ROWS_FOR_A_KEY = 16;
/** Writers get so many keys a second even while removal waits for a slow replica. */
const KEYS_PER_SECOND_MIN = 100;
const WAIT_MS_MAX = 2_000;
const POLL_MS = 50;
/** A peer's report counts for a few heartbeats, so that a peer that has died holds up nobody. */
const REPORT_MS = 2_000;

/**
 * Limits the new keys of strong namespaces whose dead keys come faster than they are removed. Removing a register takes more work than
 * writing it did, so a fair share of the processor is not enough. While removal is behind, its progress earns the writers their new keys.
 * Heartbeats pass that on, because writers may use a node that removes nothing. `ThrottlePeriod` says which keys count.
 */
export class WriteThrottle {
  readonly #clock: Clock;
  readonly #namespaces = new Set<NamespaceId>();
  /** It rises while removal works on registers that are due, and falls while it works on other rows. */
  #busyMs = 0;
  #isBusy = false;
  #keysLeft = 0;
  /** The keys that were earned since the last report. */
  #keysToReport = 0;
  readonly #peersBehind = new Map<NodeName, { readonly namespaces: readonly NamespaceId[]; readonly atMs: number }>();
  readonly #periods = new Map<NamespaceId, ThrottlePeriod>();
  #updatedAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called before removal works on a page, with the keys of its registers that are due. Rows that only wait hold up no writer. */
  onPage(due: readonly RecordKey[]): void {
    this.#update();
    const many = [...Map.groupBy(due, namespaceIdOf)].filter(([, keys]) => keys.length >= ROWS_MIN);
    for (const [id] of many) this.#namespaces.add(id);
    this.#isBusy = many.length > 0;
    this.#earn(due.length / ROWS_FOR_A_KEY);
  }

  /** Called when removal has time for a pause. */
  release(): void {
    this.#namespaces.clear();
    [this.#busyMs, this.#isBusy, this.#keysToReport] = [0, false, 0];
    if (this.#peersBehind.size === 0) this.#keysLeft = 0;
  }

  /** Returns what the next heartbeat tells the peers, if removal is behind at this node. */
  report(): AnnouncedThrottle | undefined {
    this.#update();
    if (!this.#isBehind) return undefined;
    const keys = Math.floor(this.#keysToReport);
    this.#keysToReport -= keys;
    return [[...this.#namespaces], keys];
  }

  /** Takes the report of a peer that is behind. If this node keeps up, its writers get the average allowance of all such peers. */
  onReport(node: NodeName, [namespaces, keys]: AnnouncedThrottle): void {
    this.#peersBehind.set(node, { namespaces, atMs: this.#clock.monotonicMs() });
    if (!this.#isBehind) this.#keysLeft += keys / this.#peersBehind.size;
  }

  isThrottling(id: NamespaceId): boolean {
    if (!this.#namespaces.has(id) && this.#peersBehind.size === 0) return false;
    this.#update();
    return (this.#isBehind && this.#namespaces.has(id)) || this.#isBehindAtPeer(id);
  }

  /** Says which operations of a commit must `take` a key, in a namespace that the throttle `holds`. */
  indexesToThrottle(id: NamespaceId, effects: readonly KeyEffect[]): readonly number[] {
    const nowMs = this.#clock.monotonicMs();
    const period = this.#periods.get(id) ?? new ThrottlePeriod(nowMs - BEHIND_MS);
    this.#periods.set(id, period);
    return effects.flatMap((effect, at) => (period.limits(effect, nowMs) ? at : []));
  }

  #isBehindAtPeer(id: NamespaceId): boolean {
    return [...this.#peersBehind.values()].some(({ namespaces }) => namespaces.includes(id));
  }

  /** Waits until so many keys may be created. @throws RATE_LIMITED */
  async take(id: NamespaceId, keys: number, deadline: Deadline): Promise<void> {
    const wait = deadline.share(1 / 2, WAIT_MS_MAX);
    for (; keys > 0 && this.isThrottling(id) && this.#keysLeft <= 0; await sleep(this.#clock, POLL_MS))
      if (wait.isOver)
        throw new MeridianError(
          'RATE_LIMITED',
          'This namespace gets new keys faster than its expired and deleted ones can be removed. Nothing was written. Try again later.',
        );
    this.#keysLeft -= keys;
  }

  /** Takes back the keys that turned out to exist already. */
  refund(keys: number): void {
    this.#keysLeft += keys;
  }

  get #isBehind(): boolean {
    return this.#busyMs >= BEHIND_MS;
  }

  #earn(keys: number): void {
    this.#keysLeft += keys;
    this.#keysToReport += keys;
  }

  #update(): void {
    const ms = this.#clock.monotonicMs() - this.#updatedAtMs;
    this.#updatedAtMs += ms;
    this.#busyMs = Math.min(Math.max(0, this.#busyMs + (this.#isBusy ? ms : -ms)), 2 * BEHIND_MS);
    if (this.#isBehind) this.#earn((KEYS_PER_SECOND_MIN * ms) / 1_000);
    for (const [node, { atMs }] of this.#peersBehind)
      if (this.#updatedAtMs - atMs > REPORT_MS) this.#peersBehind.delete(node);
    for (const id of this.#periods.keys())
      if (!this.#namespaces.has(id) && !this.#isBehindAtPeer(id)) this.#periods.delete(id);
  }
}

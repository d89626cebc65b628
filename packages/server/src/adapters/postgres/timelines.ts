import type { Clock } from '../../ports/clock.ts';
import type { Timeline, TransactionRef, UnusedTimeline } from '../../ports/store.ts';
import { isNewer, isSameTimeline, type ServerIdentity } from './server-identity.ts';

/** How long a promoted server must be unreachable before it is abandoned. Until then, it may just be restarting. */
export const GONE_MS = 10_000;

/**
 * Tracks a database's newest PostgreSQL timeline (each promotion starts a new timeline), and whether
 * this process could return to the previous timeline without losing a transaction. Returning is useful if a promoted
 * server disappears while the previous primary still responds. The promoted server is then called *abandoned*.
 */
export class Timelines {
  newest: Timeline | undefined;
  /** Set when the newest timeline could be abandoned: its primary is gone, and the previous primary has `latest`. */
  unused: UnusedTimeline | undefined;
  /** The latest transaction known to this process. */
  latest: TransactionRef | undefined;
  /** The last transaction that a server was found to lack. */
  missed: TransactionRef | undefined;
  readonly #clock: Clock;
  readonly #onReturn: (server: ServerIdentity) => void;
  #previous: Timeline | undefined;
  /** When this process first learned of any timeline, and when it learned of the newest. */
  #connectedAtMs: number | undefined;
  #learnedAtMs = 0;
  /** The time since which only the previous primary has responded. */
  #goneSinceMs: number | undefined;
  /** Set after a return: the timeline returned to, the transaction version then, and the first commit after it. */
  #returned: { readonly to: Timeline; readonly atVersion: number; firstCommit?: TransactionRef } | undefined;

  constructor(clock: Clock, onReturn: (server: ServerIdentity) => void) {
    this.#clock = clock;
    this.#onReturn = onReturn;
  }

  /**
   * The transactions that a server must have, or else it has lost commits. A store takes a new id after such a loss, so
   * `missed` no longer counts once the id has changed.
   */
  get expected(): readonly TransactionRef[] {
    const { latest, missed } = this;
    if (!latest) return [];
    return missed?.id === latest.id ? [latest, missed] : [latest];
  }

  /** Records `timeline` as the newest. */
  follow(timeline: Timeline): void {
    // The first observation of a timeline is kept, because it is closest in time to the promotion.
    if (isSameTimeline(timeline, this.newest)) return;
    this.#previous = this.newest;
    this.newest = timeline;
    this.#learnedAtMs = this.#clock.monotonicMs();
    this.#connectedAtMs ??= this.#learnedAtMs;
    this.unused = this.#goneSinceMs = undefined;
  }

  /** Records `transaction` as the latest. */
  see(transaction: TransactionRef): void {
    this.latest = transaction;
    if (this.#returned && transaction.version > this.#returned.atVersion) this.#returned.firstCommit ??= transaction;
  }

  /** The primary of the newest timeline has responded. */
  onReached(): void {
    if (this.#goneSinceMs !== undefined) this.unused = this.#goneSinceMs = undefined;
  }

  /** A former primary has responded while this process needed a connection. `isComplete` says whether that server has `latest`. */
  onFormerPrimary(server: ServerIdentity, isComplete: boolean): void {
    if (!this.newest || !isSameTimeline(server, this.#previous)) return;
    const nowMs = this.#clock.monotonicMs();
    this.#goneSinceMs ??= nowMs;
    this.unused = undefined;
    if (!isComplete || nowMs - this.#goneSinceMs < GONE_MS) return;
    this.unused = {
      timeline: this.newest,
      connectedAtMs: this.#connectedAtMs ?? nowMs,
      learnedAtMs: this.#learnedAtMs,
      abandon: () => this.#returnTo(server),
    };
  }

  /**
   * After a return, a server on a newer timeline is either the abandoned server or a newly promoted standby. Returns
   * the transaction that tells them apart: the first commit since the return, which the abandoned server lacks. The
   * timeline number cannot tell them apart, because without a WAL archive the next promotion reuses that number.
   */
  requiredOf(server: ServerIdentity | undefined): TransactionRef | undefined {
    return isNewer(server, this.#returned?.to) ? this.#returned?.firstCommit : undefined;
  }

  /**
   * Returns to the previous primary. `unused` stays set, because the store's other nodes may still be waiting for this
   * node to confirm that it never used the abandoned timeline.
   */
  #returnTo(server: ServerIdentity): void {
    if (!this.#previous) return;
    this.#returned = { to: this.#previous, atVersion: this.latest?.version ?? 0 };
    this.newest = this.#previous;
    this.#previous = this.#goneSinceMs = undefined;
    this.#onReturn(server);
  }
}

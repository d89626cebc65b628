import type { Clock } from '../../ports/clock.ts';
import type { Timeline, TransactionRef, UnusedTimeline } from '../../ports/store.ts';
import { isNewerTimeline, isSameTimeline, type ServerIdentity } from './server-identity.ts';

/** How long a promoted server must be unreachable before it is abandoned. Until then, it may just be restarting. */
export const ABANDON_AFTER_MS = 10_000;

/**
 * Each promotion of a PostgreSQL standby starts a new timeline. This tracks the newest one, and whether its promotion
 * can be undone. Say server A is the primary on timeline 1. Standby B is promoted to timeline 2, and then disappears.
 * If A still responds, and has every transaction that this process knows of, timeline 2 is *unused*. If all nodes of
 * the store find the same, they *return* to A, and B is *abandoned*.
 */
export class Timelines {
  newest: Timeline | undefined;
  /**
   * Set while this process finds the newest timeline unused. Its `abandon` returns to the previous primary, and may be
   * called only once the store's other nodes agree.
   */
  unusedTimeline: UnusedTimeline | undefined;
  /** The latest transaction known to this process. */
  latestTransaction: TransactionRef | undefined;
  /** The last committed transaction that a server was found to lack, as after a failover to a lagging standby. */
  lastMissingTransaction: TransactionRef | undefined;
  readonly #clock: Clock;
  readonly #onReturn: (server: ServerIdentity) => void;
  #previousTimeline: Timeline | undefined;
  /** When this process first connected to the database, and so learned of its first timeline. */
  #connectedAtMs: number | undefined;
  /** When this process learned of the newest timeline. */
  #learnedAtMs = 0;
  /** The time since which only the previous primary has responded. */
  #unreachableSinceMs: number | undefined;
  /** The last return. `atVersion` numbers the last transaction before it, and `firstCommit` is the first after it. */
  #lastReturn: { readonly to: Timeline; readonly atVersion: number; firstCommit?: TransactionRef } | undefined;

  constructor(clock: Clock, onReturn: (server: ServerIdentity) => void) {
    this.#clock = clock;
    this.#onReturn = onReturn;
  }

  /**
   * The transactions that a server must have, or else it has lost commits. A transaction's `id` is the id of the store
   * that committed it. A store accepts a loss by taking a new id, so a missing transaction counts only until then.
   */
  get expectedTransactions(): readonly TransactionRef[] {
    const { latestTransaction, lastMissingTransaction } = this;
    if (!latestTransaction) return [];
    return lastMissingTransaction?.id === latestTransaction.id
      ? [latestTransaction, lastMissingTransaction]
      : [latestTransaction];
  }

  /** Records `timeline` as the newest. */
  follow(timeline: Timeline): void {
    // The first observation of a timeline is kept, because it is closest in time to the promotion.
    if (isSameTimeline(timeline, this.newest)) return;
    this.#previousTimeline = this.newest;
    this.newest = timeline;
    this.#learnedAtMs = this.#clock.monotonicMs();
    this.#connectedAtMs ??= this.#learnedAtMs;
    this.unusedTimeline = this.#unreachableSinceMs = undefined;
  }

  /** Records `transaction` as the latest. */
  recordLatestTransaction(transaction: TransactionRef): void {
    this.latestTransaction = transaction;
    if (this.#lastReturn && transaction.version > this.#lastReturn.atVersion)
      this.#lastReturn.firstCommit ??= transaction;
  }

  /** The primary of the newest timeline has responded. */
  onNewestPrimaryReached(): void {
    if (this.#unreachableSinceMs !== undefined) this.unusedTimeline = this.#unreachableSinceMs = undefined;
  }

  /**
   * A former primary has responded while this process needed a connection. Only the primary of the previous timeline
   * can be returned to, so others are ignored. `hasLatest`: that server has `latestTransaction`.
   */
  onFormerPrimary(server: ServerIdentity, hasLatest: boolean): void {
    if (!this.newest || !isSameTimeline(server, this.#previousTimeline)) return;
    const nowMs = this.#clock.monotonicMs();
    this.#unreachableSinceMs ??= nowMs;
    this.unusedTimeline = undefined;
    if (!hasLatest || nowMs - this.#unreachableSinceMs < ABANDON_AFTER_MS) return;
    this.unusedTimeline = {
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
  commitRequiredOn(server: ServerIdentity | undefined): TransactionRef | undefined {
    return isNewerTimeline(server, this.#lastReturn?.to) ? this.#lastReturn?.firstCommit : undefined;
  }

  /**
   * Returns to the previous primary. `unusedTimeline` stays set, because the store's other nodes may still be waiting
   * for this node to confirm that it never used the abandoned timeline.
   */
  #returnTo(server: ServerIdentity): void {
    if (!this.#previousTimeline) return;
    this.#lastReturn = { to: this.#previousTimeline, atVersion: this.latestTransaction?.version ?? 0 };
    this.newest = this.#previousTimeline;
    this.#previousTimeline = this.#unreachableSinceMs = undefined;
    this.#onReturn(server);
  }
}

import type { Clock } from '../../ports/clock.ts';
import type { Timeline, TransactionRef, UnusedTimeline } from '../../ports/store.ts';
import { isNewer, isSameTimeline, type ServerIdentity } from './server-identity.ts';

/** How long a promoted server must be unreachable before it is abandoned. Until then, it may just be restarting. */
export const GONE_MS = 10_000;

/** Tracks the newest timeline of a database, and whether this process could return from it without losing a transaction. */
export class Timelines {
  newest: Timeline | undefined;
  unused: UnusedTimeline | undefined;
  /** The latest transaction that this process knows of. */
  latest: TransactionRef | undefined;
  /** The last transaction that a server was found to lack. */
  missed: TransactionRef | undefined;
  readonly #clock: Clock;
  readonly #onReturn: (server: ServerIdentity) => void;
  #previous: Timeline | undefined;
  #connectedAtMs: number | undefined;
  #learnedAtMs = 0;
  /** Since when the previous primary has been the only one to respond. */
  #goneSinceMs: number | undefined;
  #returned: { readonly to: Timeline; readonly atVersion: number; firstCommit?: TransactionRef } | undefined;

  constructor(clock: Clock, onReturn: (server: ServerIdentity) => void) {
    this.#clock = clock;
    this.#onReturn = onReturn;
  }

  /** The transactions whose absence would count as a loss. A new store id means that the loss of `missed` has been handled. */
  get expected(): readonly TransactionRef[] {
    const { latest, missed } = this;
    if (!latest) return [];
    return missed?.id === latest.id ? [latest, missed] : [latest];
  }

  follow(timeline: Timeline): void {
    // The first sighting stays, because it is nearest to the promotion.
    if (isSameTimeline(timeline, this.newest)) return;
    this.#previous = this.newest;
    this.newest = timeline;
    this.#learnedAtMs = this.#clock.monotonicMs();
    this.#connectedAtMs ??= this.#learnedAtMs;
    this.unused = this.#goneSinceMs = undefined;
  }

  see(transaction: TransactionRef): void {
    this.latest = transaction;
    if (this.#returned && transaction.version > this.#returned.atVersion) this.#returned.firstCommit ??= transaction;
  }

  /** The primary of the newest timeline has responded. */
  onReached(): void {
    if (this.#goneSinceMs !== undefined) this.unused = this.#goneSinceMs = undefined;
  }

  /** A former primary has responded while this process needed a connection. `isComplete` says whether it has `latest`. */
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
   * The transaction that this server must have, if it may be one that was abandoned. Its timeline's number does not tell, because without
   * a WAL archive the next promotion uses that number again.
   */
  requiredOf(server: ServerIdentity | undefined): TransactionRef | undefined {
    return isNewer(server, this.#returned?.to) ? this.#returned?.firstCommit : undefined;
  }

  /** `unused` stays, because the other nodes may still wait for this one's confirmation. */
  #returnTo(server: ServerIdentity): void {
    if (!this.#previous) return;
    this.#returned = { to: this.#previous, atVersion: this.latest?.version ?? 0 };
    this.newest = this.#previous;
    this.#previous = this.#goneSinceMs = undefined;
    this.#onReturn(server);
  }
}

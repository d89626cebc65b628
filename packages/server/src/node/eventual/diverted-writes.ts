// While a node's database is down, full or *stalled* (serving reads, but taking seconds per commit), the node *diverts*
// writes to other stores. They reach the database later, by replication. Until they have, the node must not write to
// the database again, or local readers would see a client's later write before an earlier one.

import { type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { WriteOutcome } from '../routing/outcomes.ts';
import type { Deadline } from '../runtime/deadline.ts';
import { storeUnreachable } from '../runtime/errors.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { isDatabaseStalled } from './stalled-database.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'clock' | 'peers' | 'status' | 'store'>;

/**
 * Once the database is back, a new write waits this long for the diverted writes, and only then is diverted too. If it
 * were diverted at once, a busy client would always have a write on its way, and never return to the database.
 */
const WAIT_MS = 1_000;
/**
 * The limit for all those waits together. This long after the first write began to wait, the node forgets the diverted
 * writes that are still missing, and writes to its own database again.
 */
const DIVERT_MS_MAX = 10_000;
const POLL_MS = 10;

/** Tracks which diverted writes the database still lacks, and lets new writes wait for them. */
export class DivertedWrites {
  readonly #context: Dependencies;
  /** For each store that has received diverted writes, the sequence of the last of them. */
  readonly #last = new Map<StoreId, Sequence>();
  #runningPoll: Promise<void> | undefined;
  /** When this node stops waiting for the diverted writes. `undefined` until a write waits for them. */
  #givesUpAtMs: number | undefined;
  /** Whether some of the writes in `#last` were diverted because of a stall. */
  #isAfterStall = false;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Whether the database lacks a diverted write that can still arrive. Forgets those that have arrived or cannot. */
  get areMissingLocally(): boolean {
    if (this.#last.size === 0) return false;
    const { clock, appliedSequences, peers } = this.#context;
    // `DIVERT_MS_MAX` limits the wait for a slow link, not for the database. So a stall resets that limit.
    if (isDatabaseStalled(this.#context)) this.#givesUpAtMs = undefined;
    const isLate = this.#givesUpAtMs !== undefined && clock.monotonicMs() > this.#givesUpAtMs;
    for (const [store, lastSequence] of this.#last) {
      // A write can arrive only while the store that took it is serving, and still has the same id (the same disk).
      const isReached =
        peers.isStoreServing(storeNameOf(store)) && peers.bestNodeOfStore(storeNameOf(store))?.storeId === store;
      if (isLate || !isReached || appliedSequences.appliedSequenceOf(store) >= lastSequence) this.#last.delete(store);
    }
    if (this.#last.size === 0) this.#givesUpAtMs = undefined;
    return this.#last.size > 0;
  }

  /** Like `areMissingLocally`, but only if some of the writes were diverted because of a stall. */
  get areMissingAfterStall(): boolean {
    return this.#isAfterStall && this.areMissingLocally;
  }

  /**
   * Records a diverted write, if this node's store is a database (`store.shared`). An embedded store's node diverts
   * only at the levels quorum and strong, whose reads ask a majority instead of relying on the local store.
   */
  record({ served: { store }, sequence }: WriteOutcome): void {
    if (!this.#context.store.shared) return;
    this.#isAfterStall = isDatabaseStalled(this.#context) || this.areMissingAfterStall;
    if (sequence > (this.#last.get(store) ?? 0)) this.#last.set(store, sequence);
  }

  /**
   * Waits for the diverted writes once the database is back, for at most `WAIT_MS` or half of the time left. Waiters
   * continue in arrival order. Never rejects, so the writes may still be missing afterwards.
   */
  wait(deadline: Deadline): Promise<void> {
    this.#givesUpAtMs ??= this.#context.clock.monotonicMs() + DIVERT_MS_MAX;
    this.#runningPoll ??= this.#poll().finally(() => {
      this.#runningPoll = undefined;
    });
    return deadline
      .subDeadline(1 / 2)
      .race(
        this.#runningPoll,
        () =>
          new Error(
            'writes that were sent to other stores during a database outage have not replicated to this store yet; the request continues without them',
          ),
      )
      .catch(() => undefined);
  }

  /**
   * Unlike `wait`, waits up to the deadline, and only for the writes that have been diverted so far. Later writes are
   * ignored, because a slow database may never catch up with them.
   * @throws STORE_UNAVAILABLE at the deadline
   */
  async untilArrived(deadline: Deadline): Promise<void> {
    const { appliedSequences, clock } = this.#context;
    const awaitedSequences = [...this.#last];
    while (
      this.areMissingLocally &&
      awaitedSequences.some(([store, lastSequence]) => appliedSequences.appliedSequenceOf(store) < lastSequence)
    ) {
      if (deadline.isOver) throw storeUnreachable();
      await sleep(clock, POLL_MS);
    }
  }

  async #poll(): Promise<void> {
    const { clock } = this.#context;
    const untilMs = clock.monotonicMs() + WAIT_MS;
    while (this.areMissingLocally && clock.monotonicMs() < untilMs) await sleep(clock, POLL_MS);
  }
}

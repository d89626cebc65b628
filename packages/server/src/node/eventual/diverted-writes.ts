import { type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { WriteOutcome } from '../routing/outcomes.ts';
import type { Deadline } from '../runtime/deadline.ts';
import { storeUnreachable } from '../runtime/errors.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { isDatabaseStalled } from './stalled-database.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'clock' | 'peers' | 'status' | 'store'>;

/**
 * A write is *diverted* if it is sent to another region instead of this node's database. Once the database is back, a
 * new write waits this long for the diverted writes to be replicated to it, and is otherwise diverted too. Without that
 * wait, the database would never catch up with a busy client.
 */
const WAIT_MS = 1_000;
/**
 * The limit for all those waits together. This long after the first write began to wait, the node forgets the diverted
 * writes that are still missing, and writes to its own database again.
 */
const DIVERT_MS_MAX = 10_000;
const POLL_MS = 10;

/**
 * Tracks the writes that this node has sent to other regions while its database was unavailable, stalled or
 * full. When the database is back, this node writes nothing to it until those writes have been replicated to
 * it. Otherwise local readers would see a client's writes in the wrong order.
 */
export class DivertedWrites {
  readonly #context: Dependencies;
  /** For each store that has received diverted writes, the sequence of the last of them. */
  readonly #last = new Map<StoreId, Sequence>();
  #runningPoll: Promise<void> | undefined;
  /** When this node stops waiting for the diverted writes. `undefined` until a write waits for them. */
  #givesUpAtMs: number | undefined;
  /** Whether some were diverted because the database was *stalled*: serving reads, but taking seconds per commit. */
  #isAfterStall = false;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Whether the database lacks a diverted write that can still arrive. Forgets those that have arrived or cannot. */
  get areMissingLocally(): boolean {
    if (this.#last.size === 0) return false;
    const { clock, appliedSequences, peers } = this.#context;
    // The time limit is meant for a slow link, so it restarts after another stall.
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
   * Records a diverted write. Does nothing if this node has an embedded store instead of a database (`store.shared`),
   * because it then diverts only writes at the levels quorum and strong.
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

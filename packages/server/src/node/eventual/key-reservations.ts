import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { READ_STEP, readStepResult } from '@meridian/core/protocol/calls';
import type { CancelTimer } from '../../ports/clock.ts';
import { WELL } from '../cluster/grade.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { notReadyToWrite } from '../runtime/errors.ts';
import { KeyLocks, tooManyWaiting } from '../runtime/key-locks.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'clock' | 'peers' | 'self' | 'status'>;

interface Reservation {
  readonly unlock: () => void;
  readonly beganAtMs: number;
  readonly keys: readonly RecordKey[];
  cancelTimer: CancelTimer;
  /** The other nodes of this store that were asked for the same reservation. */
  otherNodes?: readonly NodeName[];
}

/** A reservation expires this long after its last read, because its node may have failed. */
const RESERVATION_MS = 1_000;
/** Reads can extend a reservation, but a read that starts more than this long after it was granted must queue again. */
const RESERVATION_MS_MAX = 2_000;

/**
 * Reservations on the keys whose read-modify-writes this store serializes for its region.
 * A read-modify-write that must retry because of a concurrent write takes a reservation, and other writes then wait
 * until it has written. Otherwise it could starve, especially if it comes from another node. Reservations provide only
 * fairness: an update's correctness comes from the check in the store's transaction.
 */
export class KeyReservations {
  readonly #context: Dependencies;
  readonly #locks: KeyLocks;
  /** The active reservations, by name. */
  readonly #reservations = new Map<string, Reservation>();

  constructor(context: Dependencies) {
    this.#context = context;
    this.#locks = new KeyLocks(context.clock);
  }

  /**
   * Waits for a reservation, or extends it. Each node of a shared store grants its own reservation, and they are taken
   * in order of node name to avoid deadlocks. A node that does not respond promptly is skipped.
   * @throws RATE_LIMITED
   */
  async take(name: string, keys: readonly RecordKey[], request: RunningRequest): Promise<void> {
    const { peers, self } = this.#context;
    // Here `siblings` are not values, but the other healthy nodes that share this store.
    const siblings = peers.nodesSharingOwnStore().flatMap((peer) => (peers.gradeOf(peer) === WELL ? peer.node : []));
    for (const node of [self.node, ...siblings].sort()) {
      if (node === self.node) await this.takeOnThisNode(name, keys, request);
      else
        await this.#reserveAtNode(
          node,
          name,
          keys,
          Math.ceil(Math.min(RESERVATION_MS / 2, request.deadline.leftMs / 4)),
        );
    }
    const reservation = this.#reservations.get(name);
    if (reservation) reservation.otherNodes = siblings;
  }

  /** Requests a reservation from another node of this store. With no keys, ends the reservation. */
  #reserveAtNode(node: NodeName, name: string, keys: readonly RecordKey[], timeoutMs: number): Promise<unknown> {
    // A `READ_STEP` from a node of the same store reads nothing, and only reserves. `'turn'` serves as the request id.
    return this.#context.calls
      .call(node, 'turn', timeoutMs, [READ_STEP, keys, name], readStepResult)
      .catch(() => undefined);
  }

  /** Like `take`, but only on this node. */
  takeOnThisNode(name: string, keys: readonly RecordKey[], { deadline }: RunningRequest): Promise<void> {
    const timer = (): CancelTimer => this.#context.clock.timer(RESERVATION_MS, () => this.end(name));
    const existing = this.#reservations.get(name);
    // Extend an existing reservation, unless it is too old or for other keys. In that case, end it and queue again, so
    // that a client that only reads cannot block writers forever.
    if (
      existing &&
      (deadline.startedAtMs - existing.beganAtMs > RESERVATION_MS_MAX || !existing.keys.includes(keys[0] as RecordKey))
    )
      this.end(name);
    else if (existing) {
      existing.cancelTimer();
      existing.cancelTimer = timer();
      return Promise.resolve();
    }
    // Take an exclusive lock on the keys, and hold it until `end` calls `unlock`. Resolve as soon as it is granted.
    // The locks' `namespace` is empty, because a `RecordKey` already includes its namespace.
    return new Promise((resolve, reject) => {
      const untilEnded = () =>
        new Promise<void>((unlock) => {
          this.end(name);
          this.#reservations.set(name, {
            unlock,
            keys,
            beganAtMs: this.#context.clock.monotonicMs(),
            cancelTimer: timer(),
          });
          resolve();
        });
      this.#locks
        .withLocks({ namespace: '', isExclusive: true, timeoutMs: deadline.leftMs }, keys, untilEnded)
        .catch(reject);
    });
  }

  end(name: string): void {
    const reservation = this.#reservations.get(name);
    this.#reservations.delete(name);
    reservation?.cancelTimer();
    reservation?.unlock();
    for (const node of reservation?.otherNodes ?? []) void this.#reserveAtNode(node, name, [], RESERVATION_MS);
  }

  /**
   * Runs the callback `store`, which commits the writes, once no other request has reserved these keys. If the request
   * holds the reservation itself, a successful write ends it.
   */
  whenUnreserved<Result>(
    writes: readonly { readonly key: RecordKey }[],
    { reservationName: reservation, deadline }: RunningRequest,
    store: () => Promise<readonly Result[]>,
  ): Promise<readonly Result[]> {
    if (this.#reservations.size === 0) return store();
    if (reservation !== undefined && this.#reservations.has(reservation))
      return store().then((results) => {
        if (!results.some((result) => result instanceof Error)) this.end(reservation);
        return results;
      });
    // A shared lock waits for reservations, but not for other writes.
    const keys = writes.map(({ key }) => key);
    return this.#locks.withLocks({ namespace: '', isExclusive: false, timeoutMs: deadline.leftMs }, keys, async () => {
      if (deadline.isOver) throw tooManyWaiting();
      if (!this.#context.status.mayWrite) throw notReadyToWrite();
      return await store();
    });
  }
}

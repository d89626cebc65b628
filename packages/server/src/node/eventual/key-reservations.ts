import type { NodeName, RecordKey } from '@meridian/core/base/ids';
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
  /** The other nodes of a shared store that were asked to reserve the keys too. `end` notifies them. */
  otherNodes?: readonly NodeName[];
}

/** A reservation expires this long after its last read, because its holder may have failed. */
const RESERVATION_MS = 1_000;
/** Reads can extend a reservation, but a read that starts more than this long after it was granted must queue again. */
const RESERVATION_MS_MAX = 2_000;

/**
 * Keeps read-modify-writes of eventual keys from starving. Such an update must retry if another write comes between its
 * read and its write. On a hot key it could retry forever, especially if it comes from another node.
 *
 * So the retry picks a unique `name`, and sends it with both its read and its write. The read *reserves* the keys under
 * that name, at the store that orders their updates. Writes without the name then wait until the reservation ends.
 *
 * Reservations provide only fairness: an update is correct because the store's transaction checks for a conflicting
 * write. They are kept in memory, so if several nodes share the store's database, each node must reserve the keys.
 */
export class KeyReservations {
  readonly #context: Dependencies;
  readonly #locks: KeyLocks;
  /** The granted reservations, by the name that their holder picked. */
  readonly #reservations = new Map<string, Reservation>();

  constructor(context: Dependencies) {
    this.#context = context;
    this.#locks = new KeyLocks(context.clock);
  }

  /**
   * Reserves the keys, or extends their reservation, at this node and the other healthy nodes of its store
   * (`siblings`). The nodes are asked in order of node name, to avoid deadlocks. A node that does not respond promptly
   * is skipped.
   * @throws RATE_LIMITED
   */
  async take(name: string, keys: readonly RecordKey[], request: RunningRequest): Promise<void> {
    const { peers, self } = this.#context;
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
    // `readStep` normally reads too, but between nodes of one store it only reserves. `'turn'` is the request id.
    return this.#context.calls
      .call(node, 'turn', timeoutMs, { kind: 'readStep', keys, reservationName: name })
      .catch(() => undefined);
  }

  /** Like `take`, but only on this node. */
  takeOnThisNode(name: string, keys: readonly RecordKey[], { deadline }: RunningRequest): Promise<void> {
    const timer = (): CancelTimer => this.#context.clock.timer(RESERVATION_MS, () => this.end(name));
    const existing = this.#reservations.get(name);
    // A further read extends the reservation. If the reservation is for other keys, or too old, the reader queues
    // again. The age limit keeps a client that only reads from blocking writers forever.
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
   * Commits the writes, by calling `store`, once no other request has reserved their keys. The holder of a reservation
   * does not wait, and its reservation ends if all its writes succeed.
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

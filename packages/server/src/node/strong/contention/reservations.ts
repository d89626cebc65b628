import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import type { CancelTimer, Clock } from '../../../ports/clock.ts';
import type { Deadline } from '../../runtime/deadline.ts';
import { KeyQueue } from '../../runtime/key-queue.ts';
import { RESERVATION_LIMITS } from '../../runtime/limits.ts';

const CALLERS_MAX = 10_000;

/** The values that a successful write left in its keys. All were current at one moment during that write. */
export type ValuesAfter = ReadonlyMap<RecordKey, RegisterValue>;

/** A request that may have to wait for other callers' reservations. */
export interface ReservationRequest {
  /** Identifies one caller across all its attempts. Writes without a reservation may have no name. */
  readonly name: string | undefined;
  /** The node that forwarded the request here, or this node. */
  readonly from?: NodeName | undefined;
  readonly keys: readonly RecordKey[];
  /** After waiting this long, the request proceeds despite other callers' reservations (`maxReservationWaitMs`). */
  readonly waitMs: number;
}

export interface ReservedWrite<Result> extends ReservationRequest {
  run(): Promise<Result>;
  /** `undefined` if the write was rejected. */
  valuesAfter(result: Result): ValuesAfter | undefined;
  /** If given, this runs instead of `run` once another write has changed a key during the wait. */
  readonly ifOvertaken?: (() => Promise<Result>) | undefined;
}

interface Caller {
  /**
   * The arrival number of the caller's first request. The caller keeps this queue position until it has
   * written, so the oldest caller eventually wins.
   */
  readonly queuePosition: number;
  /**
   * For how long in total the caller may hold reservations before it attempts a write. This starts at
   * `RESERVATION_LIMITS.firstMs`, and grows up to `msMax` for a slow caller.
   */
  reservationMs: number;
  /**
   * How much of `reservationMs` the caller has used since its last write. Once all is used, the caller gets no further
   * reservation until it attempts a write. So a caller that only reads delays the others only once.
   */
  usedMs: number;
  /** When the caller's first reservation since its last write started. */
  beganAtMs: number | undefined;
}

interface Waiter {
  readonly from: NodeName | undefined;
  readonly keys: readonly RecordKey[];
  /** The queue is sorted by this number: the arrival number of the caller's first request. */
  readonly queuePosition: number;
  /** The arrival number of this request. */
  readonly arrival: number;
  /** The caller's name if it is waiting for a reservation, rather than waiting to write. */
  readonly reservingCaller: string | undefined;
  /** Whether the wait ends as soon as another write changes one of the keys. */
  readonly leavesIfOvertaken: boolean;
  /**
   * Ends the wait: the keys are `free`, the wait timed out or was canceled (`late`), or another write changed a key
   * (`overtaken`).
   */
  readonly end: (reason: 'free' | 'late' | 'overtaken', values?: ValuesAfter) => void;
}

interface Reservation {
  readonly from: NodeName | undefined;
  readonly keys: readonly RecordKey[];
  readonly startedAtMs: number;
  readonly cancelTimer: CancelTimer;
}

/**
 * How long a request may wait for reservations. It sets aside six Paxos rounds of `roundMs` each, and 250 ms, to finish
 * and respond before its deadline. But it may always wait for a quarter of its remaining time.
 */
export function maxReservationWaitMs({ leftMs }: Deadline, roundMs: number): number {
  return Math.max(leftMs / 4, leftMs - 250 - 6 * roundMs);
}

/**
 * A *reservation* keeps other writes off some keys between a caller's read and its write. Without
 * reservations, the caller nearest to a majority would win every conflict. Callers get reservations in the
 * order of their first request, and writes without a reservation join the same queue.
 * Reservations only decide the order of work. Consensus still checks conditions, so nothing breaks if
 * a reservation expires, or a write bypasses one.
 */
export class Reservations {
  readonly #clock: Clock;
  readonly #callers = new BoundedMap<string, Caller>(CALLERS_MAX);
  readonly #reservations = new Map<string, Reservation>();
  /** The keys that are currently reserved. */
  readonly #reservedKeys = new Set<RecordKey>();
  /** How many writes are in flight per key. A reservation starts only after they finish. */
  readonly #writesInFlight = new Map<RecordKey, number>();
  readonly #queue = new KeyQueue<Waiter>();
  #arrivals = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(name: string | undefined): boolean {
    return name !== undefined && this.#reservations.has(name);
  }

  isKeyReserved(key: RecordKey): boolean {
    return this.#reservedKeys.has(key);
  }

  /** The nodes whose requests are waiting for the key, or have reserved it. */
  nodesInQueue(key: RecordKey): readonly NodeName[] {
    return [...this.#reservations.values(), ...this.#queue.waiters].flatMap(({ from, keys }) =>
      from && keys.includes(key) ? from : [],
    );
  }

  /**
   * Waits for a reservation, first dropping any that the caller holds, so that no two callers wait for each
   * other. Afterwards, `has` returns whether the reservation was granted in time.
   * The result may contain the values left by the preceding write. They were current during the wait, so they can serve a read.
   */
  acquire({
    name,
    from,
    keys,
    waitMs,
  }: ReservationRequest & { readonly name: string }): Promise<ValuesAfter | undefined> {
    this.#endReservationAndWait(name);
    const caller = this.#callers.get(name) ?? {
      queuePosition: ++this.#arrivals,
      reservationMs: RESERVATION_LIMITS.firstMs,
      usedMs: 0,
      beganAtMs: undefined,
    };
    this.#callers.set(name, caller);
    if (caller.usedMs >= caller.reservationMs) {
      this.#admitWaiters();
      return Promise.resolve(undefined);
    }
    return new Promise((resolve) => {
      const end: Waiter['end'] = (reason, values) => {
        if (reason === 'free') {
          caller.beganAtMs ??= this.#clock.monotonicMs();
          this.#startReservation(name, from, keys, caller.reservationMs - caller.usedMs);
        }
        resolve(values);
      };
      this.#enqueue(
        { from, keys, queuePosition: caller.queuePosition, reservingCaller: name, leavesIfOvertaken: false, end },
        waitMs,
      );
    });
  }

  /**
   * Starts a reservation without queueing. The keys must not be reserved already. `onUnused` is called if the
   * reservation expires, before any waiter is admitted, so that it can reserve the keys for another caller.
   */
  grantImmediately(name: string, keys: readonly RecordKey[], reservationMs: number, onUnused?: () => void): void {
    this.#startReservation(name, undefined, keys, reservationMs, onUnused);
  }

  #startReservation(
    name: string,
    from: NodeName | undefined,
    keys: readonly RecordKey[],
    reservationMs: number,
    onUnused?: () => void,
  ): void {
    const cancelTimer = this.#clock.timer(Math.ceil(reservationMs), () => {
      this.#release(name);
      onUnused?.();
      this.#admitWaiters();
    });
    this.#reservations.set(name, { from, keys, startedAtMs: this.#clock.monotonicMs(), cancelTimer });
    for (const key of keys) this.#reservedKeys.add(key);
  }

  /** Ends all reservations, and lets all waiters proceed. */
  stop(): void {
    for (const waiter of this.#queue.waiters) this.#dismiss(waiter);
    for (const name of this.#reservations.keys()) this.#release(name);
  }

  /** Like `stop`, for one key whose writes have moved to another node, so that its reservations here would only expire. */
  releaseKey(key: RecordKey): void {
    for (const waiter of this.#queue.waiters.filter(({ keys }) => keys.includes(key))) this.#dismiss(waiter);
    for (const [name, { keys }] of this.#reservations) if (keys.includes(key)) this.#release(name);
    this.#admitWaiters();
  }

  /** Cancels the reservation of a caller that will not write after all. */
  cancel(name: string | undefined): void {
    if (name === undefined) return;
    this.#endReservationAndWait(name);
    this.#callers.delete(name);
    this.#admitWaiters();
  }

  /**
   * Runs a write immediately if its caller has a reservation, which ends with the write. Otherwise runs
   * it after the requests that arrived earlier.
   */
  write<Result>(write: ReservedWrite<Result>): Promise<Result> {
    const { name, keys, waitMs, ifOvertaken } = write;
    if (this.has(name)) return this.#run(write);
    const queuePosition = this.#resetReservationTime(name)?.queuePosition ?? ++this.#arrivals;
    return new Promise((resolve) => {
      const end: Waiter['end'] = (reason) =>
        resolve(ifOvertaken && reason === 'overtaken' ? Promise.resolve().then(ifOvertaken) : this.#run(write));
      this.#enqueue(
        {
          from: write.from,
          keys,
          queuePosition,
          reservingCaller: undefined,
          leavesIfOvertaken: ifOvertaken !== undefined,
          end,
        },
        waitMs,
      );
    });
  }

  async #run<Result>(write: ReservedWrite<Result>): Promise<Result> {
    const { name, keys } = write;
    const [arrivedBefore, reservation] = [
      this.#arrivals,
      name === undefined ? undefined : this.#reservations.get(name),
    ];
    reservation?.cancelTimer();
    this.#countWrites(keys, 1);
    let values: ValuesAfter | undefined;
    try {
      const result = await write.run();
      values = write.valuesAfter(result);
      return result;
    } finally {
      this.#countWrites(keys, -1);
      if (name !== undefined && this.#reservations.get(name) === reservation) this.#release(name);
      this.#resetReservationTime(name);
      if (name !== undefined && values) this.#callers.delete(name);
      this.#admitWaiters(values, arrivedBefore);
    }
  }

  /** Called if a write was rejected before it reached this queue. */
  onRejected(name: string): void {
    this.#resetReservationTime(name);
  }

  /**
   * A caller that has attempted a write gets a full reservation for its next attempt. If its reservation had expired
   * before the write, the next one lasts twice as long as the caller needed.
   */
  #resetReservationTime(name: string | undefined): Caller | undefined {
    const caller = name === undefined ? undefined : this.#callers.get(name);
    if (caller?.beganAtMs === undefined) return caller;
    if (caller.usedMs >= caller.reservationMs)
      caller.reservationMs = Math.min(RESERVATION_LIMITS.msMax, 2 * (this.#clock.monotonicMs() - caller.beganAtMs));
    [caller.usedMs, caller.beganAtMs] = [0, undefined];
    return caller;
  }

  #countWrites(keys: readonly RecordKey[], step: number): void {
    for (const key of keys) {
      const count = (this.#writesInFlight.get(key) ?? 0) + step;
      if (count === 0) this.#writesInFlight.delete(key);
      else this.#writesInFlight.set(key, count);
    }
  }

  #enqueue(request: Omit<Waiter, 'arrival'>, waitMs: number): void {
    const isFull = this.#queue.waiters.length >= RESERVATION_LIMITS.waitingMax;
    const cancelTimer = this.#clock.timer(isFull ? 0 : waitMs, () => {
      this.#dismiss(waiter);
      this.#admitWaiters();
    });
    const end: Waiter['end'] = (reason, values) => {
      cancelTimer();
      request.end(reason, values);
    };
    const waiter = { ...request, arrival: ++this.#arrivals, end };
    this.#queue.add(
      waiter,
      this.#queue.waiters.findLastIndex(({ queuePosition }) => queuePosition <= request.queuePosition) + 1,
    );
    this.#admitWaiters();
  }

  #dismiss(waiter: Waiter): void {
    this.#queue.remove(waiter);
    waiter.end('late');
  }

  /**
   * Admits each waiter whose keys are free, and not needed by a waiter ahead of it (`isFirst`).
   * `values` come from a write that has just finished. Only the waiters that arrived before that write started (up to
   * arrival number `arrivedBefore`) get the values, which may be stale for later waiters.
   */
  #admitWaiters(values?: ValuesAfter, arrivedBefore = 0): void {
    this.#queue.advance(({ keys, reservingCaller, arrival, leavesIfOvertaken, end }, isFirst) => {
      const isBlocked = (key: RecordKey): boolean =>
        this.#reservedKeys.has(key) || (reservingCaller !== undefined && this.#writesInFlight.has(key));
      if (leavesIfOvertaken && keys.some((key) => values?.has(key))) end('overtaken');
      else if (isFirst && !keys.some(isBlocked)) end('free', arrival <= arrivedBefore ? values : undefined);
      else return false;
      return true;
    });
  }

  /** Ends the caller's reservation, and its wait for one. */
  #endReservationAndWait(name: string): void {
    this.#release(name);
    const earlierRequest = this.#queue.waiters.find(({ reservingCaller }) => reservingCaller === name);
    if (earlierRequest) this.#dismiss(earlierRequest);
  }

  #release(name: string): void {
    const [reservation, caller] = [this.#reservations.get(name), this.#callers.get(name)];
    if (!reservation) return;
    reservation.cancelTimer();
    // Add 1 ms because timers may fire a little early, and an expired reservation must count as fully used.
    if (caller) caller.usedMs += this.#clock.monotonicMs() - reservation.startedAtMs + 1;
    this.#reservations.delete(name);
    for (const key of reservation.keys) this.#reservedKeys.delete(key);
  }
}

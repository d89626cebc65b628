// Not the global one, which a run with the real client replaces.
import { setImmediate } from 'node:timers';
import type { CancelTimer, Clock } from '@meridian/server/ports/clock';

interface Event {
  readonly atMs: number;
  readonly order: number;
  fire: (() => void) | undefined;
}

/** Wall time at the start of every run. */
export const EPOCH_MS = Date.UTC(2026, 0, 1);

/** A run with more events than this is in an endless loop, which no timeout could stop. */
const EVENTS_MAX = 3_000_000;

/** Events between two turns of Node's event loop. A turn costs more than most events. */
const EVENTS_OF_A_TURN = 1_000;

/** Resolves once all callbacks of settled promises have run: Node runs `nextTick` callbacks after them. */
const settled = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));

/** A queue of events, in order of virtual time. */
export class VirtualTime {
  #nowMs = 0;
  #order = 0;
  #fired = 0;
  readonly #heap: Event[] = [];
  readonly #eventsMax: number;
  /** Called when an event, and all that it has begun without a timer, has run. */
  afterEvent: (() => void) | undefined;

  constructor(eventsMax = EVENTS_MAX) {
    this.#eventsMax = eventsMax;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  get eventsFired(): number {
    return this.#fired;
  }

  at(delayMs: number, fire: () => void): CancelTimer {
    const event: Event = { atMs: this.#nowMs + Math.max(0, delayMs), order: this.#order++, fire };
    this.#push(event);
    return () => {
      event.fire = undefined;
    };
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.at(delayMs, resolve));
  }

  /** Runs events until `isDone`. @throws if no event is left before that */
  async run(isDone: () => boolean): Promise<void> {
    await settled();
    while (!isDone()) {
      const event = this.#pop();
      if (!event) throw new Error('no event is left, and the run has not ended');
      if (!event.fire) continue;
      this.#nowMs = event.atMs;
      this.#fired += 1;
      if (this.#fired > this.#eventsMax)
        throw new Error(`more than ${this.#eventsMax} events: the run is in an endless loop`);
      event.fire();
      await (this.#fired % EVENTS_OF_A_TURN === 0 ? new Promise(setImmediate) : settled());
      this.afterEvent?.();
    }
  }

  #push(event: Event): void {
    let at = this.#heap.push(event) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(event, this.#heap[parent] as Event)) break;
      this.#heap[at] = this.#heap[parent] as Event;
      at = parent;
    }
    this.#heap[at] = event;
  }

  #pop(): Event | undefined {
    const first = this.#heap[0];
    const last = this.#heap.pop();
    if (!first || !last || this.#heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= this.#heap.length) break;
      if (child + 1 < this.#heap.length && isBefore(this.#heap[child + 1] as Event, this.#heap[child] as Event))
        child += 1;
      if (!isBefore(this.#heap[child] as Event, last)) break;
      this.#heap[at] = this.#heap[child] as Event;
      at = child;
    }
    this.#heap[at] = last;
    return first;
  }
}

function isBefore(left: Event, right: Event): boolean {
  return left.atMs < right.atMs || (left.atMs === right.atMs && left.order < right.order);
}

/** The clock of one process: virtual time, a wall clock that may be wrong, and timers that die with the process. */
export class ProcessClock implements Clock {
  readonly #time: VirtualTime;
  /** How much the wall clock is ahead. */
  offsetMs: number;
  /** How fast its monotonic clock and its timers run. Set it before the process uses the clock. */
  rate = 1;
  /** What each timer that is still to fire will call, by the function that cancels it. */
  readonly timers = new Map<CancelTimer, () => void>();
  #sleptMs = 0;
  #asleepFromMs: number | undefined;
  #wokeAtMs = Number.NEGATIVE_INFINITY;
  /** The packets that have not come since the machine fell asleep, in order. */
  #latePackets: (() => void)[] | undefined;
  #isDead = false;
  readonly #onKill = new Set<() => void>();
  /** What arrived while the process was paused, in order. */
  #held: (() => void)[] | undefined;

  constructor(time: VirtualTime, offsetMs: number) {
    this.#time = time;
    this.offsetMs = offsetMs;
  }

  wallMs(): number {
    return Math.floor(EPOCH_MS + this.#time.nowMs + this.offsetMs);
  }

  monotonicMs(): number {
    return ((this.#asleepFromMs ?? this.#time.nowMs) - this.#sleptMs) * this.rate;
  }

  timer(delayMs: number, fire: () => void): CancelTimer {
    let cancelEvent: CancelTimer;
    const cancel = (): void => {
      this.timers.delete(cancel);
      cancelEvent();
    };
    const wait = (waitMs: number): void => {
      const [dueMs, sleptMs] = [this.monotonicMs() + waitMs, this.#sleptMs];
      cancelEvent = this.#time.at(waitMs / this.rate, () =>
        this.whenAwake(() => {
          if (!this.timers.has(cancel)) return;
          if (this.#sleptMs !== sleptMs) return wait(dueMs - this.monotonicMs());
          this.timers.delete(cancel);
          fire();
        }),
      );
    };
    this.timers.set(cancel, fire);
    wait(delayMs);
    return cancel;
  }

  soon(fire: () => void): void {
    this.timer(0, fire);
  }

  /** Runs `fire` now, or when a paused process resumes. Never in a dead process. */
  whenAwake(fire: () => void): void {
    if (this.#isDead) return;
    if (this.#held) this.#held.push(fire);
    else fire();
  }

  /** Like `whenAwake`, for what comes from other nodes. */
  whenReachable(fire: () => void): void {
    if (this.#latePackets) this.#latePackets.push(fire);
    else this.whenAwake(fire);
  }

  get isPaused(): boolean {
    return this.#held !== undefined;
  }

  /** Pauses the process, as SIGSTOP does. */
  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    this.#sleptMs += this.#time.nowMs - (this.#asleepFromMs ?? this.#time.nowMs);
    if (this.#asleepFromMs !== undefined) this.#wokeAtMs = this.#time.nowMs;
    this.#asleepFromMs = undefined;
    const held = this.#held;
    this.#held = undefined;
    for (const fire of held ?? []) this.#time.at(0, () => this.whenAwake(fire));
  }

  /** Whether the machine is suspended, or was within this time. */
  hasSleptWithin(ms: number): boolean {
    return this.#asleepFromMs !== undefined || this.#time.nowMs - this.#wokeAtMs <= ms;
  }

  /** Suspends the machine: its monotonic clock and its timers stand still. Packets come again `lateMs` after it has woken. */
  async suspendDuring(work: () => Promise<unknown>, lateMs = 0): Promise<void> {
    this.#asleepFromMs = this.#time.nowMs;
    this.#latePackets = [];
    this.pause();
    await work();
    this.resume();
    await this.#time.sleep(lateMs);
    for (const fire of this.#latePackets) this.#time.at(0, () => this.whenAwake(fire));
    this.#latePackets = undefined;
  }

  /** Calls `listener` when the process ends, unless the returned function is called before. */
  whenKilled(listener: () => void): () => void {
    this.#onKill.add(listener);
    return () => this.#onKill.delete(listener);
  }

  kill(): void {
    this.#isDead = true;
    this.#held = undefined;
    for (const listener of this.#onKill) listener();
  }
}

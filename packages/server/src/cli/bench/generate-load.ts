// The benchmark's load generator: sends operations to one endpoint, at a fixed rate or as fast as possible.

import { pause } from '@meridian/client/runtime/timers';
import { type SimulatedUser, UNREACHABLE } from './connections.ts';
import type { BenchOutcome } from './operations.ts';
import type { BenchTally } from './tally.ts';

/** The load on one endpoint. */
export interface Load {
  readonly durationMs: number;
  /** The maximum number of operations in flight. */
  readonly connections: number;
  /** Operations per second. Without a rate, each connection sends its next operation as soon as the previous one completes. */
  readonly rate: number | undefined;
  /** How long overdue operations are still sent after `durationMs` has elapsed. Applies only with a rate. */
  readonly overtimeMs: number;
}

/**
 * Timers fire up to a millisecond late, which would be measured as latency. So an operation may be sent up to this much before it is due.
 * Its latency is then measured from the moment at which it was sent.
 */
const EARLY_MS_MAX = 2;
/** The delay after a failed connection. Without it, requests to a node that is down would take CPU time from the other requests. */
const UNREACHABLE_PAUSE_MS = 100;

/**
 * Sends operations until the duration has elapsed or `stop` aborts, and resolves when none is in
 * flight. Operations that finish after `stop` has aborted are not counted.
 * With a rate, operations follow a fixed schedule that does not depend on the responses, and each latency is measured from the
 * scheduled time. Otherwise a stalled node would also hold back the requests that would reveal the stall ("coordinated
 * omission").
 */
export async function generateLoad(
  operate: (user: SimulatedUser) => Promise<BenchOutcome>,
  load: Load,
  tally: BenchTally,
  stop: AbortSignal,
): Promise<void> {
  const users = new Users(load.connections);
  let firstResponseMs: number | undefined;
  // The time between the first and the latest successful response.
  let respondingMs = 0;
  const start = (sinceMs: number): void =>
    users.assign(async (user) => {
      const outcome = await operate(user);
      if (stop.aborted) return;
      const nowMs = performance.now();
      tally.add(outcome, nowMs - sinceMs);
      if (!outcome.failure) {
        firstResponseMs ??= nowMs;
        respondingMs = nowMs - firstResponseMs;
      }
      if (load.rate === undefined && outcome.failure?.code === UNREACHABLE)
        await pause(UNREACHABLE_PAUSE_MS, undefined);
    });
  const startMs = performance.now();
  const run = { ...load, startMs, users, start, tally, stop };
  const lastSentMs = await (load.rate === undefined ? sendUnthrottled(run) : sendWhenDue(run, load.rate));
  const sendingMs = stop.aborted ? performance.now() - startMs : Math.max(load.durationMs, lastSentMs - startMs);
  await users.allIdle();
  // If a node is too slow for the load, its responses span a longer period than the sending did.
  tally.measuredMs = Math.max(tally.measuredMs, sendingMs, respondingMs);
}

interface Run extends Load {
  readonly startMs: number;
  readonly users: Users;
  /** Starts an operation whose latency is measured from `sinceMs`. */
  readonly start: (sinceMs: number) => void;
  readonly tally: BenchTally;
  readonly stop: AbortSignal;
}

/** Keeps all connections busy. Like `sendWhenDue`, it resolves with the time at which the last operation was sent. */
async function sendUnthrottled({ startMs, durationMs, users, start, stop }: Run): Promise<number> {
  let sentMs = startMs;
  while (!stop.aborted && performance.now() < startMs + durationMs) {
    sentMs = performance.now();
    start(sentMs);
    if (users.areBusy) await users.oneIdle();
  }
  return sentMs;
}

/** Sends `rate` operations per second on a fixed schedule. An operation waits if all connections are busy. */
async function sendWhenDue(run: Run, rate: number): Promise<number> {
  const { startMs, durationMs, overtimeMs, users, start, tally, stop } = run;
  const total = Math.ceil((durationMs * rate) / 1_000);
  let sentMs = startMs;
  // When the last wait for a free connection ended. An operation that was due before then counts as queued.
  let busyUntilMs = Number.NEGATIVE_INFINITY;
  for (let sent = 0; sent < total; sent++) {
    const dueMs = startMs + (sent * 1_000) / rate;
    const aheadMs = dueMs - performance.now();
    if (aheadMs > EARLY_MS_MAX) await pause(aheadMs - 1, stop).catch(() => undefined);
    if (users.areBusy) {
      await users.oneIdle();
      busyUntilMs = performance.now();
    }
    if (stop.aborted) break;
    if (performance.now() > startMs + durationMs + overtimeMs) {
      tally.notSent += total - sent;
      break;
    }
    if (dueMs < busyUntilMs) tally.queued += 1;
    sentMs = performance.now();
    start(Math.min(dueMs, sentMs));
  }
  return sentMs;
}

/** A pool with a fixed number of users. Only one caller at a time may wait in `oneIdle` or `allIdle`. */
class Users {
  readonly #count: number;
  readonly #idle: SimulatedUser[];
  #onIdle = (): void => {};

  constructor(count: number) {
    this.#count = count;
    this.#idle = Array.from({ length: count }, () => ({}));
  }

  get areBusy(): boolean {
    return this.#idle.length === 0;
  }

  /** Gives `work` to an idle user. The caller must make sure that a user is idle, and `work` must not reject. */
  assign(work: (user: SimulatedUser) => Promise<void>): void {
    const user = this.#idle.pop() as SimulatedUser;
    void work(user).then(() => {
      this.#idle.push(user);
      this.#onIdle();
    });
  }

  /** Resolves the next time that a user finishes its work. */
  oneIdle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve;
    });
  }

  async allIdle(): Promise<void> {
    while (this.#idle.length < this.#count) await this.oneIdle();
  }
}

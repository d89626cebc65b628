import { backoffMs } from '@meridian/core/base/backoff';
import { MeridianError } from '@meridian/core/base/errors';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { JobStatus } from '../service/jobs.ts';
import { publicReason } from './public-reason.ts';

/** The usual backoff. It stays short, so that work goes on within seconds when a fault has ended. */
const RETRY_MS = { min: 250, max: 4_000 };
/** A job is behind once it has failed for this long. Unless it sets `behindAfterMs`, the same holds for work that does not end. */
const BEHIND_MS = 300_000;
/** The `behindAfterMs` of a job that goes through a whole store in one pass. */
export const WHOLE_STORE_MS = 6 * 3_600_000;
/** The cluster refuses work whenever nodes come and go, so that is worth a warning only after so many times in a row. */
const REJECTIONS_TO_WARN = 4;

/** What a pass may say about itself. Without any of it, the pass has done all that was due. */
export interface PassEnd {
  /** Some work that is due has to wait for a later pass. */
  readonly isUnfinished?: boolean;
  /** The pass has failed, and has logged that itself. The status shows this text. */
  readonly problem?: string | undefined;
  /** The pause before the next pass, in place of the usual one. */
  readonly pauseMs?: number;
  /** Lengthens the usual pause, so that this pass has taken only `share` of it. */
  readonly pace?: { readonly share: number; readonly pauseMsMax: number };
}

type PassPromise = Promise<PassEnd | undefined> | Promise<void>;

/** What a part of the node tells the runner about its work. */
export interface Work {
  /** Operators see it in the status, the metrics and the log. */
  readonly name: string;
  /** The usual pause between two turns. Without it, the job has a turn at each tick of the node. */
  readonly everyMs?: () => number;
  /** The pause before the first turn, if that is another. */
  readonly firstMs?: () => number;
  /** Called at each turn, even during a pass or a backoff. It keeps the part's books, or begins items with `Job.track`. */
  readonly onCheck?: () => void;
  /** Whether there is work. It must be cheap, and change nothing. Without it, there always is. */
  readonly isDue?: () => boolean;
  /** Does the work that is due. A long pass ends early once `Job.isStopped` is set. */
  readonly pass?: () => PassPromise;
  /** How many items wait. Without it, the backlog is 1 while work is unfinished. */
  readonly backlog?: () => number;
  /** The pause after a failure, which doubles from `min` to `max`. */
  readonly retryMs?: { readonly min: number; readonly max: number };
  /** For how long work may be unfinished before the job is behind. */
  readonly behindAfterMs?: number;
  /** Lets the work say earlier that it is behind. */
  readonly isLate?: () => boolean;
  /** Set if a healthy node may fail at it for ever. The job is then never behind. */
  readonly isOptional?: boolean;
}

interface Dependencies {
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The runner of background work. It begins a pass when one is due, paces the passes, backs off after failures, stops, and knows how the
 * work is doing. `wiring/background-tasks.ts` lists the jobs of a node.
 */
export class Job {
  readonly #context: Dependencies;
  readonly #work: Work;
  #running = 0;
  #isStopped = false;
  #cancelTimer: CancelTimer = () => {};
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #unfinishedSinceMs: number | undefined;
  /** The present series of failures. */
  #failing: { readonly sinceMs: number; readonly times: number } | undefined;
  #failures = 0;
  #succeededAtMs: number | undefined;
  #lastError: { readonly reason: string; readonly atMs: number } | undefined;

  constructor(context: Dependencies, work: Work) {
    this.#context = context;
    this.#work = work;
  }

  start(): void {
    const delayMs = (this.#work.firstMs ?? this.#work.everyMs)?.();
    if (delayMs !== undefined) this.checkAfter(delayMs);
  }

  /** Begins nothing more. It does not wait for a running pass, which may hang on a disk or a peer. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** How many passes or items are under way. */
  get running(): number {
    return this.#running;
  }

  /** Whether nothing is under way, and the pause or backoff is over. */
  get mayRun(): boolean {
    return !this.#isStopped && this.#running === 0 && this.#nowMs >= this.#pausedUntilMs;
  }

  get #nowMs(): number {
    return this.#context.clock.monotonicMs();
  }

  onTick(): void {
    if (!this.#work.everyMs && !this.#isStopped && this.#checkForWork() && this.mayRun) this.run();
  }

  /** Moves the next turn of a job with `everyMs`. That turn does not wait for a pass that is still running. */
  checkAfter(delayMs: number): void {
    const { pass, everyMs } = this.#work;
    if (this.#isStopped || !everyMs) return;
    this.#cancelTimer();
    this.#cancelTimer = this.#context.clock.timer(delayMs, () => {
      if (this.#checkForWork() && pass) this.#begin(pass);
      else this.checkAfter(everyMs());
    });
  }

  /** Returns whether work is due. */
  #checkForWork(): boolean {
    this.#work.onCheck?.();
    const isDue = this.#work.isDue?.() ?? true;
    // The work may have become needless, or another node may have done it.
    if (!isDue && this.#running === 0) this.#unfinishedSinceMs = this.#failing = undefined;
    return isDue;
  }

  /** Begins a pass now, even during a pause, unless one is running. */
  run(pass = this.#work.pass): void {
    if (pass && this.#running === 0 && !this.#isStopped) this.#begin(pass);
  }

  #begin(pass: () => PassPromise): void {
    this.#cancelTimer();
    const startedAtMs = this.#nowMs;
    void this.#watch(pass, (end) => {
      const pauseMs = this.#backoffMs() ?? this.#pauseMs(end, this.#nowMs - startedAtMs);
      this.#pausedUntilMs = this.#nowMs + pauseMs;
      this.checkAfter(pauseMs);
    });
  }

  /** Runs one item of a job that has several under way at once, in place of passes. It leaves the turns as they are, and never rejects. */
  track(item: () => PassPromise): Promise<void> {
    return this.#watch(item, () => {
      this.#pausedUntilMs = this.#nowMs + (this.#backoffMs() ?? 0);
    });
  }

  async #watch(work: () => PassPromise, onEnd: (end: PassEnd) => void): Promise<void> {
    this.#running += 1;
    this.#unfinishedSinceMs ??= this.#nowMs;
    let end: PassEnd;
    try {
      end = (await work()) ?? {};
    } catch (error) {
      end = { problem: publicReason(error) };
      this.#log(error);
    }
    this.#running -= 1;
    this.#record(end);
    onEnd(end);
  }

  /** Of a series of failures it logs the 1st, 2nd, 4th and so on, because work may fail for hours. A stop makes work fail too. */
  #log(error: unknown): void {
    const times = (this.#failing?.times ?? 0) + 1;
    if (this.#isStopped || !Number.isInteger(Math.log2(times))) return;
    const level = error instanceof MeridianError && times < REJECTIONS_TO_WARN ? 'debug' : 'warn';
    const reason = error instanceof Error ? error.message : String(error);
    this.#context.log[level](
      { event: 'job.failed', what: this.#work.name, reason, times },
      'a background job failed; if this repeats, check meridian status',
    );
  }

  #record({ problem, isUnfinished }: PassEnd): void {
    const nowMs = this.#nowMs;
    if (problem !== undefined) {
      this.#failures += 1;
      this.#failing = { sinceMs: this.#failing?.sinceMs ?? nowMs, times: (this.#failing?.times ?? 0) + 1 };
      this.#lastError = { reason: problem, atMs: nowMs };
      return;
    }
    this.#failing = undefined;
    if (isUnfinished) return;
    this.#succeededAtMs = nowMs;
    this.#unfinishedSinceMs = this.#running > 0 ? nowMs : undefined;
  }

  #backoffMs(): number | undefined {
    const { min, max } = this.#work.retryMs ?? RETRY_MS;
    return this.#failing && backoffMs(this.#failing.times - 1, min, max);
  }

  #pauseMs({ pauseMs, pace }: PassEnd, tookMs: number): number {
    const usualMs = pauseMs ?? this.#work.everyMs?.() ?? 0;
    return pace ? Math.min(Math.max(usualMs, tookMs / pace.share), pace.pauseMsMax) : usualMs;
  }

  status(): JobStatus {
    const { name, backlog, behindAfterMs = BEHIND_MS, isLate, isOptional } = this.#work;
    const nowMs = this.#nowMs;
    const ageMs = (atMs = nowMs): number => Math.round(nowMs - atMs);
    const isUnfinished = this.#unfinishedSinceMs !== undefined;
    const lagMs = ageMs(this.#unfinishedSinceMs);
    // A retry that has been running for long is probably getting on, so a series of failures counts only up to the last one.
    const failedForMs = this.#failing && this.#lastError ? this.#lastError.atMs - this.#failing.sinceMs : 0;
    return {
      name,
      state: this.#running > 0 ? 'running' : this.#failing ? 'failing' : isUnfinished ? 'waiting' : 'idle',
      backlog: backlog?.() ?? Number(isUnfinished),
      lagMs,
      isBehind: !isOptional && (lagMs > behindAfterMs || failedForMs > BEHIND_MS || isLate?.() === true),
      failures: this.#failures,
      lastSuccessAgeMs: this.#succeededAtMs === undefined ? null : ageMs(this.#succeededAtMs),
      lastError: this.#lastError?.reason ?? null,
      lastErrorAgeMs: this.#lastError ? ageMs(this.#lastError.atMs) : null,
    };
  }
}

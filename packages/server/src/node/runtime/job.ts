// Runs a node's background jobs: scheduling, backoff after failures, and status reporting.
// A job works either in *passes*, each of which does the work that is due, or on separate *items*, which can run
// concurrently.

import { backoffMs } from '@meridian/core/base/backoff';
import { MeridianError } from '@meridian/core/base/errors';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { JobStatus } from '../service/jobs.ts';
import { publicReason } from './public-reason.ts';

/** The default backoff. It stays short, so that work resumes within seconds after a fault has ended. */
const RETRY_MS = { min: 250, max: 4_000 };
/**
 * A job is reported to operators as *behind* once it has been failing for this long. Unless the job sets
 * `behindAfterMs`, the same limit applies to unfinished work.
 */
const BEHIND_MS = 300_000;
/** The `behindAfterMs` of a job that processes a whole store in one pass. */
export const FULL_SCAN_BEHIND_AFTER_MS = 6 * 3_600_000;
/**
 * A *rejection* is a failure with a `MeridianError`, such as a missing quorum. Rejections are normal while nodes join
 * or leave, so they are logged as warnings only once the job has failed this many times in a row.
 */
const REJECTIONS_TO_WARN = 4;

/**
 * What a *pass* (one run of a job) may report about its outcome. If no field is set, the pass has done all work that
 * was due.
 */
export interface PassResult {
  /** Some work that is due has to wait for a later pass. */
  readonly isUnfinished?: boolean;
  /** Set if the pass has failed and has already logged the failure. The status shows this text. */
  readonly problem?: string | undefined;
  /** The pause before the next pass, instead of the default pause. */
  readonly pauseMs?: number;
  /**
   * Lengthens the pause after a long pass, so that the job runs for only about `share` of the time. With 0.1, a 2 s
   * pass is followed by a 20 s pause. No pause exceeds `pauseMsMax`.
   */
  readonly pace?: { readonly share: number; readonly pauseMsMax: number };
}

type PassPromise = Promise<PassResult | undefined> | Promise<void>;

/** The description of a component's background work, which `Job` runs. */
export interface JobDefinition {
  /** The job's name, which operators see in the status, the metrics and the log. */
  readonly name: string;
  /** The interval between two checks for work. If unset, the job checks on every tick of the node. */
  readonly everyMs?: () => number;
  /** The delay before the first check, if it differs from `everyMs`. */
  readonly firstDelayMs?: () => number;
  /**
   * Called at each check for work, even during a pass or a backoff. It does the component's bookkeeping,
   * or starts items with `Job.runItem`.
   */
  readonly onCheck?: () => void;
  /** Whether there is work. Must be cheap and free of side effects. If unset, work is always due. */
  readonly isDue?: () => boolean;
  /** Does the work that is due. A long pass ends early once `Job.isStopped` is set. */
  readonly pass?: () => PassPromise;
  /** The number of waiting items. If unset, the backlog is 1 while work is unfinished. */
  readonly backlog?: () => number;
  /** The pause after a failure, which doubles from `min` to `max`. */
  readonly retryMs?: { readonly min: number; readonly max: number };
  /** How long work may stay unfinished before the job counts as behind. */
  readonly behindAfterMs?: number;
  /** While this returns `true`, the job counts as behind, even before `behindAfterMs` has passed. */
  readonly isLate?: () => boolean;
  /** Set if the work may fail indefinitely on a healthy node. The job then never counts as behind. */
  readonly isOptional?: boolean;
}

interface Dependencies {
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Runs one kind of background work: starts a pass when work is due, paces the passes, backs off after failures,
 * stops, and tracks the work's status. `wiring/background-tasks.ts` lists the jobs of a node.
 */
export class Job {
  readonly #context: Dependencies;
  readonly #work: JobDefinition;
  #runningCount = 0;
  #isStopped = false;
  #cancelTimer: CancelTimer = () => {};
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #unfinishedSinceMs: number | undefined;
  /** The current run of consecutive failures. */
  #failureStreak: { readonly sinceMs: number; readonly times: number } | undefined;
  #failures = 0;
  #succeededAtMs: number | undefined;
  #lastError: { readonly reason: string; readonly atMs: number } | undefined;

  constructor(context: Dependencies, work: JobDefinition) {
    this.#context = context;
    this.#work = work;
  }

  start(): void {
    const delayMs = (this.#work.firstDelayMs ?? this.#work.everyMs)?.();
    if (delayMs !== undefined) this.checkAfter(delayMs);
  }

  /** Starts no further work. Does not wait for a running pass, which may hang on a disk or a peer. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** How many passes or items are in progress. */
  get runningCount(): number {
    return this.#runningCount;
  }

  /** Whether nothing is in progress, and the pause or backoff is over. */
  get mayRun(): boolean {
    return !this.#isStopped && this.#runningCount === 0 && this.#nowMs >= this.#pausedUntilMs;
  }

  get #nowMs(): number {
    return this.#context.clock.monotonicMs();
  }

  onTick(): void {
    if (!this.#work.everyMs && !this.#isStopped && this.#checkForWork() && this.mayRun) this.run();
  }

  /** Reschedules the next check of a job with `everyMs`. That check does not wait for a pass that is still running. */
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
    // The work may have become unnecessary, or another node may have done it.
    if (!isDue && this.#runningCount === 0) this.#unfinishedSinceMs = this.#failureStreak = undefined;
    return isDue;
  }

  /** Starts a pass immediately, even during a pause, unless a pass is running. */
  run(pass = this.#work.pass): void {
    if (pass && this.#runningCount === 0 && !this.#isStopped) this.#begin(pass);
  }

  #begin(pass: () => PassPromise): void {
    this.#cancelTimer();
    const startedAtMs = this.#nowMs;
    void this.#runAndRecord(pass, (end) => {
      const pauseMs = this.#backoffMs() ?? this.#pauseMs(end, this.#nowMs - startedAtMs);
      this.#pausedUntilMs = this.#nowMs + pauseMs;
      this.checkAfter(pauseMs);
    });
  }

  /**
   * Runs one item of a job that processes several items concurrently instead of in passes. Does not
   * affect the schedule of checks, and never rejects.
   */
  runItem(item: () => PassPromise): Promise<void> {
    return this.#runAndRecord(item, () => {
      this.#pausedUntilMs = this.#nowMs + (this.#backoffMs() ?? 0);
    });
  }

  async #runAndRecord(work: () => PassPromise, onEnd: (end: PassResult) => void): Promise<void> {
    this.#runningCount += 1;
    this.#unfinishedSinceMs ??= this.#nowMs;
    let end: PassResult;
    try {
      end = (await work()) ?? {};
    } catch (error) {
      end = { problem: publicReason(error) };
      this.#log(error);
    }
    this.#runningCount -= 1;
    this.#record(end);
    onEnd(end);
  }

  /**
   * Logs only the 1st, 2nd, 4th and so on of consecutive failures, because work may fail for hours.
   * Failures after a stop are not logged, because stopping makes work fail too.
   */
  #log(error: unknown): void {
    const times = (this.#failureStreak?.times ?? 0) + 1;
    if (this.#isStopped || !Number.isInteger(Math.log2(times))) return;
    const level = error instanceof MeridianError && times < REJECTIONS_TO_WARN ? 'debug' : 'warn';
    const reason = error instanceof Error ? error.message : String(error);
    this.#context.log[level](
      { event: 'job.failed', what: this.#work.name, reason, times },
      'a background job failed; if this repeats, check meridian status',
    );
  }

  #record({ problem, isUnfinished }: PassResult): void {
    const nowMs = this.#nowMs;
    if (problem !== undefined) {
      this.#failures += 1;
      this.#failureStreak = {
        sinceMs: this.#failureStreak?.sinceMs ?? nowMs,
        times: (this.#failureStreak?.times ?? 0) + 1,
      };
      this.#lastError = { reason: problem, atMs: nowMs };
      return;
    }
    this.#failureStreak = undefined;
    if (isUnfinished) return;
    this.#succeededAtMs = nowMs;
    this.#unfinishedSinceMs = this.#runningCount > 0 ? nowMs : undefined;
  }

  #backoffMs(): number | undefined {
    const { min, max } = this.#work.retryMs ?? RETRY_MS;
    return this.#failureStreak && backoffMs(this.#failureStreak.times - 1, min, max);
  }

  #pauseMs({ pauseMs, pace }: PassResult, tookMs: number): number {
    const usualMs = pauseMs ?? this.#work.everyMs?.() ?? 0;
    return pace ? Math.min(Math.max(usualMs, tookMs / pace.share), pace.pauseMsMax) : usualMs;
  }

  status(): JobStatus {
    const { name, backlog, behindAfterMs = BEHIND_MS, isLate, isOptional } = this.#work;
    const nowMs = this.#nowMs;
    const ageMs = (atMs = nowMs): number => Math.round(nowMs - atMs);
    const isUnfinished = this.#unfinishedSinceMs !== undefined;
    const lagMs = ageMs(this.#unfinishedSinceMs);
    // A retry that has been running for a long time is probably making progress, so the time spent failing is measured
    // up to the last failure, and not up to now.
    const failedForMs = this.#failureStreak && this.#lastError ? this.#lastError.atMs - this.#failureStreak.sinceMs : 0;
    return {
      name,
      state: this.#runningCount > 0 ? 'running' : this.#failureStreak ? 'failing' : isUnfinished ? 'waiting' : 'idle',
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

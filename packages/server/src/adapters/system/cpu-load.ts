import { availableParallelism, cpus } from 'node:os';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { CpuStats } from '../../ports/machine.ts';

/** Cumulative CPU times in milliseconds, and the number of cores that this process may use. */
export interface CpuCounters {
  readonly cores: number;
  /** The event loop's active time. */
  readonly loopMs: number;
  /** The CPU time of all threads of this process. */
  readonly processMs: number;
  /** The idle time of all cores of the machine. `undefined` if the system does not report it. */
  readonly idleMs: number | undefined;
}

const SAMPLE_EVERY_MS = 10_000;
const SAMPLES_KEPT = 6;

function readCounters(): CpuCounters {
  const [coreInfos, { user, system }] = [cpus(), process.cpuUsage()];
  return {
    cores: availableParallelism(),
    loopMs: performance.eventLoopUtilization().active,
    processMs: (user + system) / 1_000,
    idleMs: coreInfos.length === 0 ? undefined : coreInfos.reduce((sum, { times }) => sum + times.idle, 0),
  };
}

/** How busy this process and its machine have been for about the last minute. */
export class CpuLoad {
  readonly #clock: Clock;
  readonly #read: () => CpuCounters;
  readonly #samples: (CpuCounters & { readonly atMs: number })[] = [];
  #cancelTimer: CancelTimer | undefined;

  constructor(clock: Clock, read = readCounters) {
    this.#clock = clock;
    this.#read = read;
  }

  start(): void {
    this.#samples.push({ ...this.#read(), atMs: this.#clock.monotonicMs() });
    if (this.#samples.length > SAMPLES_KEPT) this.#samples.shift();
    this.#cancelTimer = this.#clock.timer(SAMPLE_EVERY_MS, () => this.start());
  }

  stop(): void {
    this.#cancelTimer?.();
  }

  /** The CPU time of this process, in percent of one core. It uses only the samples, so it is `null` until there are two. */
  processPercent(): number | null {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)];
    if (!first || !last || first === last) return null;
    return (100 * (last.processMs - first.processMs)) / (last.atMs - first.atMs);
  }

  /** Returns `null` in the first ten seconds, during which every node is busy starting up. */
  stats(): CpuStats | null {
    const [oldestSample] = this.#samples;
    const now = this.#read();
    if (this.#samples.length < 2 || oldestSample?.idleMs === undefined || now.idleMs === undefined) return null;
    const ms = this.#clock.monotonicMs() - oldestSample.atMs;
    // A container may use only a few of the machine's idle cores.
    const idleCores = Math.min(
      (now.idleMs - oldestSample.idleMs) / ms,
      now.cores - (now.processMs - oldestSample.processMs) / ms,
    );
    return {
      cores: now.cores,
      idleCores: rounded(Math.max(0, idleCores)),
      busyShare: rounded(Math.min(1, (now.loopMs - oldestSample.loopMs) / ms)),
    };
  }
}

function rounded(value: number): number {
  return Math.round(100 * value) / 100;
}

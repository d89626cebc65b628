import { randomInt } from 'node:crypto';
import type { Kind } from '../kinds.ts';
import { SeedThread } from './seed-thread.ts';

export interface Failure {
  readonly kind: string;
  readonly seed: number;
  readonly message: string;
}

/** What the seeds of one kind have done so far. */
export interface Tally {
  readonly name: string;
  readonly kind: Kind;
  running: number;
  ended: number;
  failed: number;
  spentMs: number;
}

export interface SoakOptions {
  readonly threads: number;
  readonly seedLimitMs: number;
  /** Asked before each seed. */
  readonly goesOn: () => boolean;
  readonly onFailure: (failure: Failure) => void;
}

/** Runs random seeds. Each kind gets about the same time, so that slow kinds do not crowd out the others. */
export class Soak {
  readonly tallies: readonly Tally[];
  readonly #options: SoakOptions;

  constructor(kinds: Readonly<Record<string, Kind>>, options: SoakOptions) {
    this.tallies = Object.entries(kinds).map(([name, kind]) => ({
      name,
      kind,
      running: 0,
      ended: 0,
      failed: 0,
      spentMs: 0,
    }));
    this.#options = options;
  }

  /** Resolves when the last seed that was begun has ended. */
  async run(): Promise<void> {
    await Promise.all(Array.from({ length: this.#options.threads }, () => this.#runInThread()));
  }

  async #runInThread(): Promise<void> {
    const { seedLimitMs, goesOn, onFailure } = this.#options;
    const thread = new SeedThread();
    while (goesOn()) {
      const tally = this.tallies.reduce((next, other) => (isDueBefore(other, next) ? other : next));
      const { module, first, last } = tally.kind;
      const seed = randomInt(first, last + 1);
      const startedAtMs = performance.now();
      tally.running += 1;
      const message = await thread.run(module, seed, seedLimitMs);
      tally.running -= 1;
      tally.ended += 1;
      tally.spentMs += performance.now() - startedAtMs;
      if (message === undefined) continue;
      tally.failed += 1;
      onFailure({ kind: tally.name, seed, message });
    }
    await thread.stop();
  }
}

/** The time of a seed is known only when it ends. Until then, other threads must not all choose its kind too. */
function isDueBefore(one: Tally, other: Tally): boolean {
  return (one.running - other.running || one.spentMs - other.spentMs) < 0;
}

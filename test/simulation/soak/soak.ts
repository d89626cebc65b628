import { CLUSTER, type Kind } from '../kinds.ts';
import { SeedThread } from './seed-thread.ts';

/** The simulator has most workloads and faults, so it gets this many times the time of another kind. */
const CLUSTER_WEIGHT = 8;
/** The time of a seed is known only when it ends. Until then it counts with this, so that not all threads choose its kind too. */
const USUAL_SEED_MS = 3_000;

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
  readonly drawSeed: () => number;
  readonly onFailure: (failure: Failure) => void;
}

/** Runs random seeds. Each kind gets its share of the time, so that slow kinds do not crowd out the others. */
export class Soak {
  readonly tallies: readonly Tally[];
  /** The sums of what all seeds have counted. */
  readonly counts: Record<string, number> = {};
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
    const { seedLimitMs, goesOn, drawSeed, onFailure } = this.#options;
    const thread = new SeedThread();
    while (goesOn()) {
      const tally = this.tallies.reduce((next, other) => (usedBy(other) < usedBy(next) ? other : next));
      const seed = drawSeed();
      const startedAtMs = performance.now();
      tally.running += 1;
      const { failure: message, counts = {} } = await thread.run(tally.kind, seed, seedLimitMs);
      tally.running -= 1;
      tally.ended += 1;
      tally.spentMs += performance.now() - startedAtMs;
      for (const [name, count] of Object.entries(counts)) this.counts[name] = (this.counts[name] ?? 0) + count;
      if (message === undefined) continue;
      tally.failed += 1;
      onFailure({ kind: tally.name, seed, message });
    }
    await thread.stop();
  }
}

function usedBy({ name, spentMs, running }: Tally): number {
  return (spentMs + running * USUAL_SEED_MS) / (name === CLUSTER ? CLUSTER_WEIGHT : 1);
}

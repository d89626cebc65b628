import { ROOT } from './source-edits.ts';

/** One kind of random runs. Each seed from `first` to `last` gives another run. */
export interface Kind {
  /** It exports a `RunSeed` called `runSeed`. The path is from the root of the repository. */
  readonly module: string;
  readonly first: number;
  readonly last: number;
}

export const SIMULATOR = 'test/simulation/run.ts';

/** All that `make soak` draws from, by the names that `make sim KIND=name` takes. */
export const KINDS: Readonly<Record<string, Kind>> = {
  faults: { module: SIMULATOR, first: 1, last: 499_999 },
  'faults-with-leases': { module: SIMULATOR, first: 500_001, last: 999_999 },
  layouts: { module: SIMULATOR, first: 1_000_001, last: 1_999_999 },
  'namespace-moves': { module: SIMULATOR, first: 2_000_001, last: 2_999_999 },
  company: { module: SIMULATOR, first: 3_000_001, last: 3_999_999 },
  watch: { module: SIMULATOR, first: 4_000_001, last: 4_999_999 },
  transactions: { module: SIMULATOR, first: 5_000_001, last: 5_099_999 },
  'strong-steps': { module: SIMULATOR, first: 5_100_001, last: 5_999_999 },
  'eventual-steps': { module: SIMULATOR, first: 6_000_001, last: 6_999_999 },
  laws: { module: 'test/simulation/laws/run.ts', first: 1, last: 999_999 },
  leases: { module: 'test/simulation/leases.ts', first: 1, last: 999_999 },
  backups: { module: 'test/simulation/backups.ts', first: 1, last: 999_999 },
  'backup-months': { module: 'test/simulation/backup-months.ts', first: 1, last: 999_999 },
  restores: { module: 'test/simulation/restores.ts', first: 1, last: 999_999 },
};

/** What the runs of all kinds return. Each adds figures of its own. */
export interface Outcome {
  readonly failure?: string | { readonly message: string; readonly story?: readonly string[] } | undefined;
}

/** Depends on nothing but the seed. */
export type RunSeed = (seed: number) => Outcome | Promise<Outcome>;

export async function importRunSeed(module: string): Promise<RunSeed> {
  return ((await import(ROOT + module)) as { runSeed: RunSeed }).runSeed;
}

/** `undefined` if the run has passed. */
export function failureOf({ failure }: Outcome): string | undefined {
  return typeof failure === 'object' ? failure.message : failure;
}

export function replayCommand(kind: string, seed: number): string {
  return `make sim KIND=${kind} SEED=${seed}`;
}

import { ROOT } from './mutations/source-edits.ts';

/** One kind of random runs. Each seed gives another run. */
export interface Kind {
  /** It exports a `RunSeed` called `runSeed`. The path is from the root of the repository. */
  readonly module: string;
  /** The workloads, faults and settings that each run of the simulator must have. */
  readonly names?: readonly string[];
}

/** Simulations with a script of their own. Any other kind is a list of names for the simulator, such as `transactions+lost-disks`. */
export const OTHER_KINDS: Readonly<Record<string, string>> = {
  laws: 'test/simulation/laws/run.ts',
  leases: 'test/simulation/leases/leases.ts',
  'home-leases': 'test/simulation/leases/home-leases.ts',
  'lease-scenarios': 'test/simulation/leases/lease-scenarios.ts',
  'slow-parts': 'test/simulation/slow-parts/twins.ts',
  'flapping-links': 'test/simulation/flapping-links/flapping-links.ts',
  backups: 'test/simulation/backups/backups.ts',
  'backup-months': 'test/simulation/backups/backup-months.ts',
  restores: 'test/simulation/backups/restores.ts',
  operators: 'test/simulation/backups/operators.ts',
  recoveries: 'test/simulation/backups/recoveries.ts',
  repairs: 'test/simulation/backups/repairs.ts',
  residency: 'test/simulation/backups/residency.ts',
  'cluster-changes': 'test/simulation/changes/run.ts',
  metadata: 'test/simulation/metadata/run.ts',
  engine: 'test/engine/run.ts',
  'counter-model': 'packages/core/src/record/legacy/counter-model.testing.ts',
};

/** The simulator, with all parts drawn by the seed. */
export const CLUSTER = 'cluster';

export function kindOf(name: string): Kind {
  const module = Object.hasOwn(OTHER_KINDS, name) ? OTHER_KINDS[name] : undefined;
  return module ? { module } : { module: 'test/simulation/runner/run.ts', names: name.split('+') };
}

/** What the runs of all kinds return. Each adds stats of its own. */
export interface Outcome {
  readonly failure?: string | { readonly message: string; readonly story?: readonly string[] } | undefined;
  /** A soak adds these up. */
  readonly counts?: Readonly<Record<string, number>>;
}

/** Depends on nothing but its arguments, except for `engine`, which runs on a real disk. */
export type RunSeed = (seed: number, names?: readonly string[]) => Outcome | Promise<Outcome>;

export async function importRunSeed(module: string): Promise<RunSeed> {
  return ((await import(ROOT + module)) as { runSeed: RunSeed }).runSeed;
}

/** `undefined` if the run has passed. */
export function failureOf({ failure }: Outcome): string | undefined {
  return typeof failure === 'object' ? failure.message : failure;
}

export function replayCommand(kind: string, seed: number): string {
  const { OPERATIONS } = process.env;
  return `${OPERATIONS ? `OPERATIONS=${OPERATIONS} ` : ''}make sim KIND=${kind} SEED=${seed}`;
}

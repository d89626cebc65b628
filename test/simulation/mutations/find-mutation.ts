import { AssertionError } from 'node:assert';
import { failureOf, importRunSeed, kindOf, type RunSeed, replayCommand } from '../kinds.ts';
import { knownSeeds, seedsInOrder } from './known-seeds.ts';
import { importMutated } from './mutated-modules.ts';
import type { Mutation } from './mutation.ts';
import { ROOT } from './source-edits.ts';
import { MUTATIONS } from './table.ts';

/** How a bug has shown. */
export interface Finding {
  /** Absent if a scenario has found it. */
  readonly seed?: number;
  readonly message: string;
}

/** The runs that this process has seen pass without a bug. Many bugs share theirs. */
const passing = new Set<string>();

/**
 * Runs the scenario or the seeds that must find this bug, with the bug in place. Returns `undefined` if none fails.
 * @throws Error if the run fails without the bug too, because it has then found something else
 */
export async function findMutation(name: string): Promise<Finding | undefined> {
  const { foundBy } = MUTATIONS[name] as Mutation;
  if ('scenario' in foundBy) {
    const { module, scenario } = foundBy;
    const play = (exports: Readonly<Record<string, unknown>>) =>
      failureIn(() => (exports[scenario] as () => Promise<void>)().then(() => undefined));
    const message = await play(await importMutated(module, name));
    if (message === undefined) return undefined;
    await mustPass(`${scenario} in ${module}`, async () => play(await import(ROOT + module)));
    return { message };
  }
  const { module, names } = kindOf(foundBy.kind);
  const withBug = (await importMutated(module, name)).runSeed as RunSeed;
  for (const seed of seedsInOrder(foundBy.seedsMax, knownSeeds()[name])) {
    const play = (runSeed: RunSeed) => failureIn(async () => failureOf(await runSeed(seed, names)));
    const message = await play(withBug);
    if (message === undefined) continue;
    await mustPass(replayCommand(foundBy.kind, seed), async () => play(await importRunSeed(module)));
    return { seed, message };
  }
  return undefined;
}

async function mustPass(run: string, playWithoutBug: () => Promise<string | undefined>): Promise<void> {
  const failure = passing.has(run) ? undefined : await playWithoutBug();
  if (failure !== undefined) throw new Error(`"${run}" fails without the planted bug too: ${failure}`);
  passing.add(run);
}

/** The failure that `run` returns, or the assertion that it breaks. */
async function failureIn(run: () => Promise<string | undefined>): Promise<string | undefined> {
  try {
    return await run();
  } catch (error) {
    // The assertion may be one of a scenario or of the product. Any other error means that the situation has not come about.
    if (error instanceof AssertionError || (error instanceof Error && error.name === 'BrokenInvariant'))
      return error.message;
    throw error;
  }
}

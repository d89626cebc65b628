import { AssertionError } from 'node:assert';
import { failureOf, kindOf, type RunSeed } from '../kinds.ts';
import { knownSeeds, seedsInOrder } from './known-seeds.ts';
import { importMutated } from './mutated-modules.ts';
import type { Mutation } from './mutation.ts';
import { MUTATIONS } from './table.ts';

/** How a bug has shown. */
export interface Finding {
  /** Absent if a scenario has found it. */
  readonly seed?: number;
  readonly message: string;
}

/** Runs the scenario or the seeds that must find this bug, with the bug in place. Returns `undefined` if none fails. */
export async function findMutation(name: string): Promise<Finding | undefined> {
  const { foundBy } = MUTATIONS[name] as Mutation;
  if ('scenario' in foundBy) {
    const play = (await importMutated(foundBy.module, name))[foundBy.scenario] as () => Promise<void>;
    const message = await failureIn(() => play().then(() => undefined));
    return message === undefined ? undefined : { message };
  }
  const { module, names } = kindOf(foundBy.kind);
  const runSeed = (await importMutated(module, name)).runSeed as RunSeed;
  for (const seed of seedsInOrder(foundBy.seedsMax, knownSeeds()[name])) {
    const message = await failureIn(async () => failureOf(await runSeed(seed, names)));
    if (message !== undefined) return { seed, message };
  }
  return undefined;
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

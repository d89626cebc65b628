import { AssertionError } from 'node:assert';
import { failureOf, kindOf, type RunSeed } from '../kinds.ts';
import { importMutated } from './mutated-modules.ts';
import type { Mutation } from './mutation.ts';
import { MUTATIONS } from './table.ts';

/** How a bug has shown. */
export interface Finding {
  /** Absent if an assertion has found it. */
  readonly seed?: number;
  readonly message: string;
}

/** Runs the scenario or the seeds that must find this bug, with the bug in place. Returns `undefined` if none fails. */
export async function findMutation(name: string): Promise<Finding | undefined> {
  try {
    return await search(name, MUTATIONS[name] as Mutation);
  } catch (error) {
    // The assertion may be one of a scenario or of the product. Any other error means that the situation has not come about.
    if (error instanceof AssertionError || (error instanceof Error && error.name === 'BrokenInvariant'))
      return { message: error.message };
    throw error;
  }
}

async function search(name: string, { foundBy }: Mutation): Promise<Finding | undefined> {
  if ('scenario' in foundBy) {
    const play = (await importMutated(foundBy.module, name))[foundBy.scenario] as () => Promise<void>;
    await play();
    return undefined;
  }
  const { module, names } = kindOf(foundBy.kind);
  const runSeed = (await importMutated(module, name)).runSeed as RunSeed;
  for (let seed = 1; seed <= foundBy.seedsMax; seed++) {
    const message = failureOf(await runSeed(seed, names));
    if (message !== undefined) return { seed, message };
  }
  return undefined;
}

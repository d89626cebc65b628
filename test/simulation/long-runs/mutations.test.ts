import { afterAll, describe, expect, it } from 'vitest';
import { MutatedProcess } from '../mutated-process.ts';
import { MUTATIONS, seedsOf } from '../mutations.ts';
import type { RunResult } from '../run-result.ts';

describe('the simulator finds the mutation', () => {
  const mutated = new MutatedProcess();
  afterAll(() => mutated.stop());

  it.each(Object.entries(MUTATIONS))('%s', async (name, mutation) => {
    const { module = 'test/simulation/run.ts' } = mutation;
    let foundAt: number | undefined;
    for (const seed of seedsOf(mutation)) {
      const call = { mutation: name, module, name: 'runSeed', args: [seed] };
      if ((await mutated.call<RunResult>(call)).failure) foundAt = seed;
      if (foundAt !== undefined) break;
    }
    expect(foundAt).toBeDefined();
    const { knownSeed } = mutation;
    if (foundAt !== knownSeed) console.warn(`Seed ${knownSeed} no longer finds ${name}. Set knownSeed to ${foundAt}.`);
  });
});

import { afterAll, expect, it } from 'vitest';
import { MutatedProcess } from './mutated-process.ts';
import { MUTATIONS } from './table.ts';

/** Every second planted bug, so that two files can run side by side. */
export function halfOfMutations(half: 0 | 1): readonly string[] {
  return Object.keys(MUTATIONS).filter((_name, at) => at % 2 === half);
}

export function itFindsMutations(names: readonly string[]): void {
  const mutated = new MutatedProcess();
  afterAll(() => mutated.stop());

  it.each(names)('the simulator finds the planted bug %s', async (name) => {
    expect(await mutated.find(name), `again: make sim BUG=${name}`).toBeDefined();
  });
}

import { afterAll, expect, it } from 'vitest';
import { MutatedProcess } from './mutated-process.ts';
import { MUTATIONS } from './table.ts';

/** Tests every second mutation, so that two files can run side by side. */
export function itFindsMutations(half: 0 | 1): void {
  const mutated = new MutatedProcess();
  afterAll(() => mutated.stop());

  it.each(Object.keys(MUTATIONS).filter((_name, at) => at % 2 === half))('%s', async (name) => {
    expect(await mutated.find(name), `again: npm run sim -- --bug ${name}`).toBeDefined();
  });
}

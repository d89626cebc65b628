import { afterAll, expect, it } from 'vitest';
import { MutatedProcess } from '../simulation/mutations/mutated-process.ts';
import { explore } from './plans.ts';
import type { Result } from './search.ts';

export function itFindsNoFault(plans: object): void {
  it.each(Object.keys(plans))('every order of events is right: %s', async (name) => {
    const { verdict, history } = await explore(name);
    expect(verdict, history).toBe('right');
  });
}

/** Each pair is a bug of `test/simulation/mutations`, and the plan that must find it. */
export function itFindsBugs(pairs: readonly (readonly [string, string])[]): void {
  const mutated = new MutatedProcess();
  afterAll(() => mutated.stop());

  it.each(pairs)('the bug %s is found in %s', async (mutation, plan) => {
    const call = { mutation, module: 'test/explorer/plans.ts', name: 'explore', args: [plan] };
    expect((await mutated.call<Result>(call)).history).toMatch(/No order explains this|An invariant is broken/);
  });
}

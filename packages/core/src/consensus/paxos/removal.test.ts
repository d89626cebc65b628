import { describe, expect, it } from 'vitest';
import type { StoreName } from '../../base/ids.ts';
import { ModelAcceptor, type Rule } from './model-acceptor.testing.ts';
import { ballot, proposal, state, value } from './register.testing.ts';
import { agreesToRemove, removableProposal } from './removal.ts';

const old = proposal(1);
const tombstone = { ballot: ballot(2), value: value(2, { body: null }) };
const deleted = state(ballot(3), tombstone, tombstone);

describe('a register can be removed', () => {
  it('only if it holds a tombstone that is known to be chosen', () => {
    expect(removableProposal(deleted)).toBe(tombstone);
    expect(removableProposal(state(ballot(3), tombstone, old))).toBeUndefined();
    expect(removableProposal(state(ballot(3), old, old))).toBeUndefined();
    expect(removableProposal(state(ballot(3)))).toBeUndefined();
  });

  it('only if each replica holds the same, or nothing', () => {
    expect(agreesToRemove(deleted, tombstone.ballot)).toBe(true);
    expect(agreesToRemove(undefined, tombstone.ballot)).toBe(true);
    expect(agreesToRemove(state(ballot(3)), tombstone.ballot)).toBe(true);
    expect(agreesToRemove(state(ballot(3), tombstone, old), tombstone.ballot)).toBe(false);
    expect(agreesToRemove(state(ballot(3), old, old), tombstone.ballot)).toBe(false);
    expect(agreesToRemove({ ...state(ballot(3)), missed: ballot(1) }, tombstone.ballot)).toBe(false);
  });
});

/** The third store is replaced after it has agreed, and reads the second, which has not got the tombstone yet. */
function replacedMeanwhile(without: readonly Rule[]): { readonly isRemoved: boolean; readonly third: ModelAcceptor } {
  const names = ['a', 'b', 'c'] as StoreName[];
  const stores = names.map((name) => new ModelAcceptor(name, new Set(without), () => undefined));
  const [first, second, third] = stores as [ModelAcceptor, ModelAcceptor, ModelAcceptor];
  for (const one of stores) for (const { name, id } of stores) one.learn(name, id);
  for (const store of stores) store.merge(state(ballot(1), old, old));
  for (const store of [first, third]) store.merge(deleted);
  const removal = first.removal(names);
  if (!removal) throw new Error('the first store does not want to remove the tombstone');
  expect(third.agrees(removal)).toBe(true);
  third.wipe();
  third.recoverFrom(second, 2);
  second.merge(deleted);
  const isRemoved = second.agrees(removal) && first.remove(removal);
  third.recoverFrom(first, 2);
  return { isRemoved, third };
}

describe('a store that was replaced after it had agreed', () => {
  it('is noticed by the one that it was bootstrapped from', () => {
    const { isRemoved, third } = replacedMeanwhile([]);
    expect(isRemoved).toBe(false);
    expect(third.state?.accepted?.value?.body).toBeNull();
  });

  it('would bring the old value back otherwise', () => {
    const { isRemoved, third } = replacedMeanwhile(['replaced-stores-refused']);
    expect(isRemoved).toBe(true);
    expect(third.state?.accepted?.value).toMatchObject({ version: 1, body: Uint8Array.of(1) });
  });
});

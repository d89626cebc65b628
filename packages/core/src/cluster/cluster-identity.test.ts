import { expect, it } from 'vitest';
import type { StoreId } from '../base/ids.ts';
import { clusterText, isSameCluster, mergeClusterIdentity, type StoreOrigin } from './cluster-identity.ts';

const IN_FILE = 'shop';
const SHARED = { storeIds: ['us-1.a' as StoreId] };

function store(id: string | null, name: string, more: Partial<StoreOrigin> = {}): StoreOrigin {
  return { id, name, formerNames: [], isBlank: false, storeIds: [], ...more };
}
const blank = store(null, 'unused', { isBlank: true });

it.each([
  ['one is blank', blank, store('1', 'shop'), true],
  ['they have the same id and name', store('1', 'shop'), store('1', 'shop'), true],
  ['their ids differ', store('1', 'shop', SHARED), store('2', 'shop', SHARED), false],
  ['one is a clone under another name', store('1', 'shop', SHARED), store('1', 'clone', SHARED), false],
  ['one has missed a rename', store('1', 'old'), store('1', 'shop', { formerNames: ['old'] }), true],
  ['one was renamed from the name in the file', store('1', 'shop'), store('1', 'x', { formerNames: ['shop'] }), false],
  ['one has no id yet, and the same name', store(null, 'shop'), store('1', 'shop'), true],
  ['one has no id yet, and another name', store(null, 'old'), store('1', 'shop', SHARED), false],
  ['one has no id yet, but they have replicated', store(null, 'old', SHARED), store('1', 'shop', SHARED), true],
])('whether two stores belong to one cluster if %s', (_when, one, other, isSame) => {
  expect([isSameCluster(one, other, IN_FILE), isSameCluster(other, one, IN_FILE)]).toEqual([isSame, isSame]);
});

it.each([
  ['takes nothing from a blank store', store('1', 'old'), { ...blank, name: IN_FILE }, ['1', 'old', []]],
  ['takes everything if it is blank', blank, store('1', 'old', { formerNames: ['first'] }), ['1', 'old', ['first']]],
  ['takes a name that its cluster file confirms', store(null, 'old'), store('1', 'shop'), ['1', 'shop', ['old']]],
  ['keeps its name otherwise', store('1', 'old'), store(null, 'first'), ['1', 'old', []]],
])('a store that meets another %s', (_what, own, other, expected) => {
  const { id, name, formerNames } = mergeClusterIdentity(own, other, IN_FILE);
  expect([id, name, formerNames]).toEqual(expected);
});

it('shows the id of a cluster once it has one', () => {
  expect([store(null, 'shop'), store('1', 'shop')].map(clusterText)).toEqual(['shop', 'shop [1]']);
});

import { expect, it } from 'vitest';
import { type ClusterIdentity, clusterText, isSameCluster } from './cluster-identity.ts';

const store = (id: string | null, name: string): ClusterIdentity => ({ id, name });

it.each([
  ['they have the same id and name', store('1', 'shop'), store('1', 'shop'), true],
  ['their ids differ', store('1', 'shop'), store('2', 'shop'), false],
  ['one is a clone under another name', store('1', 'shop'), store('1', 'clone'), false],
  ['one has no id yet, and the same name', store(null, 'shop'), store('1', 'shop'), true],
  ['one has no id yet, and another name', store(null, 'old'), store('1', 'shop'), false],
])('whether two stores belong to one cluster if %s', (_when, one, other, isSame) => {
  expect([isSameCluster(one, other), isSameCluster(other, one)]).toEqual([isSame, isSame]);
});

it('shows the id of a cluster once it has one', () => {
  expect([store(null, 'shop'), store('1', 'shop')].map(clusterText)).toEqual(['shop', 'shop [1]']);
});

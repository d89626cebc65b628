import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { RecentlyUpdatedKeys } from './updated-keys.ts';

it('the update of an earlier client waits for merges only on keys that an update has merged', () => {
  const keys = new RecentlyUpdatedKeys();
  keys.trackAndTightenCheck(stub({ key: 'updated', mutation: { kind: 'edit' }, rejectsOverlap: 'region' }));
  keys.trackAndTightenCheck(stub({ key: 'merged', mutation: { kind: 'edit' } }));
  const checkOf = (key: string) =>
    keys.trackAndTightenCheck(stub({ key, mutation: { kind: 'put' }, rejectsOverlap: true })).rejectsOverlap;
  expect(['updated', 'merged'].map(checkOf)).toEqual(['region', true]);
});

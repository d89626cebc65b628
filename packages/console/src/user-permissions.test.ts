import { expect, it } from 'vitest';
import { userPermissionsOf } from './user-permissions.ts';

const rights = userPermissionsOf([
  { verbs: ['list', 'delete'], namespace: 'shop', prefix: 'cart:' },
  { verbs: ['list'], namespace: 'logs', prefix: 'app/' },
  { verbs: ['read', 'monitor'], namespace: '*' },
]);

it.each([
  ['delete', 'shop', 'cart:7', true],
  ['delete', 'shop', 'cart', false],
  ['delete', 'logs', 'cart:7', false],
  ['write', 'shop', 'cart:7', false],
  ['read', 'other', '', true],
] as const)('offers to %s in %s below %j: %s', (verb, namespace, start, isOffered) => {
  expect(rights.may(verb, namespace, start)).toBe(isOffered);
});

it('tells monitoring from administration', () => {
  expect([rights.mayOnCluster('monitor'), rights.mayOnCluster('admin')]).toEqual([true, false]);
});

it('begins a listing where the client may list in that namespace', () => {
  expect(['shop', 'logs', 'other'].map((name) => rights.listablePrefix(name))).toEqual(['cart:', 'app/', '']);
});

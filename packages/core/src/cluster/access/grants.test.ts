import { expect, it } from 'vitest';
import { BUILT_IN_ROLES, VERBS } from './grants.ts';
import { allows, permissionsOf } from './permissions.ts';

it.each([
  ['admin', VERBS],
  ['writer', ['read', 'write', 'delete', 'list']],
  ['reader', ['read', 'list']],
  ['monitor', ['monitor']],
])('allows the built-in role %s nothing but %j', (role, verbs) => {
  const permissions = permissionsOf(BUILT_IN_ROLES.get(role) ?? []);
  expect(VERBS.filter((verb) => allows(permissions, verb, 'shop', 'key'))).toEqual(verbs);
});

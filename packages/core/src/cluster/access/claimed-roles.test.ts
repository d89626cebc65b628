import { describe, expect, it } from 'vitest';
import type { IssuerRule } from './access-rules.ts';
import { rolesFromJwtClaims } from './claimed-roles.ts';

const rolesOf = (rolesClaim: string, claims: Record<string, unknown>) =>
  rolesFromJwtClaims(
    {
      rolesClaim,
      roles: new Map([
        ['writers', ['writer', 'carts']],
        ['kv.read', ['reader']],
        ['Shop readers', ['reader', 'carts']],
      ]),
    } as unknown as IssuerRule,
    claims,
  );

describe('the roles of a JWT', () => {
  it.each([
    ['groups', { groups: ['writers', 'others'] }, ['writer', 'carts']],
    ['groups', { groups: ['writers', 'Shop readers'] }, ['writer', 'carts', 'reader']],
    ['groups', { groups: 'Shop readers' }, ['reader', 'carts']],
    ['realm_access.roles', { realm_access: { roles: ['kv.read'] } }, ['reader']],
    ['resource_access.shop.eu.roles', { resource_access: { 'shop.eu': { roles: ['kv.read'] } } }, ['reader']],
    ['https://shop.example/roles', { 'https://shop.example/roles': ['kv.read'] }, ['reader']],
    ['scope', { scope: 'openid kv.read' }, ['reader']],
  ])('come from the claim %s', (claim, claims, expected) => {
    expect(rolesOf(claim, claims)).toEqual(expected);
  });

  it.each([
    ['groups', {}],
    ['groups', { groups: null }],
    ['groups', { groups: { writers: true } }],
    ['groups', { groups: [['writers'], 7, null, 'Writers'] }],
    // Only the claims for scopes are split: anybody may call a group "friends of writers".
    ['groups', { groups: 'friends of writers' }],
    ['groups.length', { groups: ['writers'] }],
    ['constructor.name', { groups: ['writers'] }],
    ['realm_access.roles', { realm_access: null }],
  ])('are none without a known value in the claim %s of %j', (claim, claims) => {
    expect(rolesOf(claim, claims)).toEqual([]);
  });
});

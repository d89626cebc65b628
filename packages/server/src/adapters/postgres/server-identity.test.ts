import type { ClientBase } from 'pg';
import { expect, it } from 'vitest';
import { PostgresFailure } from './failures.ts';
import { queryServerIdentity } from './server-identity.ts';

const identityBy = (query: () => Promise<unknown>) => queryServerIdentity({ query } as unknown as ClientBase);

it.each([
  ['leaves out a part', async () => ({ rows: [[null, '00000002', '1', '2']] })],
  ['denies the query', () => Promise.reject(new PostgresFailure('refused', 'denied', '42501'))],
  ['does not support the query', () => Promise.reject(new PostgresFailure('lost', 'unsupported', '0A000'))],
])('a server that %s has no identity', async (_what, query) => {
  expect(await identityBy(query)).toBeUndefined();
});

it('a lost connection does not pass for a server without an identity', async () => {
  await expect(identityBy(() => Promise.reject(new PostgresFailure('lost', 'reset')))).rejects.toThrow('reset');
});

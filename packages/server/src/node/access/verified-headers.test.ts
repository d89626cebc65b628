import { expect, it } from 'vitest';
import { VerifiedHeaders } from './verified-headers.ts';

const VALID = { expiresAtMs: 100 };

it('has room for 50,000 users with tokens of 1 KB, and evicts the oldest beyond its limit', () => {
  const cache = new VerifiedHeaders();
  const header = (user: number) => `${user} `.padEnd(1_000, 'x');
  for (let user = 0; user < 50_000; user++) cache.set(header(user), VALID, 0);
  expect(cache.get(header(0))).toBe(VALID);
  for (let user = 50_000; user < 55_000; user++) cache.set(header(user), VALID, 0);
  expect([cache.get(header(0)), cache.get(header(5_000))]).toEqual([undefined, VALID]);
});

it('drops expired tokens before it is full, also behind one that never expires', () => {
  const cache = new VerifiedHeaders();
  const lasting = { expiresAtMs: Infinity };
  cache.set('lasting', lasting, 0);
  cache.set('expired', VALID, 0);
  cache.set('new', lasting, 10_000);
  expect(['lasting', 'expired', 'new'].map((header) => cache.get(header))).toEqual([lasting, undefined, lasting]);
});

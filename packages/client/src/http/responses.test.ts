import { expect, it } from 'vitest';
import { answer } from './responses.testing.ts';
import { headOf, unlessNotFound, valueHeadOf } from './responses.ts';

it.each([
  [404, 'NAMESPACE_NOT_FOUND'],
  [502, 'KEY_NOT_FOUND'],
])('does not take %i %s for a missing key', (status, code) => {
  expect(() => unlessNotFound(answer(status, { code }))).toThrow(code);
});

it('has no fields in a head for headers that are missing', () => {
  expect(headOf(answer(200))).toStrictEqual({});
  expect(valueHeadOf(answer(200))).toStrictEqual({ context: '', etag: '""' });
});

import { expect, it } from 'vitest';
import { StoreFailedError, StoreFullError } from '../../ports/store.ts';
import { rethrowAsMeridianError, rootCauseMessage } from './store-errors.ts';

it.each([
  ['STORE_FULL', new StoreFullError('/data is full')],
  ['STORE_UNAVAILABLE', new StoreFailedError('/data is closed')],
  ['OUTCOME_UNKNOWN', new StoreFailedError('/data has not synced', { isDoubtful: true })],
])('a client gets %s, without the path, for %s', (code, error) => {
  expect(() => rethrowAsMeridianError(error)).toThrow(
    expect.objectContaining({ code, message: expect.not.stringContaining('/data') }),
  );
});

it('an operator gets the innermost reason', () => {
  expect(rootCauseMessage(new Error('a', { cause: new Error('b', { cause: new Error('read-only') }) }))).toBe(
    'read-only',
  );
});

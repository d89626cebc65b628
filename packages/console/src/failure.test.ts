import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import { expect, it } from 'vitest';
import { failureText, isForbiddenOrUnsupported, needsToken } from './failure.ts';

const rejection = (status: number) => new MeridianRequestError(status, 'CODE', 'The reason.');

it('asks for a token only after a 401, and tells what is not offered from what has failed', () => {
  const statuses = [400, 401, 403, 404, 503];
  expect(statuses.filter((status) => needsToken(rejection(status)))).toEqual([401]);
  expect(statuses.filter((status) => isForbiddenOrUnsupported(rejection(status)))).toEqual([403, 404]);
});

it('says what went wrong without codes and addresses', () => {
  const silence = new MeridianUnreachableError('http://a', 'reset', { isTimeout: false, wasSent: true });
  expect([rejection(400), silence, new Error('Other.')].map(failureText)).toEqual([
    'The reason.',
    'This node is not responding.',
    'Other.',
  ]);
});

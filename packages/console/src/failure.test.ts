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

it('explains a save of a deleted key without the terms of the API', () => {
  const deleted = new MeridianRequestError(412, 'CONDITION_FAILED', 'Write without a context.', { reason: 'deleted' });
  expect(failureText(deleted)).toMatch(/^This key was deleted after you opened it, so nothing was saved\./);
  expect(failureText(rejection(412))).toMatch(/^Another client changed this key/);
});

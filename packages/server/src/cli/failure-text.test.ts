import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import { expect, it } from 'vitest';
import { failureText } from './failure-text.ts';

const quorum = (detail: string) =>
  new MeridianRequestError(503, 'QUORUM_UNAVAILABLE', detail, { required: 2, reached: 1, missingRegions: ['eu'] });

it.each([
  [quorum('Too few.'), 'Too few: required 2, reached 1, missing eu (QUORUM_UNAVAILABLE)'],
  [quorum('It needs 2.'), 'It needs 2. (QUORUM_UNAVAILABLE)'],
  [new Error('first\nsecond'), 'first'],
])('says %s in one line, with each detail once', (error, line) => {
  expect(failureText(error, false)).toBe(`meridian: ${line}\n`);
});

it.each([true, false])('suggests no other node after a lost response (%s) or a timeout', (wasSent) => {
  const error = new MeridianUnreachableError('http://us.example', 'no answer', { wasSent, isTimeout: !wasSent });
  expect(failureText(error, false)).not.toContain('--endpoint');
});

it.each([
  [`/home/mrd_${'x'.repeat(43)}: there is no such token file`, '/home/mrd_...: there is no such token file'],
  [
    'http://app:p@ss@node:1 failed: http://app:p%40ss@node:1/kv/a',
    'http://app:...@node:1 failed: http://app:...@node:1/kv/a',
  ],
  ['expected postgres://USER:PASSWORD@HOST', 'expected postgres://USER:PASSWORD@HOST'],
  ['http://node:1/kv/ada@example.com failed', 'http://node:1/kv/ada@example.com failed'],
])('prints no token or password: %s', (message, line) => {
  expect(failureText(new Error(message), false)).toBe(`meridian: ${line}\n`);
  expect(JSON.parse(failureText(new Error(message), true)).error).toBe(line);
});

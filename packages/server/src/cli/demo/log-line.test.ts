import { expect, it } from 'vitest';
import { PLAIN } from '../fixtures.testing.ts';
import { formatLogLine } from './log-line.ts';

it.each([
  ['{"level":"info","msg":"ready"}', false, undefined],
  ['{"level":"info","msg":"ready","pid":7,"tookMs":5}', true, 'us-1 │ info  ready tookMs=5'],
  ['{"level":40,"msg":"slow"}', false, 'us-1 │ warn  slow'],
  ['{"level":"fatal","msg":"failed","err":{"message":"full","stack":"…"}}', false, 'us-1 │ error failed err="full"'],
  [' ', true, undefined],
])('shows %s, if verbose is %s, as %s', (line, isVerbose, shown) => {
  expect(formatLogLine('us-1', line, isVerbose, PLAIN)).toBe(shown);
});

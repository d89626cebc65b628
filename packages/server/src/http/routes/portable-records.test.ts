import { runToCompletion } from '@meridian/core/base/coroutine';
import { expect, it } from 'vitest';
import { decodeValue } from './portable-records.ts';

it('imports and restores no larger value than a client may write', () => {
  const decoded = (text: string) => runToCompletion(decodeValue(btoa(text), 'text/plain', '"records.0"', 3));
  expect(decoded('abc')).toHaveLength(3);
  expect(() => decoded('abcd')).toThrow(expect.objectContaining({ code: 'VALUE_TOO_LARGE' }));
});

import { describe, expect, it } from 'vitest';
import { type Answer, type Call, hasSerialOrder, type Step } from './serializability.ts';

const get = (key: string): Step => ({ op: 'get', key });
const put = (key: string, value: number): Step => ({ op: 'put', key, value, expires: false });
const absent = (key: string): Step => ({ op: 'check', key, value: null, etag: '' });
const call = (fromMs: number, toMs: number, steps: Step[], response?: Answer): Call => ({
  fromMs,
  toMs,
  steps,
  answer: response,
});
const both = [put('a', 1), put('b', 2)];

describe('the search for a serial order', () => {
  it.each([
    ['a snapshot beside a write', [call(0, 9, both, [null, null]), call(1, 2, [get('a'), get('b')], [1, 2])]],
    [
      'a write without a response that shows late',
      [call(0, 1, both), call(2, 3, [get('a')], [null]), call(4, 5, [get('b')], [2])],
    ],
  ])('accepts %s', (_what, history) => expect(hasSerialOrder(history)).toBe(true));

  it.each([
    ['a torn snapshot', [call(0, 9, both, [null, null]), call(1, 2, [get('a'), get('b')], [1, null])]],
    [
      'half a write without a response',
      [call(0, 1, both), call(2, 3, [get('a')], [1]), call(4, 5, [get('b')], [null])],
    ],
    ['a stale read', [call(0, 1, both, [null, null]), call(2, 3, [get('a')], [null])]],
    [
      'write skew',
      [call(0, 9, [absent('a'), put('b', 1)], [null, null]), call(0, 9, [absent('b'), put('a', 2)], [null, null])],
    ],
    ['a rejection without a reason', [call(0, 1, [absent('a'), put('a', 1)], 'refused')]],
  ])('rejects %s', (_what, history) => expect(hasSerialOrder(history)).toBe(false));
});

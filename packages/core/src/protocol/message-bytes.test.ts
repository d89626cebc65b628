import { expect, it } from 'vitest';
import { messageBytes } from './message-bytes.ts';

it('counts numbers by their size, and all texts and bytes however deep they lie', () => {
  expect([127, 128, 2 ** 16, 2 ** 32, null].map(messageBytes)).toEqual([1, 3, 5, 9, 1]);
  expect(messageBytes(['x'.repeat(100), [new Uint8Array(1_000)]])).toBe(1_106);
});

import { expect, it } from 'vitest';
import { Memo } from './memo.ts';

/** Reads each label from a memo of 1 MB, and returns those that had to be computed. `L` has a result of 600 KB, and the others 400 KB. */
function computedOf(labels: string): string {
  const memo = new Memo<string>(1_000_000, (label) => (label === 'L' ? 600_000 : 400_000));
  let computed = '';
  for (const label of labels)
    memo.get(label, [], () => {
      computed += label;
      return label;
    });
  return computed;
}

it.each([
  ['computes once what fits', 'ababab', 'ab'],
  ['forgets what was used least recently', 'abacab', 'abcb'],
  ['lets no large result push out the others', 'abLLab', 'abLL'],
])('a memo %s', (_name, read, computed) => {
  expect(computedOf(read)).toBe(computed);
});

it('a memo computes again if the bytes or the number of its inputs have changed', () => {
  const memo = new Memo<number>(1_000_000, () => 0);
  const input = Uint8Array.of(1);
  memo.get('a', [input], () => 1);
  input[0] = 2;
  expect(memo.get('a', [input], () => 2)).toBe(2);
  expect(memo.get('a', [], () => 3)).toBe(3);
});

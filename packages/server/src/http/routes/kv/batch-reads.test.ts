import { expect, it, vi } from 'vitest';
import type { KeyReadResult } from '../../../node/service/key-values.ts';
import { BatchReads } from './batch-reads.ts';

const BYTES = 100_000;

it('values of a batch count as soon as they are read, while they still wait to be measured', async () => {
  const admit = vi.fn<(bytes: number) => void>();
  const reads = new BatchReads(10 * BYTES, admit);
  const value = { body: new Uint8Array(BYTES).fill(97), contentType: 'text/plain' };
  const response = { values: [value] } as unknown as KeyReadResult;
  expect(await reads.get(() => response)).toBe(response);
  // The second size has the quotes of the text.
  expect(admit.mock.calls).toEqual([[BYTES], [BYTES + 2]]);
});

it.each([
  [true, 500],
  [false, 8],
])('of 500 reads that wait for other regions, all begin at once only if they are small: %s', async (isSmall, count) => {
  const reads = new BatchReads(BYTES, () => {});
  let begun = 0;
  for (let at = 0; at < 500; at++)
    void reads.get(({ onSmallRead }) => {
      begun += 1;
      if (isSmall) onSmallRead?.();
      return new Promise(() => {});
    });
  await expect.poll(() => begun).toBe(count);
});

import { MeridianRequestError } from '@meridian/client/api/errors';
import { expect, it, vi } from 'vitest';
import { sendSplittingIfTooLarge } from './split-if-too-large.ts';

/** Takes up to five letters in a request. */
async function send(part: readonly string[]): Promise<readonly string[]> {
  if (part.join('').length > 5) throw new MeridianRequestError(413, 'HTTP_413', 'Too large.');
  return [part.join('+')];
}

it('halves what is too large until it fits, and keeps the order', async () => {
  expect(await sendSplittingIfTooLarge(['a', 'b'], send)).toEqual(['a+b']);
  expect(await sendSplittingIfTooLarge(['aaa', 'bbb', 'c', 'd', 'e'], send)).toEqual(['aaa', 'bbb', 'c', 'd+e']);
});

it('fails if one item alone is too large', async () => {
  await expect(sendSplittingIfTooLarge(['a', 'bbbbbb'], send)).rejects.toMatchObject({ status: 413 });
});

it('sends nothing again after another failure, because that request may have been applied', async () => {
  const failing = vi.fn(() => Promise.reject(new MeridianRequestError(502, 'HTTP_502', 'No answer.')));
  await expect(sendSplittingIfTooLarge(['a', 'b'], failing)).rejects.toMatchObject({ status: 502 });
  expect(failing).toHaveBeenCalledOnce();
});

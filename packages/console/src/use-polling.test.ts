import { MeridianRequestError } from '@meridian/client/api/errors';
import { expect, it, vi } from 'vitest';
import { mounted } from './hooks.testing.ts';
import { usePolling } from './use-polling.ts';

const MINUTE = 60_000;

function repeating() {
  let count = 0;
  const ask = vi.fn(async () => ++count);
  return { ask, ...mounted(() => usePolling(ask, MINUTE)) };
}

it('asks after each pause, but not while the page is hidden or once it is left', async () => {
  const { ask, after, setHidden, unmount } = repeating();
  expect([await after(MINUTE - 1), await after(1)]).toMatchObject([{ value: 1 }, { value: 2 }]);
  setHidden(true);
  const { value = 0 } = await after(MINUTE);
  expect((await after(9 * MINUTE)).value).toBe(value);
  setHidden(false);
  expect((await after(0)).value).toBe(value + 1);
  unmount();
  await after(MINUTE);
  expect(ask).toHaveBeenCalledTimes(value + 1);
});

it.each([
  [503, 2],
  [401, 1],
])('keeps its response after a %i, and asks again soon unless it needs a token', async (status, laterValue) => {
  const { ask, after } = repeating();
  ask.mockRejectedValueOnce(new MeridianRequestError(status, 'CODE', ''));
  expect(await after(MINUTE)).toMatchObject({ value: 1, error: { status } });
  expect([await after(10_000), await after(10_000)]).toMatchObject([{ value: laterValue }, { value: laterValue }]);
});

it('does not show a response that a later one has overtaken', async () => {
  const { ask, after } = repeating();
  ask.mockImplementationOnce(() => new Promise((resolve) => setTimeout(resolve, 100, -1)));
  await (await after(MINUTE)).refresh();
  expect((await after(100)).value).toBe(2);
});

it('reports a refresh that is overdue, until its response arrives', async () => {
  const { ask, after } = repeating();
  ask.mockImplementationOnce(() => new Promise((resolve) => setTimeout(resolve, 8_000, 2)));
  expect(await after(MINUTE + 4_999)).toMatchObject({ value: 1, error: undefined });
  expect(await after(1)).toMatchObject({ value: 1, error: { message: 'The node is slow to respond.' } });
  expect(await after(3_000)).toMatchObject({ value: 2, error: undefined });
});

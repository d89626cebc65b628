import { PassThrough } from 'node:stream';
import { expect, it, vi } from 'vitest';
import { stopTime } from '../fixtures.testing.ts';
import { withProgress } from './progress.ts';

it.each([
  [false, false, /^Loading: 100%, late\n$/],
  [true, true, /^{"note":"Loading: 100%, late"}\n$/],
  [true, false, /Loading █+ 100% · late/],
])('shows the progress on a terminal (%s) with JSON (%s), and leaves no timer', async (isTTY, json, shown) => {
  stopTime();
  const stderr = Object.assign(new PassThrough({ encoding: 'utf8' }), { isTTY, columns: 80 });
  await withProgress(
    { stderr, json },
    'Loading',
    () => ({ share: 1.2, text: 'late' }),
    async () => vi.advanceTimersByTime(5_000),
  );
  expect([stderr.read(), vi.getTimerCount()]).toEqual([expect.stringMatching(shown), 0]);
});

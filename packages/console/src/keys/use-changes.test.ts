import { expect, it } from 'vitest';
import { WRITTEN, watchedNode } from '../../../client/src/watch/watched-node.testing.ts';
import { mounted } from '../hooks.testing.ts';
import { useChanges } from './use-changes.ts';

it('marks a changed key for a moment, and gives up its connection while the page is hidden', async () => {
  const { client, send, streams } = watchedNode();
  const { after, setHidden } = mounted(() => useChanges(client, '', true));
  expect((await after(250)).watchState).toBe('live');
  await send('put', { key: 'k', context: WRITTEN });
  expect([await after(2_500), await after(500)].map(({ changedAtMsByKey }) => [...changedAtMsByKey.keys()])).toEqual([
    ['k'],
    [],
  ]);
  setHidden(true);
  expect([(await after(1_000)).watchState, streams.size]).toEqual(['connecting', 0]);
});

it('asks for no watch without permission', async () => {
  const { client, asked } = watchedNode();
  const { after } = mounted(() => useChanges(client, '', false));
  expect([(await after(1_000)).watchState, asked]).toEqual(['unavailable', []]);
});

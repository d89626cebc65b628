import { expect, it, vi } from 'vitest';
import { watchedIn } from './watch.ts';
import { WRITTEN, watchedNode } from './watched-node.testing.ts';

it.each<[string, ...unknown[]]>([
  ['takes one prefix', ['a', 'b']],
  ['takes one prefix', /^a/],
  ['takes one prefix', 7],
  ['takes no callback', 'a', () => {}],
  ['takes no callback', 'a', {}, () => {}],
  ['either `key` or `prefix`', 'a', { key: 'b' }],
  ['is undefined', { key: undefined }],
  ['must be a string', { prefix: ['a'] }],
])('rejects arguments with which it would follow other keys than were meant: %s (%#)', (advice, ...given) => {
  expect(() => watchedIn('watch', given)).toThrow(advice);
});

it('goes on from its last cursor once its node has been silent for too long, and hides progress', async () => {
  const { client, send, asked } = watchedNode();
  const watch = client.watch({ key: 'k', values: false }, { namespace: 'shop', cursor: 'stored' });
  await watch.next();
  const next = watch.next();
  await send('progress', { stalenessMs: 0, elapsedMs: 0 });
  await vi.advanceTimersByTimeAsync(14_999);
  expect(asked).toEqual(['/namespaces/shop/watch?key=k&cursor=stored&values=false']);
  await vi.advanceTimersByTimeAsync(101);
  expect(asked[1]).toContain('cursor=after-progress');
  await send('delete', { key: 'k', context: WRITTEN });
  expect((await next).value).toMatchObject({ type: 'delete', cursor: 'after-delete' });
});

it.each([
  ['close', { done: true }],
  ['return', { done: true }],
  ['abort', 'enough'],
] as const)('ends its connection and its wait for an event on %s', async (how, outcome) => {
  const { client, streams } = watchedNode();
  const stop = new AbortController();
  const watch = client.watch('', { signal: stop.signal });
  await watch.next();
  const next = watch.next().catch((reason: unknown) => reason);
  if (how === 'abort') stop.abort('enough');
  else await watch[how]?.();
  expect([await next, streams.size]).toEqual([outcome, 0]);
});

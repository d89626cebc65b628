import { expect, it, vi } from 'vitest';
import { WRITTEN, watchedNode } from '../../../client/src/watch/watched-node.testing.ts';
import { followChanges } from './follow-changes.ts';

async function following() {
  const node = watchedNode();
  const [told, stop] = [[] as string[], new AbortController()];
  const tell = (what: string): void => void told.push(what);
  const ended = followChanges(node.client, 'k', { onWatchState: tell, onChange: tell }, stop.signal);
  await vi.advanceTimersByTimeAsync(249);
  expect(node.asked).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  let keys = 0;
  const change = (length: number) =>
    node.send('put', ...Array.from({ length }, () => ({ key: `k${++keys}`, context: WRITTEN })));
  return { ...node, told, stop, ended, change };
}

it('tells of changes but not of the keys of a reset, until it is stopped', async () => {
  const { send, change, told, asked, stop, ended } = await following();
  await send('reset', {});
  await send('progress', { stalenessMs: 0 });
  await change(1);
  await send('ready', { stalenessMs: 0 });
  await send('moved', {});
  await change(1);
  stop.abort();
  await ended;
  expect(told).toEqual(['connecting', 'live', 'connecting', 'connecting', 'live', 'k2']);
  expect(asked).toEqual(['/watch?prefix=k&cursor=now&values=false&progress=5000ms']);
});

it('is not live while its node lacks changes of other nodes', async () => {
  const { send, told } = await following();
  await send('progress', { elapsedMs: 0, stalenessMs: 19_000 });
  await send('progress', { elapsedMs: 0, stalenessMs: 2_000 });
  await send('progress', { elapsedMs: 0, stalenessMs: 5_000, reach: 1 / 3 });
  expect(told.slice(0, 5)).toEqual(['connecting', 'live', 'behind', 'live', 'behind']);
});

it('leaves a stream of more than a thousand changes a second, and tries again later', async () => {
  const { change, told, streams } = await following();
  await change(1);
  await vi.advanceTimersByTimeAsync(1_001);
  await change(1_001);
  await vi.advanceTimersByTimeAsync(29_999);
  expect([told.slice(-2), streams.size]).toEqual([['k1001', 'flooded'], 0]);
  await vi.advanceTimersByTimeAsync(1);
  expect(told.at(-1)).toBe('live');
});

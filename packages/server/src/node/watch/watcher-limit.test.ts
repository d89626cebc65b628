import { expect, it } from 'vitest';
import type { Watcher } from './watcher.ts';
import { WatcherLimit } from './watcher-limit.ts';

const LIMITED = expect.objectContaining({ code: 'RATE_LIMITED' });

function watch(watcherLimit: WatcherLimit, namespace: string): Watcher {
  const watcher = { namespace, fail: (): void => watcherLimit.remove(watcher) } as unknown as Watcher;
  watcherLimit.add(watcher);
  return watcher;
}

it('takes the latest slots from the namespace with most, until each has its share', () => {
  const watcherLimit = new WatcherLimit(3);
  const [first, second] = Array.from({ length: 3 }, () => watch(watcherLimit, 'busy'));
  expect(() => watch(watcherLimit, 'busy')).toThrow(LIMITED);
  const quiet = watch(watcherLimit, 'quiet');
  expect(() => watch(watcherLimit, 'quiet')).toThrow(LIMITED);
  expect([...watcherLimit.watchers()]).toEqual([first, second, quiet]);
});

it('counts waiting reads too, and gets each slot back once', () => {
  const watcherLimit = new WatcherLimit(2);
  const [watcher, read] = [watch(watcherLimit, 'shop'), watcherLimit.addPolling('shop')];
  expect(() => watcherLimit.addPolling('shop')).toThrow(LIMITED);
  watcherLimit.remove(watcher);
  watcherLimit.remove(watcher);
  expect(watcherLimit.slotsInUse).toBe(1);
  read.close();
  expect(watcherLimit.slotsInUse).toBe(0);
});

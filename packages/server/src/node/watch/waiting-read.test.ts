import { MeridianError } from '@meridian/core/base/errors';
import { expect, it } from 'vitest';
import { codeOf } from '../cluster.testing.ts';
import { notReady } from '../runtime/errors.ts';
import type { LongPollOptions, WatchEvent, WatchSink } from '../service/watch.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { readWhenChanged } from './waiting-read.ts';
import { WatcherLimit } from './watcher-limit.ts';

const WAIT_MS = 20_000;

/** Waits for a key that changes at `changesAtMs`. Only the test sends events. */
function waitOn(
  { clock, time }: StoreAlone,
  changesAtMs: number,
  onWatch: (sink: WatchSink) => unknown,
  more: Partial<LongPollOptions> = {},
) {
  const watcherLimit = new WatcherLimit(1);
  const waiting = {
    waitMs: WAIT_MS,
    isNewToClient: () => time.nowMs >= changesAtMs,
    reidentify: () => ({ checkAhead() {} }),
    ended: new Promise<void>(() => {}),
    ...more,
  };
  const response = readWhenChanged(clock, waiting, {
    read: () => ({ head: { etag: '' }, values: [] }) as never,
    poll: () => watcherLimit.addPolling('shop'),
    watch: async (sink) => {
      await onWatch(sink);
      return watcherLimit.addPolling('shop');
    },
  });
  return response.then(() => time.nowMs).finally(() => expect(watcherLimit.slotsInUse).toBe(0));
}

const sendEvent = (sink: WatchSink) => sink.send([{ type: 'put', key: 'key' } as WatchEvent], undefined);

it.each<[string, number, (sink: WatchSink) => unknown, number]>([
  ['at its deadline if nothing changes', Infinity, () => {}, WAIT_MS],
  ['soon after an event, although its replica gets the change later', 60, sendEvent, 75],
  ['by polling if the key cannot be watched', 300, () => Promise.reject(notReady()), 500],
])('returns %s', (_when, changesAtMs, onWatch, atMs) =>
  onStore(async (alone) => expect(await waitOn(alone, changesAtMs, onWatch)).toBe(atMs)),
);

it('ends when its client has gone', () =>
  onStore(async (alone) => expect(await waitOn(alone, Infinity, () => {}, { ended: alone.time.sleep(7) })).toBe(7)));

it('shows no change to a client whose token was revoked meanwhile', () =>
  onStore(async (alone) => {
    const reidentify = () => Promise.reject(new MeridianError('UNAUTHENTICATED', 'The token is revoked.'));
    expect(await codeOf(waitOn(alone, 1, sendEvent, { reidentify }))).toBe('UNAUTHENTICATED');
  }));

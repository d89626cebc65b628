import { MeridianError } from '@meridian/core/base/errors';
import { expect, it, vi } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import type { PermissionCheck, Reidentify } from '../service/watch.ts';
import { Subscriber, type TopicGroup } from './subscriber.ts';

const FORBIDDEN = new MeridianError('FORBIDDEN', 'The right is missing.');

const readerOf = (channel: string): PermissionCheck => ({
  checkAhead: (wanted) => {
    if (!('key' in wanted) || wanted.key !== channel) throw FORBIDDEN;
  },
});

/** A connection that has got the first message of the channel `news`. */
function subscribed() {
  const sink = {
    reidentify: vi.fn<Reidentify>().mockReturnValue(readerOf('news')),
    deliver: () => true,
    fail: vi.fn(),
  };
  const stats = { delivered: 0, dropped: 0 };
  const subscriber = new Subscriber(sink, optionsOf(), { stats, onEnd: ({ groups }) => groups.clear() });
  const joinChannel = (name: string) => {
    const channel = { kind: 'channel', name } as const;
    const group: TopicGroup = { namespace: 'shop', topic: channel, members: new Set() };
    subscriber.join(group);
    return (bytes = 1) => subscriber.deliver(group, { channel, pattern: undefined, bodies: [Uint8Array.of(1)] }, bytes);
  };
  const publish = joinChannel('news');
  publish();
  return { sink, figures: stats, joinChannel, publish };
}

it('gets no message after it has lost its permission, and is notified once', () => {
  const { sink, figures, publish } = subscribed();
  sink.reidentify.mockReturnValue(readerOf('other'));
  publish();
  publish();
  expect(figures).toEqual({ delivered: 1, dropped: 2 });
  expect(sink.fail.mock.calls).toEqual([[FORBIDDEN]]);
});

it('gets nothing from a channel that only its former token has allowed', () => {
  const { figures, joinChannel } = subscribed();
  joinChannel('secrets')();
  expect(figures).toEqual({ delivered: 1, dropped: 1 });
});

it.each([
  ['news', 3],
  ['other', 1],
])(
  'gets no messages while its token is verified, and then those that a reader of %s may',
  async (channel, delivered) => {
    const { sink, figures, publish } = subscribed();
    const verified = Promise.resolve(readerOf(channel));
    sink.reidentify.mockReturnValueOnce(verified);
    publish();
    publish();
    expect(figures.delivered).toBe(1);
    await verified;
    expect(figures.delivered).toBe(delivered);
  },
);

it('is ended if too many messages wait for its token', () => {
  const { sink, publish } = subscribed();
  sink.reidentify.mockReturnValue(new Promise(() => {}));
  publish(CHANNEL_LIMITS.waitingBytesMax - 1);
  publish();
  expect(sink.fail).not.toHaveBeenCalled();
  publish();
  expect(sink.fail.mock.calls).toMatchObject([[{ code: 'RATE_LIMITED' }]]);
});

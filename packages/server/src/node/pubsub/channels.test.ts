import type { MeridianError } from '@meridian/core/base/errors';
import { CHANNEL_NAME_BYTES_MAX } from '@meridian/core/base/request-limits';
import { expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { CHANNEL_LIMITS, PING_MS } from '../runtime/limits.ts';
import type { Channel, ChannelSink } from '../service/channels.ts';

const NEWS: Channel = { kind: 'channel', name: 'news' };
const OPTIONS = optionsOf();
const channelsAt = (cluster: TestCluster, node: string) => cluster.node(node).service.channels;

/** Collects the first byte of each message, and the code of the error that ends the subscription. */
async function subscribe(cluster: TestCluster, node: string, namespace: string, topic = NEWS) {
  const got: unknown[] = [];
  const sink: ChannelSink = {
    reidentify: () => ({ checkAhead() {} }),
    deliver: ({ bodies }) => got.push(...bodies.map(([first]) => first)) > 0,
    fail: (error) => got.push((error as MeridianError).code),
  };
  await channelsAt(cluster, node).subscribe(namespace, topic, sink, OPTIONS);
  return got;
}

it('keeps messages in the regions of their namespace, and ends subscriptions when it is dropped', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const { namespaces, channels, drops } = cluster.node('us-1').service;
    await namespaces.put('shop', { placement: { us: 1, eu: 1 } }, OPTIONS);
    const got = [await subscribe(cluster, 'us-1', 'shop'), await subscribe(cluster, 'eu-1', 'shop')];
    expect(await codeOf(subscribe(cluster, 'ap-1', 'shop'))).toBe('NOT_BUILT');
    expect(await channels.count('shop', { kind: 'channel', names: undefined, start: '' }, OPTIONS)).toEqual(
      new Map([['news', 2]]),
    );
    const sentTo: string[] = [];
    cluster.passes = (_from, to, { kind }) => kind !== 'published' || sentTo.push(to) > 0;
    await channels.publish('shop', NEWS, Uint8Array.of(1), OPTIONS);
    await drops.drop('shop', OPTIONS);
    await cluster.time.sleep(PING_MS);
    expect(sentTo).toEqual(['eu-1']);
    expect(got).toEqual(Array(2).fill([1, 'NAMESPACE_NOT_FOUND']));
  }));

it('holds messages back for a write that does not arrive, in their order, and not for ever', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const got = await subscribe(cluster, 'eu-1', 'default');
    const lastWrites = new Map();
    const publish = (body: Uint8Array) =>
      channelsAt(cluster, 'us-1').publish('default', NEWS, body, { ...OPTIONS, lastWrites });
    cluster.passes = (_from, _to, { kind }) => kind !== 'replicationBatch';
    await cluster.put('us-1', 'key', 'value', { lastWrites });
    await publish(Uint8Array.of(1));
    await cluster.time.sleep(PING_MS);
    expect(got).toEqual([]);
    await publish(Uint8Array.of(2));
    await cluster.time.sleep(CHANNEL_LIMITS.waitingMsMax);
    expect(got).toEqual([1, 2]);
  }));

it('keeps a shard channel apart from the ordinary one of its name, on other nodes too', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const shard: Channel = { ...NEWS, kind: 'shard' };
    const got = [await subscribe(cluster, 'eu-1', 'default'), await subscribe(cluster, 'eu-1', 'default', shard)];
    await channelsAt(cluster, 'us-1').publish('default', NEWS, Uint8Array.of(1), OPTIONS);
    await channelsAt(cluster, 'us-1').publish('default', shard, Uint8Array.of(2), OPTIONS);
    await cluster.time.sleep(PING_MS);
    expect(got).toEqual([[1], [2]]);
  }));

it('rejects a name that is too long', () =>
  onCluster({ us: 1 }, async (cluster) => {
    for (const [more, code] of [
      [0, 'no error'],
      [1, 'INVALID_KEY'],
    ] as const) {
      const channel = { ...NEWS, name: 'n'.repeat(CHANNEL_NAME_BYTES_MAX + more) };
      const publish = async () => channelsAt(cluster, 'us-1').publish('default', channel, Uint8Array.of(1), OPTIONS);
      expect([await codeOf(subscribe(cluster, 'us-1', 'default', channel)), await codeOf(publish())]).toEqual([
        code,
        code,
      ]);
    }
  }));

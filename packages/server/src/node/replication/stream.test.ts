// @module-tag ci

import { NO_SEQUENCE, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { decodeIfKind, encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import type { Store } from '../../ports/store.ts';
import {
  codeOf,
  crashOntoOlderDisk,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../cluster.testing.ts';
import { STREAM_STALL_MS } from '../runtime/limits.ts';

const keys = Array.from({ length: 60 }, (_none, at) => `key-${at}`);
const lagOf = (cluster: Parameters<Parameters<typeof onCluster>[1]>[0], from: string, to: string) =>
  cluster
    .node(from)
    .metrics()
    .peers.find(({ node }) => node === to)?.lagMs;

const fullStreamRequest = (origin: string, follower: string, stream: number) =>
  encodeMessage({
    kind: 'follow',
    origin: origin as StoreId,
    follower: follower as StoreId,
    cursor: NO_SEQUENCE,
    claim: NO_SEQUENCE,
    isBootstrap: true,
    stream,
  });

/** Each batch with rows keeps the link this way busy for so long, and all that is sent after it waits. Gives how many there were. */
function slowDown(cluster: TestCluster, from: string, to: string, batchMs: number): () => number {
  const { network } = cluster.simulated;
  const send = network.send.bind(network);
  let isFreeAtMs = 0;
  let batches = 0;
  network.send = (sender, receiver, message) => {
    if (sender !== from || receiver !== to) return send(sender, receiver, message);
    const isBatch = Boolean(decodeIfKind('replicationBatch', message)?.rows.length);
    if (isBatch) batches += 1;
    isFreeAtMs = Math.max(isFreeAtMs, cluster.time.nowMs) + (isBatch ? batchMs : 0);
    cluster.time.at(isFreeAtMs - cluster.time.nowMs, () => send(sender, receiver, message));
    return true;
  };
  return () => batches;
}

describe('replication', () => {
  it('sends everything to a follower that catches up while rows move', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('eu-1');
      for (const key of keys) await cluster.put('us-1', key, 'first');
      const started = cluster.start('eu-1');
      for (let round = 0; round < 5; round++) for (const key of keys) await cluster.put('us-1', key, `${round}`);
      await started;
      await cluster.settle();
      for (const key of keys) expect(await cluster.get('eu-1', key)).toEqual(['4']);
    }));

  it('survives the loss of any batch and duplicates of all', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      let count = 0;
      cluster.passes = (_from, to, message) =>
        !(to === 'eu-1' && message.kind === 'replicationBatch' && ++count % 3 !== 1);
      for (const key of keys.slice(0, 10)) await cluster.put('us-1', key, 'value');
      cluster.passes = () => true;
      cluster.simulated.network.weather = { loss: 0, duplication: 1, reordering: 0, jitterMs: 1 };
      await cluster.settle();
      for (const key of keys.slice(0, 10)) expect(await cluster.get('eu-1', key)).toEqual(['value']);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBe(0);
    }));

  it('sends each value once over a link that needs longer for it than the stall timeout', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const valuesSent = slowDown(cluster, 'us-1', 'eu-1', 2 * STREAM_STALL_MS);
      const large = keys.slice(0, 4);
      for (const key of large) {
        await cluster.put('us-1', key, 'x'.repeat(5_000));
        // So that each has a batch of its own.
        await cluster.time.sleep(10);
      }
      await cluster.time.sleep((large.length + 1) * 2 * STREAM_STALL_MS);
      for (const key of large) expect(await cluster.get('eu-1', key)).toHaveLength(1);
      expect(valuesSent()).toBe(large.length);
    }));

  it('skips many rows that the follower does not need, although that takes longer than the stall timeout', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of keys) await cluster.put('ap-1', key, 'value');
      await cluster.settle();
      cluster.crash('eu-1');
      for (const other of ['us-1', 'ap-1']) cluster.split(other, 'eu-1');
      await cluster.start('eu-1');
      // Under a new id, whose index the others have to walk from the start.
      await cluster.put('eu-1', 'first', 'value', { timeoutMs: 5_000 });
      const { store } = cluster.member('eu-1').process as { store: Store };
      const changes = store.changes.bind(store);
      store.changes = async (...range) => {
        await cluster.time.sleep(STREAM_STALL_MS / 5);
        return changes(...range);
      };
      cluster.heal();
      await cluster.time.sleep(20_000);
      // What was there before has come by a comparison too.
      await cluster.put('eu-1', 'later', 'value');
      await cluster.time.sleep(2_000);
      for (const node of ['us-1', 'ap-1']) expect(await cluster.get(node, 'later')).toEqual(['value']);
    }));

  it('fetches a namespace over a link that is busy with earlier batches', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('eu-1');
      await cluster.node('us-1').service.namespaces.put('new', {}, optionsOf());
      const large = keys.slice(0, 4);
      for (const key of large) await cluster.put('us-1', key, 'x'.repeat(2_000), { in: 'new' });
      await cluster.settle();
      const valuesSent = slowDown(cluster, 'us-1', 'eu-1', STREAM_STALL_MS);
      cluster.split('ap-1', 'eu-1');
      await cluster.start('eu-1');
      await cluster.time.sleep(60_000);
      const held = [...cluster.disk('eu-1').durableKeys()].filter((key) => key.startsWith('new'));
      expect(held).toHaveLength(large.length);
      expect(valuesSent()).toBeLessThan(2 * large.length);
    }));

  it('shows no lag after it is over, even if the last acknowledgement was lost', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (from, _to, message) => !(from === 'eu-1' && message.kind === 'applied');
      await cluster.put('us-1', 'key', 'value');
      await cluster.time.sleep(2_000);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBe(0);
    }));

  it('shows no lag for an absent node for which nothing was written', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
      await cluster.settle();
      cluster.crash('eu-1');
      await cluster.settle();
      for (const key of keys.slice(0, 5)) await cluster.put('us-1', key, 'x', { in: 'near' });
      await cluster.time.sleep(60_000);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBe(0);
      await cluster.put('us-1', 'wanted', 'x');
      await cluster.time.sleep(5_000);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBeGreaterThan(4_900);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBeLessThan(6_000);
    }));

  it('measures lag independently of the wall clock', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('eu-1');
      await cluster.settle();
      await cluster.put('us-1', 'wanted', 'x');
      cluster.simulated.jumpClock(cluster.member('us-1'), 3_600_000);
      await cluster.time.sleep(5_000);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBeLessThan(6_000);
      cluster.simulated.jumpClock(cluster.member('us-1'), -3_600_000);
      expect(lagOf(cluster, 'us-1', 'eu-1')).toBeGreaterThan(4_900);
    }));

  it('keeps no more than its window in memory for a follower that acknowledges nothing', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (from, _to, message) =>
        from !== 'eu-1' || ['hello', 'follow', 'replicationBatch'].includes(message.kind);
      for (const key of keys) await cluster.put('us-1', key, 'x'.repeat(500));
      expect(cluster.node('us-1').metrics().sender.inFlightBytes).toBeLessThan(3 * 3_000);
      cluster.passes = () => true;
      await cluster.settle();
      for (const key of keys) expect(await cluster.get('eu-1', key)).toHaveLength(1);
    }));

  it('fetches the definition of a namespace before its first record', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'eu-1');
      await cluster.node('us-1').service.namespaces.put('young', {}, optionsOf({ timeoutMs: 5_000 }));
      await cluster.put('ap-1', 'key', 'value', { in: 'young' });
      await cluster.settle();
      expect(await cluster.get('eu-1', 'key', { in: 'young' })).toEqual(['value']);
    }));

  it('goes on when the disk of the follower works again', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.disk('eu-1').isFull = true;
      for (const key of keys.slice(0, 9)) await cluster.put('us-1', key, 'value');
      await cluster.settle();
      expect(await cluster.get('eu-1', 'key-1')).toEqual([]);
      cluster.disk('eu-1').isFull = false;
      await cluster.settle();
      for (const key of keys.slice(0, 9)) expect(await cluster.get('eu-1', key)).toEqual(['value']);
    }));

  it('drops batches of an earlier request: their end proves nothing about the new stream', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.time.sleep(1_000);
      const { transport, store } = cluster.member('eu-1').process ?? {};
      const origin = cluster.storeId('us-1') as StoreId;
      const before = store?.positions.get(origin);
      expect(before?.applied).toBeGreaterThan(0);
      const late = encodeMessage({
        kind: 'replicationBatch',
        origin,
        follower: store!.id,
        from: NO_SEQUENCE,
        upTo: 1_000 as Sequence,
        isWhole: true,
        rows: [],
        stream: 7,
      });
      transport?.handler?.onMessage(cluster.member('us-1').name, late);
      await cluster.time.sleep(100);
      expect(store?.positions.get(origin)).toEqual(before);
    }));

  it('starts no second stream for a request that arrives twice', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.time.sleep(1_000);
      const { transport } = cluster.member('us-1').process ?? {};
      let sent = 0;
      cluster.passes = (_from, _to, message) => {
        if (message.kind === 'replicationBatch' && message.stream === 9) sent += 1;
        return true;
      };
      const follow = fullStreamRequest(cluster.storeId('us-1'), cluster.storeId('eu-1'), 9);
      for (let times = 0; times < 2; times++) {
        transport?.handler?.onMessage(cluster.member('eu-1').name, follow);
        await cluster.time.sleep(100);
      }
      expect(sent).toBe(1);
    }));

  it('sends nothing to a follower that names another store than the cluster file', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      const { transport } = cluster.member('us-1').process ?? {};
      let sent = 0;
      cluster.passes = (_from, _to, message) => {
        if (message.kind === 'replicationBatch' && message.follower.startsWith('other')) sent += 1;
        return true;
      };
      const follow = fullStreamRequest(cluster.storeId('us-1'), 'other-1.stranger', 1);
      transport?.handler?.onMessage(cluster.member('eu-1').name, follow);
      await cluster.time.sleep(1_000);
      expect(sent).toBe(0);
    }));
});

describe('bootstrapping', () => {
  it('gives a wiped store everything that the others hold, and lets it count in no quorum before', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of keys) await cluster.put('us-1', key, 'value');
      await cluster.put('eu-1', 'lost', 'kept by others');
      await cluster.settle();
      cluster.wipe('eu-1');
      cluster.crash('us-1');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(cluster.node('eu-1').metrics().isFilled).toBe(false);
      expect(await codeOf(cluster.get('eu-1', 'lost', { level: 'quorum' }))).toBe('QUORUM_UNAVAILABLE');
      await cluster.put('eu-1', 'new', 'taken at once');
      await cluster.start('us-1');
      await cluster.settle();
      expect(cluster.node('eu-1').metrics().isFilled).toBe(true);
      for (const key of [...keys, 'lost', 'new']) expect(await cluster.get('eu-1', key)).toHaveLength(1);
    }));

  it('takes over the claims of lost stores, so that sessions that saw their writes are served', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { head } = await cluster.put('eu-1', 'key', 'value', { level: 'session' });
      await cluster.settle();
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(await cluster.get('eu-1', 'key', { level: 'session', session: head.session })).toEqual(['value']);
    }));

  it('goes on after a restart', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of keys) await cluster.put('us-1', key, 'value');
      await cluster.settle();
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      await cluster.time.sleep(900);
      cluster.crash('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(cluster.node('eu-1').metrics().isFilled).toBe(true);
      for (const key of keys) expect(await cluster.get('eu-1', key)).toEqual(['value']);
    }));

  it("reads the writes of an origin's former id from the start, even if an earlier stream was half read", () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await crashOntoOlderDisk(cluster);
      // No view of us-1's index comes to its end at ap-1, and nobody compares with ap-1.
      const isEnd = (message: Message): boolean => message.kind === 'replicationBatch' && message.isWhole;
      const isComparing = (from: string, to: string, { kind }: Message): boolean =>
        kind === 'request' && (from === 'ap-1' || to === 'ap-1');
      cluster.passes = (from, to, message) =>
        !(from === 'us-1' && to === 'ap-1' && isEnd(message)) && !isComparing(from, to, message);
      cluster.heal();
      await cluster.start('us-1');
      await cluster.settle();
      for (let at = 0; at < 40; at++) await cluster.put('us-1', `more-${at}`, 'x');
      await cluster.settle();
      cluster.crash('ap-1');
      await cluster.start('ap-1');
      cluster.passes = (from, to, message) => !isComparing(from, to, message);
      await cluster.settle();
      cluster.passes = () => true;
      await cluster.time.sleep(30_000);
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'young')).toEqual(['one']);
    }));
});

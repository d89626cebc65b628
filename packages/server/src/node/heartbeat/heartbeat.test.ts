import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { decodeIfKind, encodeMessage, kindOf } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import { ONE_WAY_LINK_TIMEOUT_MS } from '../runtime/limits.ts';
import { pingWith } from './ping.testing.ts';

describe('hellos and pings', () => {
  it('introduce a node by its ping if its hello was lost', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('eu-1');
      cluster.passes = (_from, _to, message) => message.kind !== 'hello';
      await cluster.start('eu-1');
      await cluster.settle();
      await cluster.put('eu-1', 'key', 'value');
      await cluster.settle();
      expect(await cluster.get('us-1', 'key')).toEqual(['value']);
    }));

  it('are both rejected if the peer names another store than the cluster file', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (from, to) => !(from === 'eu-1' && to === 'us-1');
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      const { transport } = cluster.member('us-1').process ?? {};
      const stranger = 'other-1.strangers' as StoreId;
      const sequence = 5 as Sequence;
      const messages: Message[] = [
        {
          kind: 'hello',
          storeName: 'other-1' as StoreName,
          storeId: stranger,
          sequence,
          isBootstrapped: true,
          claims: [],
        },
        pingWith({ storeId: stranger, sequence }),
      ];
      for (const message of messages) {
        transport?.handler?.onMessage(cluster.member('eu-1').name, encodeMessage(message));
      }
      expect(
        cluster
          .node('us-1')
          .metrics()
          .peers.find(({ node }) => node === 'eu-1')?.reachable,
      ).toBe(false);
    }));

  it('name all claims only until the peer has confirmed them', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of ['us-1', 'eu-1', 'ap-1']) await cluster.put(node, 'key', node);
      await cluster.settle();
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      const claimsIn = new Map<string, number>();
      network.send = (from, to, message) => {
        const ping = decodeIfKind('ping', message);
        if (ping && from === 'us-1') claimsIn.set(to, ping.claims.length);
        // The confirmations of ap-1 are taken out.
        const pong = from === 'ap-1' && decodeIfKind('pong', message);
        return send(from, to, pong ? encodeMessage({ kind: 'pong', wallMs: pong.wallMs }) : message);
      };
      cluster.crash('ap-1');
      await cluster.start('ap-1');
      await cluster.settle();
      expect(Object.fromEntries(claimsIn)).toEqual({ 'eu-1': 0, 'ap-1': 2 });
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      for (const node of ['eu-1', 'ap-1']) expect(await cluster.get(node, 'key')).toEqual(['value']);
    }));

  it('measure a round trip that is longer than the time between two pings', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('us-1');
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      network.send = (from, to, message) => {
        if (kindOf(message) !== 'pong') return send(from, to, message);
        cluster.time.at(900, () => send(from, to, message));
        return true;
      };
      await cluster.start('us-1');
      await cluster.settle();
      const rttMs = cluster.node('us-1').metrics().peers[0]?.rttMs ?? 0;
      expect(rttMs).toBeGreaterThan(900);
      expect(rttMs).toBeLessThan(1_200);
    }));

  it('show when a peer sends but receives nothing: writes then go to another', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('far', { placement: { eu: 1, ap: 1 } }, optionsOf());
      const reachable = () =>
        Object.fromEntries(
          cluster
            .node('us-1')
            .metrics()
            .peers.map(({ node, reachable: isReachable }) => [node, isReachable]),
        );
      const { region } = await cluster.put('us-1', 'key', 'before', { in: 'far' });
      const deaf = `${region}-1`;
      cluster.passes = (from, to) => !(from === 'us-1' && to === deaf);
      await cluster.time.sleep(ONE_WAY_LINK_TIMEOUT_MS - 1_000);
      // A few lost pings prove nothing.
      expect(reachable()[deaf]).toBe(true);
      await cluster.time.sleep(2_000);
      expect(Object.values(reachable()).filter(Boolean)).toHaveLength(1);
      expect(reachable()[deaf]).toBe(false);
      expect((await cluster.put('us-1', 'key', 'after', { in: 'far' })).region).not.toBe(region);
      cluster.passes = () => true;
      await cluster.settle();
      expect(Object.values(reachable())).toEqual([true, true]);
    }));

  it('make the other stores compare their records after a store was lost', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'ap-1');
      await cluster.put('us-1', 'key', 'only at two');
      await cluster.time.sleep(300);
      expect(await cluster.get('ap-1', 'key')).toEqual([]);
      cluster.wipe('us-1');
      await cluster.start('us-1');
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'key')).toEqual(['only at two']);
    }));

  it('make them compare later if they cannot reach each other', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'ap-1');
      await cluster.put('ap-1', 'key', 'only at two');
      await cluster.time.sleep(300);
      cluster.wipe('ap-1');
      cluster.heal();
      cluster.split('us-1', 'eu-1');
      await cluster.start('ap-1');
      await cluster.time.sleep(30_000);
      expect(await cluster.get('ap-1', 'key')).toEqual(['only at two']);
      cluster.heal();
      await cluster.time.sleep(30_000);
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'key')).toEqual(['only at two']);
    }));

  it('do not make a node serve a session that it does not cover', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'eu-1');
      cluster.passes = (_from, to, message) => !(to !== 'eu-1' && carries(message, 'read'));
      const { head } = await cluster.put('us-1', 'key', 'value', { level: 'session' });
      cluster.crash('ap-1');
      const read = cluster.get('eu-1', 'key', { level: 'session', session: head.session });
      expect(await codeOf(read)).toMatch(/SESSION_NOT_COVERED|REPLICA_UNAVAILABLE/);
    }));
});

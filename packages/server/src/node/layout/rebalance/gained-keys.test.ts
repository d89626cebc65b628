import type { Message } from '@meridian/core/protocol/messages';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import { decodeIfKind, encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import { SimulatedServer } from '../../../../../../test/simulation/ports/simulated-database.ts';
import { layoutOf, onCluster, optionsOf, type TestCluster } from '../../cluster.testing.ts';
import {
  beginChange,
  changeTo,
  expectAll,
  heldAt,
  KEYS,
  putAll,
  untilPhase,
  untilStable,
  withoutStore,
} from './changing-cluster.testing.ts';

const REGIONS = { us: 2, eu: 1, ap: 1 };

/** Whether us-1 asks for keys that it copies. */
function isScan(from: string, message: Message): boolean {
  return from === 'us-1' && carries(message, 'scan');
}

/** Holds these messages back. Call the result to send them. */
function holdBack(cluster: TestCluster, isHeld: (from: string, to: string, message: Message) => boolean) {
  const { network } = cluster.simulated;
  const send = network.send.bind(network);
  const held: (() => unknown)[] = [];
  network.send = (from, to, message) => {
    if (!isHeld(from, to, decoded(message))) return send(from, to, message);
    held.push(() => send(from, to, message));
    return true;
  };
  return {
    held,
    release: () => {
      network.send = send;
      for (const sendNow of held) sendNow();
    },
  };
}

describe('a store that gains keys', () => {
  it('goes on where it was after a call has failed', { tags: 'ci' }, () =>
    onCluster({ us: 2 }, async (cluster) => {
      const keys = Array.from({ length: 5_000 }, (_none, at) => `key-${at}`);
      await Promise.all(keys.map((key) => cluster.put('us-2', key, 'x')));
      const starts: string[] = [];
      cluster.passes = (from, _to, message) => {
        const start = from === 'us-1' && carries(message, 'scan') ? message.call.from : '';
        // The first request for the second page is lost.
        return !start.startsWith('default.') || starts.push(start) !== 2;
      };
      await beginChange(cluster, withoutStore('us-2', layoutOf({ us: 2 }).regions));
      await untilStable(cluster);
      expect(starts.filter((start) => start === starts[0])).toHaveLength(1);
      expect(starts[2]).toBe(starts[1]);
      expect(heldAt(cluster, 'us-1')).toBe(keys.length);
    }),
  );

  it('does not take them for deleted if the change is cancelled while it copies', { tags: 'ci' }, () =>
    onCluster(REGIONS, async (cluster) => {
      await putAll(cluster, 'eu-1', ' one');
      await cluster.settle();
      const { held, release } = holdBack(cluster, (from, _to, message) => isScan(from, message));
      await beginChange(cluster, withoutStore('us-2', layoutOf(REGIONS).regions));
      while (held.length === 0) await cluster.time.sleep(10);
      await cluster.node('eu-1').service.layout.steer('cancel', optionsOf({ timeoutMs: 5_000 }));
      await cluster.node('eu-1').service.layout.steer('pause', optionsOf({ timeoutMs: 5_000 }));
      release();
      await cluster.settle();
      await cluster
        .node('eu-1')
        .service.storeComparison.compareRegions(undefined, undefined, optionsOf({ timeoutMs: 5_000 }));
      await expectAll(cluster, ['us-1', 'us-2', 'eu-1', 'ap-1'], ' one');
    }),
  );

  it('copies again what another store has written while that was bootstrapped again', () =>
    onCluster(REGIONS, async (cluster) => {
      await putAll(cluster, 'eu-1', ' one');
      await cluster.settle();
      // It reads ap-1 last.
      const isLastScan = (from: string, to: string, message: Message) => to === 'ap-1' && isScan(from, message);
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      let isBootstrappedAgain = false;
      network.send = (from, to, message) => {
        const ping = isBootstrappedAgain && from === 'eu-1' && to === 'us-1' && decodeIfKind('ping', message);
        return send(from, to, ping ? encodeMessage({ ...ping, isBootstrapped: false }) : message);
      };
      let scans = 0;
      const { held, release } = holdBack(cluster, (...sent) => isLastScan(...sent) && ++scans > 1);
      await beginChange(cluster, withoutStore('us-2', layoutOf(REGIONS).regions));
      while (held.length === 0) await cluster.time.sleep(10);
      isBootstrappedAgain = true;
      await cluster.time.sleep(1_000);
      // Only us-1 gets them now. It leaves them out, because eu-1 might have deleted data.
      cluster.passes = (from, to, message) => from !== 'eu-1' || to === 'us-1' || message.kind !== 'replicationBatch';
      await putAll(cluster, 'eu-1', ' two');
      await cluster.time.sleep(500);
      isBootstrappedAgain = false;
      await cluster.time.sleep(1_000);
      release();
      await untilPhase(cluster, 'both');
      cluster.passes = () => true;
      await untilStable(cluster);
      await expectAll(cluster, ['us-1'], ' two');
    }));

  it('counts in them only once it has what it had counted before', { tags: 'ci' }, () =>
    onCluster(REGIONS, async (cluster) => {
      const countAll = async (node: string, by: number) => {
        const { keyValues } = cluster.node(node).service;
        for (const key of KEYS) await keyValues.edit('default', key, { kind: 'increment', by }, optionsOf());
      };
      const regions = layoutOf(REGIONS).regions;
      for (const node of ['us-1', 'us-2']) await countAll(node, 1);
      await changeTo(cluster, { us: 3, eu: 1, ap: 1 });
      await countAll('us-3', 1);
      const { held, release } = holdBack(cluster, (from, _to, message) => isScan(from, message));
      await beginChange(cluster, regions);
      while (held.length === 0) await cluster.time.sleep(10);
      await countAll('us-1', 10);
      release();
      await untilPhase(cluster, 'both');
      await countAll('us-1', 100);
      await untilStable(cluster);
      await cluster.settle();
      for (const node of ['us-1', 'us-2', 'eu-1'])
        for (const key of KEYS) expect(await cluster.get(node, key), `${key} at ${node}`).toEqual(['113']);
    }),
  );

  it('reads many of them from its database at a time', { tags: 'ci' }, () =>
    onCluster({ us: { sharing: 2 }, eu: 1 }, async (cluster) => {
      const options = optionsOf({ timeoutMs: 5_000 });
      const moved = { in: 'moved' };
      await cluster.node('eu-1').service.namespaces.put('moved', { placement: { eu: 1 } }, options);
      await putAll(cluster, 'eu-1', ' one', moved);
      const askedAtMs = new Set<number>();
      const { disk } = cluster.member('us-1');
      if (disk instanceof SimulatedServer) disk.onGet = () => void askedAtMs.add(cluster.time.nowMs);
      await cluster.node('eu-1').service.namespaces.put('moved', { placement: { us: 1, eu: 1 } }, options);
      await untilStable(cluster);
      expect(askedAtMs.size).toBeGreaterThan(0);
      expect(askedAtMs.size).toBeLessThan(KEYS.length / 2);
      await expectAll(cluster, ['us-1'], ' one', moved);
    }),
  );
});

import { setImmediate } from 'node:timers/promises';
import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { Peer } from '../cluster/peer.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { asks } from '../strong/registers/register-messages.testing.ts';
import { CatalogMonitor } from './catalog-monitor.ts';
import type { Namespaces } from './namespaces.ts';

/** Dropped, and made anew in another mode, by a node whose word does not reach ap-1. */
async function makeAnew(cluster: TestCluster): Promise<void> {
  await cluster.node('eu-1').service.drops.drop('locks', optionsOf());
  await cluster.node('eu-1').service.namespaces.put('locks', { mode: 'strong' }, optionsOf());
}

describe('a namespace that was dropped and created again', () => {
  it('is known within seconds to a node that is cut off only from the one that did it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('locks', {}, optionsOf());
      await cluster.settle();
      cluster.split('eu-1', 'ap-1');
      await cluster.time.sleep(5_000);
      await makeAnew(cluster);
      await cluster.time.sleep(3_000);
      const body = { body: new Uint8Array(1), contentType: 'text/plain' };
      const creating = ['ap-1', 'us-1'].map((node) =>
        codeOf(cluster.node(node).service.keyValues.create('locks', 'door', body, undefined, optionsOf())),
      );
      expect((await Promise.all(creating)).toSorted()).toEqual(['KEY_EXISTS', 'no error']);
      expect(await cluster.node('ap-1').service.namespaces.find('locks', optionsOf())).toMatchObject({
        mode: 'strong',
      });
    }));

  it('is read before the first write of a node that was down at the time', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('locks', {}, optionsOf());
      await cluster.settle();
      cluster.crash('ap-1');
      await cluster.settle();
      await makeAnew(cluster);
      await cluster.put('us-1', 'door', 'ours', { in: 'locks' });
      cluster.passes = (_from, _to, message) => message.kind !== 'replicationBatch';
      await cluster.start('ap-1');
      const body = { body: new Uint8Array(1), contentType: 'text/plain' };
      expect(
        await codeOf(cluster.node('ap-1').service.keyValues.create('locks', 'door', body, undefined, optionsOf())),
      ).toBe('KEY_EXISTS');
    }));

  it('is read once if peers keep reporting namespaces that this node does not know', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      let questions = 0;
      cluster.passes = (from, to, message) => {
        if (from === 'ap-1' && message.kind === 'request' && asks(message.call, 'query')) questions += 1;
        // Nothing of a definition reaches it.
        return to !== 'ap-1' || message.kind === 'ping' || message.kind === 'pong' || message.kind === 'response';
      };
      await cluster.node('us-1').service.namespaces.put('unheard', {}, optionsOf({ timeoutMs: 5_000 }));
      await cluster.time.sleep(5_000);
      const soon = questions;
      await cluster.time.sleep(10_000);
      expect([soon > 0, questions - soon]).toEqual([true, 0]);
    }));
});

describe('a node whose definitions differ from those of 26 peers', () => {
  function monitored() {
    const reads: PromiseWithResolvers<void>[] = [];
    const context = stub<NodeContext>({
      catalog: { fingerprint: 0 },
      peers: { count: 26, setPeerReturnListener: () => () => undefined },
      sleeps: { uptimeMs: () => 0 },
      store: { isNew: false },
    });
    const refreshAll = () => {
      reads.push(Promise.withResolvers());
      return reads.at(-1)!.promise;
    };
    const monitor = new CatalogMonitor(context, stub<Namespaces>({ refreshAll }));
    const peers = Array.from({ length: 26 }, (_none, at) => stub<Peer>({ node: `us-${at}` as NodeName }));
    const pingTwice = async (fingerprint: number) => {
      await setImmediate();
      for (const peer of [...peers, ...peers]) monitor.onPing(peer, fingerprint);
    };
    return { reads, pingTwice };
  }

  it('rereads them once for all peers', async () => {
    const { reads, pingTwice } = monitored();
    await pingTwice(1);
    reads[0]!.resolve();
    await pingTwice(1);
    expect(reads).toHaveLength(1);
  });

  it('retries a failed read once for all peers', async () => {
    const { reads, pingTwice } = monitored();
    await pingTwice(1);
    reads[0]!.reject(new Error('no quorum'));
    await pingTwice(1);
    expect(reads).toHaveLength(2);
  });

  it('reads again for a hash that arrived during the read', async () => {
    const { reads, pingTwice } = monitored();
    await pingTwice(1);
    await pingTwice(2);
    expect(reads).toHaveLength(1);
    reads[0]!.resolve();
    await pingTwice(2);
    expect(reads).toHaveLength(2);
  });
});

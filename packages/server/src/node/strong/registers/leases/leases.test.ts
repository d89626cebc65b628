// @module-tag ci

import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import type { Process } from '../../../../../../../test/simulation/cluster/member.ts';
import type { SimulatedServer } from '../../../../../../../test/simulation/ports/simulated-database.ts';
import { packSmall } from '../../../../adapters/tcp/message-codec.ts';
import { codeOf, layoutOf, optionsOf, type TestCluster, THREE_REGIONS } from '../../../cluster.testing.ts';
import { beginChange, untilPhase, untilStable } from '../../../layout/rebalance/changing-cluster.testing.ts';
import { LEASE_GRANTOR_MS, LEASE_HOLDER_MS, PING_MS } from '../../../runtime/limits.ts';
import type { NamespaceChange } from '../../../service/namespaces.ts';
import { EXACT, NODES, onStrongCluster, type StrongClients } from '../strong-cluster.testing.ts';
import { SHARED_LEASES_ENTRY } from './lease-eligibility.ts';

const ALL = { localReads: 'all' } as const;
/** The longest round trip between the simulated regions, twice. */
const ROUNDS_MS = 300;

/** Whether the second of two reads is served by one store alone. The first may have to confirm the key. */
async function readsByLease(clients: StrongClients, node: string, key = 'key'): Promise<boolean> {
  await clients.read(node, key);
  await clients.cluster.time.sleep(ROUNDS_MS);
  return (await clients.read(node, key)).head.receipt.isByLease === true;
}

async function writeMs(clients: StrongClients, value: string): Promise<number> {
  const { time } = clients.cluster;
  const startedAtMs = time.nowMs;
  await clients.put('us-1', 'key', value, undefined, { timeoutMs: 5_000 });
  return time.nowMs - startedAtMs;
}

const change = (cluster: TestCluster, settings: NamespaceChange, name = EXACT) =>
  cluster.node('us-1').service.namespaces.put(name, settings, optionsOf());

describe('a strong namespace with local reads', () => {
  it('is read without a round, also after a write, and also where a key is absent', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      for (const node of NODES) expect(await readsByLease(clients, node)).toBe(true);
      await clients.put('us-1', 'key', 'one');
      await cluster.time.sleep(ROUNDS_MS);
      for (const node of NODES) {
        const { head, values } = await clients.read(node, 'key');
        expect(values).toHaveLength(1);
        expect(head.receipt).toMatchObject({ level: 'strong', rounds: 0, tookMs: 0, isByLease: true });
      }
      const { localReads } = await cluster.node('us-1').service.status.health();
      expect(localReads).toEqual([{ name: EXACT, regions: expect.toSatisfy(({ length }) => length === 3) }]);
    }));

  it('follows its setting, and sends nothing for leases without it', () =>
    onStrongCluster(THREE_REGIONS, { localReads: ['eu'] }, async (clients, cluster) => {
      expect([await readsByLease(clients, 'eu-1'), await readsByLease(clients, 'ap-1')]).toEqual([true, false]);
      await change(cluster, { localReads: 'none' });
      await cluster.settle();
      let asked = 0;
      cluster.simulated.network.inspect = (_from, _to, message) => {
        asked += Number(carries(message, 'lease') || carries(message, 'renewLeases'));
      };
      await cluster.settle();
      expect([await readsByLease(clients, 'eu-1'), asked]).toEqual([false, 0]);
    }));

  it('has one renewal for each pair of stores, however many other namespaces have leases', () =>
    onStrongCluster({ us: 2, eu: 2, ap: 2 }, {}, async (_clients, cluster) => {
      const idle = async () => {
        await cluster.time.sleep(20_000);
        const sent = { bytes: 0, renewals: 0 };
        cluster.simulated.network.inspect = (_from, _to, message) => {
          sent.bytes += packSmall(encodeMessage(message)).length;
          sent.renewals += Number(carries(message, 'renewLeases'));
        };
        await cluster.time.sleep(4 * PING_MS);
        return { ...sent };
      };
      const without = await idle();
      const create = (_none: unknown, at: number) =>
        change(cluster, { mode: 'strong', localReads: at % 2 ? 'all' : 'home' }, `tenant-${at}`);
      await Promise.all(Array.from({ length: 20 }, create));
      const { bytes, renewals } = await idle();
      expect(
        cluster
          .node('eu-2')
          .metrics()
          .leases.map(({ held }) => held),
      ).toEqual(Array(20).fill(5));
      expect(renewals).toBe(4 * 6 * 5);
      expect(bytes).toBeLessThan(2 * without.bytes);
    }));

  it('needs mode strong, and regions that exist', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      expect(await codeOf(change(cluster, ALL, 'default'))).toBe('INVALID_NAMESPACE');
      expect(await codeOf(change(cluster, { localReads: ['mars'] }))).toBe('INVALID_NAMESPACE');
    }));

  it.each([
    ['is cut off', ['us-1', 'eu-1']],
    ['has lost one link', ['us-1']],
  ])('delays one write if a region %s, which then shows nothing older', (_how, others) =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      expect(await readsByLease(clients, 'ap-1')).toBe(true);
      for (const other of others) cluster.split(other, 'ap-1');
      await cluster.time.sleep(1_000);
      expect(await writeMs(clients, 'two')).toBeLessThan(LEASE_GRANTOR_MS + (others.length === 1 ? 1_000 : 0));
      expect(await clients.get('ap-1', 'key').catch(() => 'two')).toBe('two');
      for (let later = 0; later < 20; later++) {
        expect(await writeMs(clients, 'more')).toBeLessThan(2 * ROUNDS_MS);
        await cluster.time.sleep(1_000);
      }
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      expect(await readsByLease(clients, 'ap-1')).toBe(true);
    }),
  );

  it('delays writes once if the disk of a reader becomes slow', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      cluster.disk('ap-1').slowness = 2_000;
      let delayed = 0;
      for (let writes = 0; writes < 60; writes++) {
        delayed += Number((await writeMs(clients, 'one')) > 2 * ROUNDS_MS);
        await cluster.time.sleep(1_000);
      }
      expect(delayed).toBe(1);
    }));

  it('has few calls wait for the end of a lease, however many writes do', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      cluster.crash('ap-1');
      const writes = Array.from({ length: 500 }, (_none, at) =>
        clients.put('us-1', `${at}`, '', undefined, { timeoutMs: 5_000 }),
      );
      await cluster.time.sleep(1_000);
      expect(cluster.node('us-1').metrics().callsPending).toBeLessThan(100);
      await Promise.all(writes);
    }));

  it('delays no write after a node has stopped in order', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      await cluster.node('ap-1').stop();
      expect(await writeMs(clients, 'one')).toBeLessThan(ROUNDS_MS);
    }));

  it('has no leases at a store that has started on a copy of its disk, which may be older', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (_clients, cluster) => {
      const held = () => cluster.node('eu-1').metrics().leases[0]?.held;
      cluster.crash('eu-1');
      cluster.member('eu-1').disk = cluster.disk('eu-1').copy();
      // On a copy, it waits for all nodes to say how far its disk was.
      cluster.passes = (from, to) => from !== 'ap-1' || to !== 'eu-1';
      await cluster.start('eu-1');
      await cluster.time.sleep(1_400);
      expect(held()).toBe(0);
      cluster.passes = () => true;
      await cluster.settle();
      expect(held()).toBe(2);
    }));

  it('keeps a change of the layout in its first phase until the leases are over', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      await beginChange(cluster, layoutOf({ ...THREE_REGIONS, sa: 1 }).regions);
      const announcedAtMs = cluster.time.nowMs;
      await untilPhase(cluster, 'copying');
      expect(cluster.time.nowMs - announcedAtMs).toBeGreaterThan(LEASE_HOLDER_MS);
      await untilStable(cluster);
      await cluster.settle();
      expect(await readsByLease(clients, 'sa-1')).toBe(true);
    }));

  it('has a majority decide that a value has expired', () =>
    onStrongCluster(THREE_REGIONS, ALL, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one', undefined, { ttlSeconds: 2 });
      await cluster.time.sleep(ROUNDS_MS);
      expect(await readsByLease(clients, 'ap-1')).toBe(true);
      await cluster.time.sleep(2_000);
      const { head, values } = await clients.read('ap-1', 'key');
      expect([values, head.receipt.isByLease]).toEqual([[], undefined]);
    }));

  it('is read without a round at all nodes of shared stores, and a region that is cut off delays one write', () =>
    onStrongCluster({ us: { sharing: 2 }, eu: { sharing: 2 }, ap: { sharing: 2 } }, ALL, async (clients, cluster) => {
      const nodes = cluster.simulated.members.map(({ name }): string => name);
      for (const node of nodes) expect(await readsByLease(clients, node)).toBe(true);
      for (const node of nodes.slice(0, 4)) for (const away of nodes.slice(4)) cluster.split(node, away);
      expect(await writeMs(clients, 'one')).toBeLessThan(LEASE_GRANTOR_MS + PING_MS + ROUNDS_MS);
      await cluster.time.sleep(PING_MS);
      expect(await writeMs(clients, 'two')).toBeLessThan(ROUNDS_MS);
      cluster.heal();
      await cluster.settle();
      for (const node of nodes)
        expect([await clients.get(node, 'key'), await readsByLease(clients, node)]).toEqual(['two', true]);
    }));

  it('goes on at a shared store after another store has taken a new id without being bootstrapped', () =>
    onStrongCluster({ us: { sharing: 2 }, eu: 1, ap: 1 }, ALL, async (clients, cluster) => {
      const former = cluster.storeId('eu-1');
      cluster.crash('eu-1');
      for (const other of ['us-1', 'us-2', 'ap-1']) cluster.split('eu-1', other);
      await cluster.start('eu-1');
      await cluster.put('eu-1', 'alone', 'value', { timeoutMs: 9_000 });
      cluster.heal();
      await cluster.time.sleep(20_000);
      expect(cluster.storeId('eu-1')).not.toBe(former);
      expect(await readsByLease(clients, 'us-1')).toBe(true);
    }));

  it('is granted by a shared store only when all its nodes must have read the lease', () =>
    onStrongCluster({ us: { sharing: 2 }, ap: 1 }, {}, async (_clients, cluster) => {
      await change(cluster, { localReads: ['ap'] });
      const disk = cluster.member('us-1').disk as SimulatedServer;
      while (!disk.durableNote(SHARED_LEASES_ENTRY)?.includes('ap-1')) await cluster.time.sleep(10);
      const notedAtMs = cluster.time.nowMs;
      while (!cluster.node('ap-1').metrics().leases[0]?.held) await cluster.time.sleep(10);
      expect(cluster.time.nowMs - notedAtMs).toBeGreaterThan(LEASE_HOLDER_MS);
    }));

  it('has a node of a shared store read its leases again before it serves reads after a rest', () =>
    onStrongCluster({ us: { sharing: 2 }, ap: 1 }, {}, async (clients, cluster) => {
      await cluster.time.sleep(90_000);
      const { store } = cluster.member('us-2').process as Process;
      const restedMs = (): number => cluster.time.nowMs - (store.shared?.metadataAsOfMs ?? 0);
      expect(restedMs()).toBeGreaterThan(LEASE_HOLDER_MS);
      await clients.read('us-2', 'key');
      expect(restedMs()).toBeLessThan(ROUNDS_MS);
    }));
});

// Links between regions that are thin, full, and paid by the byte.

import { deepStrictEqual, ok } from 'node:assert';
import { sameBytes } from '@meridian/core/base/bytes';
import type { Level } from '@meridian/server/node/service/request';
import {
  codeOf,
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { bytesOf, MB, onLinks, putBytes } from './links.testing.ts';
import { createLocks, createNamespace, deleteKey, LOCKS, unlessRejected, untilRemoved } from './staging.testing.ts';

async function shows(
  cluster: TestCluster,
  node: string,
  namespace: string,
  key: string,
  body: Uint8Array,
  level: Level = 'eventual',
) {
  const { values } = await cluster.node(node).service.keyValues.get(namespace, key, optionsOf({ level }));
  return values.some((value) => sameBytes(value.body, body));
}

async function importInto(cluster: TestCluster, namespace: string, bytes: number): Promise<Uint8Array> {
  const body = new SeededRandom(1).bytes(bytes / 20);
  for (let at = 19; at >= 0; at--) await putBytes(cluster, namespace, `part-${at}`, body);
  return body;
}

/** A strong value takes four seconds to cross, far longer than a round waits for a reply. */
function crossWithLargeStrongValue(regions: Regions): Promise<void> {
  return onLinks(2, regions, async (cluster) => {
    await createLocks(cluster);
    const body = new SeededRandom(1).bytes(MB);
    const bytes = await bytesOf(cluster, async () =>
      ok(await putBytes(cluster, LOCKS.in, 'file', body), 'the write has failed'),
    );
    ok(bytes < 2.2 * MB, `${bytes} bytes have crossed for two copies of ${MB}`);
    ok(await shows(cluster, 'ap-1', LOCKS.in, 'file', body), 'a replica lacks the value');
  });
}

export const largeStrongValueCrossesOnce = () => crossWithLargeStrongValue(THREE_REGIONS);
export const largeStrongValueLeavesSharedStoreOnce = () =>
  crossWithLargeStrongValue({ us: { sharing: 2 }, eu: 1, ap: 1 });

/** One row takes eight seconds to cross. The node that does not get it sees a stream that stands still. */
export function largeValueReachesSharedStoreOnce(): Promise<void> {
  return onLinks(1, { us: 1, eu: { sharing: 2 } }, async (cluster) => {
    const body = new SeededRandom(1).bytes(MB);
    const bytes = await bytesOf(cluster, async () => {
      await putBytes(cluster, 'default', 'file', body);
      await cluster.time.sleep(10_000);
    });
    ok(bytes < 1.15 * MB, `${bytes} bytes have crossed for one copy of ${MB}`);
    ok(await shows(cluster, 'eu-1', 'default', 'file', body), 'the shared store lacks the value');
  });
}

/** The proposer's neighbour accepts at once, and must not take the proposal for abandoned while it crosses. */
export function largeStrongValueLeavesRegionOnce(): Promise<void> {
  return onLinks(2, { us: 2, eu: 2 }, async (cluster) => {
    await createNamespace(cluster, LOCKS.in, { mode: 'strong', placement: { us: 2, eu: 2 } });
    const bytes = await bytesOf(cluster, async () =>
      ok(await putBytes(cluster, LOCKS.in, 'file', new SeededRandom(1).bytes(MB)), 'the write has failed'),
    );
    ok(bytes < 2.2 * MB, `${bytes} bytes have crossed for two copies of ${MB}`);
  });
}

/** A large strong value is on its way, and its client gives up after a second. */
export function abandonedValueLeavesLinksAlone(): Promise<void> {
  return onLinks(2, THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    const { wires } = cluster.simulated.network;
    await putBytes(cluster, LOCKS.in, 'file', new SeededRandom(1).bytes(MB), 1_000);
    await cluster.time.sleep(40_000);
    ok(wires.bytes < 3 * MB, `${wires.bytes} bytes have crossed for two copies of ${MB}`);
  });
}

/** A replica is away while a large value is written. It has removed other keys since, so it cannot simply merge the value. */
function catchUpOnLargeValue(regions: Regions, copiesMax: number): Promise<void> {
  return onLinks(2, regions, async (cluster) => {
    await createLocks(cluster);
    const away = cluster.simulated.members.map(({ name }) => name).filter((name) => name.startsWith('eu'));
    const body = new SeededRandom(1).bytes(MB);
    await Promise.all(Array.from({ length: 50 }, (_none, at) => cluster.put('ap-1', `other-${at}`, '1', LOCKS)));
    await deleteKey(cluster, 'ap-1', 'other-0', LOCKS.in);
    await untilRemoved(cluster, ['eu-1'], 'other-0');
    for (const node of away) cluster.crash(node);
    ok(await putBytes(cluster, LOCKS.in, 'file', body), 'the write has failed');
    await cluster.settle();
    const bytes = await bytesOf(cluster, async () => {
      for (const node of away) await cluster.start(node);
      await cluster.time.sleep(30_000);
    });
    ok(bytes < copiesMax * MB, `${bytes} bytes have crossed for a missed value of ${MB}`);
    for (const node of away) ok(await shows(cluster, node, LOCKS.in, 'file', body), `${node} lacks the value`);
  });
}

export const missedLargeValueCrossesOnce = () => catchUpOnLargeValue(THREE_REGIONS, 1.2);

/** A large value is chosen, and needs ten more seconds to reach the third replica. */
export function replicaKnowsThatItLacksALargeValue(): Promise<void> {
  return onLinks(1_000, THREE_REGIONS, async (cluster) => {
    const { time } = cluster;
    await createLocks(cluster);
    await putBytes(cluster, LOCKS.in, 'file', Uint8Array.of(1));
    await time.sleep(10_000);
    cluster.passes = (_from, to, { kind }) => to !== 'ap-1' || kind !== 'fragment';
    await putBytes(cluster, LOCKS.in, 'file', new SeededRandom(1).bytes(MB));
    for (const writtenAtMs = time.nowMs; time.nowMs < writtenAtMs + 12_000; await time.sleep(500)) {
      const { head } = await cluster.node('ap-1').service.keyValues.get(LOCKS.in, 'file', optionsOf());
      const { stalenessMs } = head.receipt;
      const ageMs = time.nowMs - writtenAtMs;
      ok((stalenessMs ?? ageMs) >= ageMs - 100, `it claims a staleness of ${stalenessMs} after ${ageMs} ms`);
    }
  });
}

/** An import needs the links for twelve seconds. */
export function importHoldsUpNobodyElse(): Promise<void> {
  return onLinks(2, THREE_REGIONS, async (cluster) => {
    const { time } = cluster;
    await createLocks(cluster);
    await createNamespace(cluster, 'bulk', {});
    const msOfLock = async (key: string): Promise<number> => {
      const beganAtMs = time.nowMs;
      ok(await unlessRejected(cluster.put('us-1', key, 'mine', LOCKS)), 'a small strong write has failed');
      return time.nowMs - beganAtMs;
    };
    const isFull = async () =>
      (await cluster.node('us-1').service.status.health()).peers.map(({ link }) => link.fullForMs > 0);
    const usualMs = await msOfLock('before');
    const body = await importInto(cluster, 'bulk', 3 * MB);
    await cluster.put('us-1', 'flag', 'on');
    await time.sleep(2_000);
    deepStrictEqual(await cluster.get('ap-1', 'flag'), ['on'], 'a flag waits behind the import');
    for (let at = 0; at < 30; at++) ok((await msOfLock(`during-${at}`)) < 2 * usualMs, 'a strong write is held up');
    deepStrictEqual(await isFull(), [true, true]);
    await time.sleep(12_000);
    ok(await shows(cluster, 'ap-1', 'bulk', 'part-0', body), 'the import does not use the link');
    deepStrictEqual(await isFull(), [false, false]);
  });
}

/** The follower has replaced the base of the delta, so it fetches the whole value. */
export function fetchedValueHoldsUpNoSmallWrite(): Promise<void> {
  return onLinks(4, { us: 1, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, 'media', {});
    const body = new SeededRandom(1).bytes(MB);
    await putBytes(cluster, 'media', 'film', body);
    await cluster.settle();
    cluster.passes = (from, _to, { kind }) => from !== 'eu-1' || kind !== 'replicationBatch';
    await cluster.put('eu-1', 'film', 'short', { in: 'media' });
    cluster.crash('eu-1');
    await cluster.start('eu-1');
    await cluster.time.sleep(1_000);
    const changed = body.slice().fill(7, 500, 520);
    await putBytes(cluster, 'media', 'film', changed);
    await cluster.time.sleep(50);
    await cluster.put('us-1', 'flag', 'on');
    await cluster.time.sleep(500);
    ok(!(await shows(cluster, 'eu-1', 'media', 'film', changed)), 'the follower had the base');
    deepStrictEqual(await cluster.get('eu-1', 'flag'), ['on'], 'a small write waits behind a large one');
  });
}

/** A follower can be stuck although nothing waits at its sender. */
export function stuckFollowerGetsSmallWrites(): Promise<void> {
  return onLinks(100, { us: 1, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, 'media', {});
    cluster.passes = (_from, _to, { kind }) => kind !== 'fragment';
    await putBytes(cluster, 'media', 'film', new SeededRandom(1).bytes(2 * MB));
    await cluster.time.sleep(1_200);
    await cluster.put('us-1', 'flag', 'on');
    await cluster.time.sleep(300);
    deepStrictEqual(await cluster.get('eu-1', 'flag'), ['on'], 'a small write waits behind a large one');
  });
}

export function bulkTrafficStaysUnderItsCap(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const body = await importInto(cluster, 'default', MB);
    await cluster.time.sleep(4_000);
    ok(!(await shows(cluster, 'eu-1', 'default', 'part-0', body)), 'the cap is exceeded');
    await cluster.time.sleep(2_000);
    ok(await shows(cluster, 'eu-1', 'default', 'part-0', body), 'the cap is not used');
  };
  return onLinks(1_000, THREE_REGIONS, play, MB / 5);
}

export function smallChangeOfLargeValueCostsLittle(): Promise<void> {
  return onLinks(1_000, THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    for (const namespace of ['default', LOCKS.in]) {
      const body = new SeededRandom(1).bytes(100_000);
      await putBytes(cluster, namespace, 'file', body);
      await cluster.settle();
      const changed = body.slice().fill(7, 500, 520);
      const bytes = await bytesOf(cluster, async () => {
        await putBytes(cluster, namespace, 'file', changed);
        await cluster.time.sleep(1_000);
        const level = namespace === LOCKS.in ? 'strong' : 'eventual';
        ok(await shows(cluster, 'ap-1', namespace, 'file', changed, level), 'a replica lacks the change');
      });
      ok(bytes < 5_000, `${bytes} bytes have crossed for a change of 20 in ${namespace}`);
    }
  });
}

/** A region has three replicas, and then one of them gets a new disk. */
export function dataCrossesOnceToARegion(): Promise<void> {
  return onLinks(1_000, { us: 1, eu: 3 }, async (cluster) => {
    await createNamespace(cluster, 'safe', { placement: { us: 1, eu: 3 } });
    let body: Uint8Array = new Uint8Array();
    const written = await bytesOf(cluster, async () => (body = await importInto(cluster, 'safe', MB)));
    ok(written < 1.1 * MB, `${written} bytes have crossed for ${MB}`);
    cluster.wipe('eu-1');
    const copied = await bytesOf(cluster, () => cluster.start('eu-1'));
    ok(copied < 0.1 * MB, `${copied} bytes have crossed for a new disk`);
    for (const node of ['eu-1', 'eu-2', 'eu-3'])
      ok(await shows(cluster, node, 'safe', 'part-0', body), `${node} lacks a value`);
  });
}

/** The only replica of a region gets a new disk, whose bootstrap takes long enough for the others to compare themselves with it. */
export function newDiskGetsDataOnceFromEachRegion(): Promise<void> {
  return onLinks(2, THREE_REGIONS, async (cluster) => {
    const body = await importInto(cluster, 'default', 4 * MB);
    await cluster.time.sleep(25_000);
    cluster.wipe('eu-1');
    const copied = await bytesOf(cluster, () => cluster.start('eu-1').then(() => cluster.time.sleep(60_000)));
    ok(copied < 8.5 * MB, `${copied} bytes have crossed for two copies of ${4 * MB}`);
    ok(await shows(cluster, 'eu-1', 'default', 'part-0', body), 'the new disk lacks a value');
  });
}

/** A node responds to pings, but its syncs take many seconds. */
export function stalledDiskIsAvoidedUntilItRecovers(): Promise<void> {
  return onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
    const putAll = () =>
      Promise.all(Array.from({ length: 12 }, (_none, at) => unlessRejected(cluster.put('us-1', `key-${at}`, 'value'))));
    const problems = async () => (await cluster.node('us-2').service.status.health()).problems.join();
    await createNamespace(cluster, 'pair', { mode: 'strong', placement: { us: 2 } });
    cluster.disk('us-2').slowness = 8_000;
    await putAll();
    await cluster.time.sleep(2_250);
    ok((await putAll()).every(Boolean), 'writes at its neighbour fail');
    ok((await problems()).includes('takes seconds'), 'the node does not report its disk');
    // As beside a dead node, a write that needs it is rejected before anything is written.
    deepStrictEqual(await codeOf(cluster.put('us-1', 'key', 'value', { ...LOCKS, in: 'pair' })), 'QUORUM_UNAVAILABLE');
    cluster.disk('us-2').slowness = 1;
    await cluster.time.sleep(60_000);
    deepStrictEqual(await problems(), '');
  });
}

/** All regions update a large value at once, each under its own reservation. */
export function racingUpdatesOfLargeValueCostLittle(): Promise<void> {
  return onLinks(2, THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    const body = new SeededRandom(1).bytes(100_000);
    await putBytes(cluster, LOCKS.in, 'file', body);
    await cluster.settle();
    const update = async (node: string, at: number): Promise<void> => {
      const { keyValues } = cluster.node(node).service;
      const options = optionsOf({ level: 'strong', timeoutMs: 10_000, reservationName: node });
      const { head, values } = await keyValues.get(LOCKS.in, 'file', options);
      const changed = {
        body: values[0]!.body.slice().fill(7, 100 * at, 100 * at + 20),
        contentType: values[0]!.contentType,
      };
      await keyValues.put(LOCKS.in, 'file', changed, undefined, {
        ...options,
        conditions: { ifMatch: `"${head.etag}"` },
      });
    };
    const bytes = await bytesOf(cluster, () => Promise.all(['us-1', 'eu-1', 'ap-1'].map(update)));
    ok(bytes < 30_000, `${bytes} bytes have crossed for three changes of 20`);
  });
}

/** eu-1 hears its nearest replica, which does not hear it. */
export function oneWayCutFailsNoStrongWrite(): Promise<void> {
  return onLinks(1_000, THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    const cutAtMs = cluster.time.nowMs + 1_010;
    void cluster.time.sleep(1_010).then(() => {
      cluster.passes = (from, to) => from !== 'eu-1' || to !== 'us-1';
    });
    while (cluster.time.nowMs < cutAtMs + 5_000) await cluster.put('eu-1', 'own', 'x', { ...LOCKS, timeoutMs: 5_000 });
  });
}

/** A backlog needs the link for over half a minute. */
export function lagOutlastsRestarts(): Promise<void> {
  return onLinks(1, { us: 1, eu: 1 }, async (cluster) => {
    const { time } = cluster;
    cluster.split('us-1', 'eu-1');
    await importInto(cluster, 'default', 4 * MB);
    const writtenAtMs = time.nowMs;
    await time.sleep(20_000);
    cluster.heal();
    for (const node of ['eu-1', 'us-1']) {
      await time.sleep(5_000);
      cluster.crash(node);
      await cluster.start(node);
      await time.sleep(3_000);
      const [lagMs, ageMs] = [cluster.node('us-1').metrics().peers[0]?.lagMs ?? 0, time.nowMs - writtenAtMs];
      ok(Math.abs(lagMs - ageMs) < 1_000, `the lag is ${lagMs} ms of ${ageMs} after a restart of ${node}`);
    }
  });
}

/** Users pay for the traffic between regions, also while nobody sends a request. */
export function unusedNamespacesCostNoTraffic(): Promise<void> {
  return onLinks(1_000, THREE_REGIONS, async (cluster) => {
    const { wires } = cluster.simulated.network;
    const bytesInMinute = async (): Promise<number> => {
      const before = wires.bytes;
      await cluster.time.sleep(60_000);
      return wires.bytes - before;
    };
    const settings = { mode: 'strong', localReads: 'all', quotaBytes: MB } as const;
    const without = await bytesInMinute();
    for (let at = 0; at < 10; at++) await cluster.node('us-1').service.namespaces.put(`n${at}`, settings, optionsOf());
    await cluster.put('us-1', 'key', 'x', { ...LOCKS, in: 'n0' });
    await cluster.time.sleep(3_600_000);
    const withThem = await bytesInMinute();
    ok(withThem < 1.2 * without, `${withThem} bytes cross in a minute, and ${without} without the namespaces`);
    for (let reads = 0; reads < 3; reads++) {
      await cluster.get('eu-1', 'key', { ...LOCKS, in: 'n0' });
      await cluster.time.sleep(2_000);
    }
    deepStrictEqual(cluster.node('eu-1').metrics().readsByLease, 1);
  });
}

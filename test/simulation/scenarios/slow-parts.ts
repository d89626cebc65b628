// Slow disks and starved processes, in orders of events that the twin runs of `../slow-parts` do not have.

import { deepStrictEqual, ok } from 'node:assert';
import type { NodeName } from '@meridian/core/base/ids';
import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  inBank,
  msOf,
  transact,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { dropMessagesOver, losePackets, PASSING_BYTES_MAX } from '../slow-parts/troubles.ts';
import { STRONG } from './busy-clients.testing.ts';
import { createNamespace, until } from './staging.testing.ts';

/** One region is down, another sends many requests, and for ten seconds the disks are slow. */
function recoversFromHiccup(send: (cluster: TestCluster) => Promise<unknown>, perSecond = 90): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    let codes: Promise<string>[] = [];
    const sendFor = async (seconds: number, slowness: number): Promise<void> => {
      for (const { disk } of cluster.simulated.members) disk.slowness = slowness;
      codes = [];
      while (codes.push(codeOf(send(cluster))) < perSecond * seconds) await cluster.time.sleep(1_000 / perSecond);
    };
    cluster.crash('us-1');
    await sendFor(1, 25);
    await sendFor(10, 700);
    await sendFor(5, 25);
    await sendFor(2, 25);
    deepStrictEqual(new Set(await Promise.all(codes)), new Set(['no error']));
  };
  return inBank(play, {}, withDemoDelays);
}

export function busyTransactionsRecoverFromHiccup(): Promise<void> {
  return recoversFromHiccup((cluster) => transact(cluster, 'ap-1', [add('a', 1), add('b', 1)]));
}

/** Whether a queue gets stuck depends on timing, so this tries several rates. */
export async function transactionsOfTwoRegionsRecoverFromHiccup(): Promise<void> {
  for (const perSecond of [90, 110, 160]) {
    let sent = 0;
    const send = (cluster: TestCluster) => transact(cluster, sent++ % 2 ? 'eu-1' : 'ap-1', [add('a', 1), add('b', 1)]);
    await recoversFromHiccup(send, perSecond);
  }
}

export function busyKeyRecoversFromHiccup(): Promise<void> {
  return recoversFromHiccup((cluster) => cluster.put('ap-1', 'key', 'value', STRONG));
}

/**
 * One conflict sends a region's transactions to the meeting node, which stays elsewhere because the region's disk is
 * slow. When the conflict is forgotten, some of them are still under way there.
 */
export const busyKeysCoolDownWithoutConflict = () => returnAfterOneConflict(30);

/** The same, if the keys move back while they are still hot. */
export const busyKeysMoveBackWithoutConflict = () => returnAfterOneConflict(1);

function returnAfterOneConflict(diskSlowness: number): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time } = cluster;
    const transfer = async (node: string): Promise<number> => {
      const atMs = time.nowMs;
      await transact(cluster, node, [add('a', 1), add('b', 1)]);
      return time.nowMs - atMs;
    };
    cluster.crash('us-1');
    await Promise.allSettled(['eu-1', 'ap-1'].map(transfer));
    const times: Promise<number>[] = [];
    while (times.push(transfer('ap-1').catch(() => Number.POSITIVE_INFINITY)) < 400) await time.sleep(50);
    const slowestMs = Math.max(...(await Promise.all(times)).slice(60));
    ok(slowestMs < 1_200, `a transaction has taken ${slowestMs} ms`);
  };
  return inBank(play, {}, (cluster) => {
    withDemoDelays(cluster);
    cluster.disk('ap-1').slowness = diskSlowness;
  });
}

/** Hot keys meet in Frankfurt until Washington reports its distance. At that moment, Frankfurt still has a transaction from Tokyo. */
export async function replacedMeetingNodeStopsCompeting(): Promise<void> {
  for (const headStartMs of [0, 100, 150]) await replaceMeetingNode(headStartMs);
}

function replaceMeetingNode(headStartMs: number): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time } = cluster;
    const transfer = (node: string) =>
      msOf(cluster, () => transact(cluster, node, [add('a', -1), add('b', 1)])).catch(() => Number.POSITIVE_INFINITY);
    await cluster.settle();
    cluster.passes = (from, _to, { kind }) => from !== 'us-1' || kind !== 'decided';
    for (let round = 0; round < 4; round++) await Promise.all(['eu-1', 'ap-1'].map(transfer));
    cluster.passes = () => true;
    const forwarded = transfer('ap-1');
    if (headStartMs > 0) await time.sleep(headStartMs);
    const times: Promise<number>[] = [];
    while (times.push(transfer('us-1')) < 50) await time.sleep(100);
    const slowestMs = Math.max(...(await Promise.all(times)));
    ok(slowestMs < 400, `a transfer at the new meeting node has taken ${slowestMs} ms`);
    ok((await forwarded) < 2_500, `the forwarded transfer has taken ${await forwarded} ms`);
  };
  return inBank(play, {}, withDemoDelays, { us: 1, eu: 1, ap: 1, sa: 1 });
}

/** A slow replica is only passed over while there is a better one. */
export function slowReplicaCompletesMajority(): Promise<void> {
  return inBank(async (cluster) => {
    cluster.crash('ap-1');
    cluster.disk('eu-1').slowness = 500;
    await cluster.put('eu-1', 'first', 'value');
    await cluster.settle();
    for (let key = 0; key < 10; key++)
      deepStrictEqual(await codeOf(cluster.put('us-1', `key-${key}`, 'value', STRONG)), 'no error');
  });
}

/** So many even out the random pauses before retries. */
const TIES = 10;

/** Two regions change a key at the same moment, so each rejects the other's proposal. Only the third replica could break the tie. */
async function tieIsNotLeftToSlowReplica(
  send: (cluster: TestCluster, node: string, key: string) => Promise<unknown>,
): Promise<void> {
  const msBeside = async (trouble: (cluster: TestCluster) => unknown): Promise<number> => {
    let ms = 0;
    const play = async (cluster: TestCluster): Promise<void> => {
      await trouble(cluster);
      await cluster.time.sleep(5_000);
      const atMs = cluster.time.nowMs;
      for (let tie = 0; tie < TIES; tie++)
        await Promise.all(['eu-1', 'ap-1'].map((node) => send(cluster, node, `key-${tie}`)));
      ms = (cluster.time.nowMs - atMs) / TIES;
    };
    await inBank(play, {}, withDemoDelays);
    return ms;
  };
  const deadMs = await msBeside((cluster) => cluster.crash('us-1'));
  const slowMs = await msBeside((cluster) => {
    cluster.disk('us-1').slowness = 900;
    return cluster.put('us-1', 'first', 'value');
  });
  ok(slowMs < deadMs + 300, `it takes ${slowMs} ms beside a slow replica, and ${deadMs} ms beside a dead one`);
}

export function refusedWriteWaitsForNoSlowReplica(): Promise<void> {
  return tieIsNotLeftToSlowReplica((cluster, node, key) => cluster.put(node, key, node, STRONG));
}

export function refusedTransactionWaitsForNoSlowReplica(): Promise<void> {
  return tieIsNotLeftToSlowReplica((cluster, node, key) =>
    transact(cluster, node, [add(`a-${key}`, 1), add(`b-${key}`, 1)]),
  );
}

/** A slow disk responds to queries promptly, but with old values. In Tokyo, its response arrives before the last healthy one. */
export function staleReplicaStartsNoWriteBack(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time } = cluster;
    cluster.disk('us-1').slowness = 450;
    await cluster.put('us-1', 'first', 'value');
    await time.sleep(5_000);
    await cluster.put('eu-1', 'key', 'value', STRONG);
    const requests = [() => cluster.put('eu-1', 'key', 'value', STRONG), () => cluster.get('ap-1', 'key', STRONG)];
    const times: Promise<number>[] = [];
    for (; times.length < 60; await time.sleep(200))
      for (const send of requests) times.push(msOf(cluster, send).catch(() => Number.POSITIVE_INFINITY));
    const slowestMs = Math.max(...(await Promise.all(times)));
    ok(slowestMs < 700, `a request has taken ${slowestMs} ms`);
  };
  return inBank(play, {}, withDemoDelays, { us: 1, eu: 1, ap: 1, sa: 1 });
}

/** Its commits take seconds, so its rows keep the intents of transactions that are long over. It must not clean up after those. */
export function slowDiskLeavesBusyKeysAlone(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time } = cluster;
    const transfer = (node: string) => transact(cluster, node, [add('a', -1), add('b', 1)]);
    const transferFor = async (ms: number): Promise<number> => {
      const times: Promise<number>[] = [];
      for (const endMs = time.nowMs + ms; time.nowMs < endMs; await time.sleep(300))
        times.push(
          msOf(cluster, () => Promise.all(['eu-1', 'ap-1'].map(transfer))).catch(() => Number.POSITIVE_INFINITY),
        );
      return Math.max(...(await Promise.all(times)));
    };
    cluster.disk('us-1').slowness = 6_000;
    void transferFor(10_000);
    await time.sleep(10_000);
    const slowestMs = await transferFor(20_000);
    ok(slowestMs < 1_200, `a transfer has taken ${slowestMs} ms`);
  };
  return inBank(play, {}, withDemoDelays);
}

/** Each of two readers would have to wait for the other, as if their link were cut. The third region must grant them no leases. */
export function lossyLinkBetweenReadersHoldsUpNoWrite(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time } = cluster;
    const [node, peer] = [cluster.member('eu-1').name, cluster.member('ap-1').name];
    const end = losePackets(0.25)(cluster, { node, links: [[node, peer]] }, new SeededRandom(1));
    await time.sleep(10_000);
    const times: Promise<number>[] = [];
    for (; times.length < 60; await time.sleep(500))
      times.push(msOf(cluster, () => cluster.put(peer, `key-${times.length}`, 'value', STRONG)));
    const slowestMs = Math.max(...(await Promise.all(times)));
    ok(slowestMs < 500, `a write has taken ${slowestMs} ms`);
    end();
    await time.sleep(30_000);
    await cluster.get(peer, 'key-0', STRONG);
    ok((await msOf(cluster, () => cluster.get(peer, 'key-0', STRONG))) < 10, 'reads have not become local again');
  };
  return inBank(play, { localReads: 'all' }, withDemoDelays);
}

/** The decider is starved, and later has a slow disk. So its role leaves it and comes back twice. */
export function countsStayExactBesideSlowDecider(): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    const { time, simulated } = cluster;
    await createNamespace(cluster, 'counts', { placement: { us: 3 } });
    const [numbers, deciders] = [[] as unknown[], new Set<string>()];
    const options = optionsOf({ isOrderedWithUpdates: true, timeoutMs: 5_000 });
    let isOver = false;
    const counting = simulated.members.map(async ({ name, process }) => {
      while (!isOver) {
        await new Promise<void>((resolve) => void process?.clock.timer(150, resolve));
        const response = await cluster
          .node(name)
          .service.keyValues.edit('counts', 'key', { kind: 'increment', by: 1 }, options);
        numbers.push(response.counter);
        deciders.add(response.head.receipt.node);
      }
    });
    await time.sleep(3_000);
    const first = cluster.member([...deciders][0] as string);
    for (let pauses = 0; pauses < 30; pauses++) {
      simulated.pause(first);
      await time.sleep(280);
      simulated.resume(first);
      await time.sleep(20);
    }
    for (const slowness of [1, 150, 1]) {
      first.disk.slowness = slowness;
      await cluster.settle();
    }
    isOver = true;
    await Promise.all(counting);
    ok(deciders.size > 1, 'the slow node has stayed the decider');
    deepStrictEqual(new Set(numbers).size, numbers.length, 'a number was given twice');
  });
}

/** The region's only replica of a counter is very slow. Another region would give out the same numbers. */
export function countsStayInTheirRegion(): Promise<void> {
  return onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
    const options = optionsOf({ isOrderedWithUpdates: true, timeoutMs: 5_000 });
    const count = (node: string) =>
      cluster.node(node).service.keyValues.edit('default', 'key', { kind: 'increment', by: 1 }, options);
    cluster.disk((await count('us-1')).head.receipt.node).slowness = 500;
    const numbers: unknown[] = [];
    while (numbers.length < 30)
      numbers.push(...(await Promise.all(['us-1', 'us-2'].map(count))).map(({ counter }) => counter));
    deepStrictEqual(new Set(numbers).size, numbers.length, 'a number was given twice');
  });
}

/** The decider is cut off, and its next connections end before any tick has seen them. Then it comes back for a moment. */
export function briefConnectionsCountAsOutages(): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    const { time, simulated } = cluster;
    const { network } = simulated;
    await createNamespace(cluster, 'counts', { placement: { us: 3 } });
    const options = optionsOf({ isOrderedWithUpdates: true, timeoutMs: 5_000 });
    const count = (node: string) =>
      cluster.node(node).service.keyValues.edit('counts', 'key', { kind: 'increment', by: 1 }, options);
    const decider = cluster.member((await count('us-1')).head.receipt.node).name;
    const others = simulated.members.map(({ name }) => name).filter((name) => name !== decider);
    const connect = (other: NodeName): Promise<void> => {
      network.fix(decider, other);
      return until(cluster, 'they are connected', () => network.link(decider, other).isUp);
    };
    for (const other of [...others, ...others]) {
      await connect(other);
      cluster.split(decider, other);
      network.breakConnection(decider, other);
      await time.sleep(1_500);
    }
    await Promise.all(others.map(connect));
    await time.sleep(100);
    network.isLost = (from, to) => from === decider || to === decider;
    const atMs = time.nowMs;
    await Promise.all(others.map(count));
    ok(time.nowMs - atMs < 200, `an increment has taken ${time.nowMs - atMs} ms`);
  });
}

/** A limit on CPU time has the period of the pings. */
export function throttledNodeIsNamed(): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    const { time, simulated } = cluster;
    await time.sleep(550 - (time.nowMs % 500));
    for (let pauses = 0; pauses < 30; pauses++) {
      simulated.pause(cluster.member('us-1'));
      await time.sleep(400);
      simulated.resume(cluster.member('us-1'));
      await time.sleep(100);
    }
    deepStrictEqual(cluster.node('us-1').metrics().slow, { disk: false, node: true, links: [] });
  });
}

/** A large value crosses in fragments. The twin runs demand a report, so even their mildest link must drop those. */
export function linkThatDropsOnlyFullFragmentsIsNamed(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const [node, peer] = [cluster.member('us-1').name, cluster.member('eu-1').name];
    dropMessagesOver(PASSING_BYTES_MAX)(cluster, { node, links: [[node, peer]] });
    const value = { body: new SeededRandom(1).bytes(10_000), contentType: 'application/octet-stream' };
    await cluster.node(node).service.keyValues.put('default', 'key', value, undefined, optionsOf());
    await until(cluster, 'the link is named', () => cluster.node(node).metrics().slow.links.includes(peer));
  };
  return onCluster({ us: 1, eu: 1, ap: 1 }, play, (cluster) => {
    withDemoDelays(cluster);
    cluster.simulated.streamLimits = STREAM_LIMITS;
  });
}

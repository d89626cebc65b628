// Keys that many clients want at once, in a healthy cluster with the demo's delays. Nobody may starve.

import { deepStrictEqual, ok } from 'node:assert';
import { optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  inBank,
  msOf,
  numbersIn,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { ABSENT, isApplied, lock, STRONG, transaction, unlock, update } from './busy-clients.testing.ts';
import { createLocks, createNamespace, deleteKey, LOCKS, removeSoon } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const FIVE_REGIONS = { us: 1, eu: 1, ap: 1, sa: 1, au: 1 };

const inDemo = (play: (cluster: TestCluster) => Promise<void>) => inBank(play, {}, withDemoDelays);
const sum = (counts: readonly number[]): number => counts.reduce((all, count) => all + count);

/** Has clients in all regions repeat their work, each time under a new name. Returns how often each region has done it in a second. */
async function ratesOf(
  { time }: TestCluster,
  clients: number,
  seconds: number,
  work: (node: string, name: string, client: number) => Promise<unknown>,
): Promise<readonly number[]> {
  const [done, endMs] = [[] as string[], time.nowMs + 1_000 * seconds];
  const repeat = async (_none: unknown, client: number): Promise<void> => {
    const node = NODES[client % NODES.length] as string;
    while (time.nowMs < endMs) {
      await work(node, `${client}@${time.nowMs}`, client);
      if (time.nowMs < endMs) done.push(node);
    }
  };
  await Promise.all(Array.from({ length: clients }, repeat));
  return NODES.map((node) => done.filter((one) => one === node).length / seconds);
}

function expectFair(rates: readonly number[], rateMin: number): void {
  ok(sum(rates) >= rateMin, `only ${sum(rates)} are done in a second`);
  ok(Math.min(...rates) >= sum(rates) / NODES.length / 2, `a region starves: ${rates.join(', ')} a second`);
}

export function plainWritesOfOneKeyShareRounds(): Promise<void> {
  return inDemo(async (cluster) => {
    const versions: unknown[] = [];
    const write = async (node: string, name: string) =>
      versions.push((await cluster.put(node, 'key', name, STRONG)).head.version);
    expectFair(await ratesOf(cluster, 90, 6, write), 200);
    deepStrictEqual(new Set(versions).size, versions.length, 'two writes have one version');
  });
}

/** The first writes of a key compete where they were sent, while the later ones already go to the meeting node. */
export function fiveRegionsBeginToWriteOneKey(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const tookMs: number[] = [];
    for (let key = 0; key < 8; key++) {
      const endMs = cluster.time.nowMs + 3_000;
      const keepWriting = async (region: string): Promise<void> => {
        const write = () => cluster.put(`${region}-1`, `key-${key}`, region, STRONG);
        while (cluster.time.nowMs < endMs) tookMs.push(await msOf(cluster, write));
      };
      await Promise.all(Object.keys(FIVE_REGIONS).map(keepWriting));
    }
    ok(Math.max(...tookMs) < 2_000, `a write has taken ${Math.max(...tookMs)} ms`);
  };
  return inBank(play, {}, withDemoDelays, FIVE_REGIONS);
}

/** An increment that competes with later ones moves to the meeting node, or takes a reservation there if a replica may have accepted it. */
export function incrementsCountOnceWhileKeyBecomesHot(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    for (let round = 0; round < 16; round++) {
      const [key, endMs] = [`key-${round}`, cluster.time.nowMs + 2_000];
      let count = 0;
      const keepCounting = async (region: string, place: number): Promise<void> => {
        const { keyValues } = cluster.node(`${region}-1`).service;
        await cluster.time.sleep(((round + 1) * place * 70) % 400);
        for (; cluster.time.nowMs < endMs; count++)
          await keyValues.edit(
            'bank',
            key,
            { kind: 'increment', by: 1 },
            optionsOf({ level: 'strong', timeoutMs: 10_000 }),
          );
      };
      await Promise.all(Object.keys(FIVE_REGIONS).map(keepCounting));
      deepStrictEqual(await cluster.get('us-1', key, STRONG), [String(count)]);
    }
  };
  return inBank(play, {}, withDemoDelays, FIVE_REGIONS);
}

/**
 * The meeting node of one namespace must not change with the traffic of another, or reservations are taken at one node and used at another.
 */
export function busyNamespacesInOtherPlacesLeaveEachOtherAlone(): Promise<void> {
  return inDemo(async (cluster) => {
    await createNamespace(cluster, 'west', { mode: 'strong', placement: { us: 1, eu: 1 } });
    const tookMs: number[] = [];
    const updating = async (node: string, name: string) =>
      tookMs.push(await msOf(cluster, () => update(cluster, node, name)));
    const writing = (node: string, name: string) => cluster.put(node, 'key', name, { ...STRONG, in: 'west' });
    await Promise.all([ratesOf(cluster, 3, 20, updating), ratesOf(cluster, 3, 20, writing)]);
    ok(Math.max(...tookMs) < 2_200, `an update has taken ${Math.max(...tookMs)} ms`);
  });
}

export function twentyClientsUpdateOneKey(): Promise<void> {
  return inDemo(async (cluster) => {
    let count = 0;
    expectFair(await ratesOf(cluster, 20, 30, (node, name) => update(cluster, node, name).then(() => count++)), 4);
    deepStrictEqual(await numbersIn(cluster, 'us-1', ['count']), [count], 'an update is lost');
  });
}

export function transactionsOnlyReadACommonKey(): Promise<void> {
  return inDemo(async (cluster) => {
    const ratesWith = (price: (client: number) => string) =>
      ratesOf(cluster, 21, 8, (node, name, client) =>
        transaction(cluster, node, name, [[price(client), `cart-${client}`]], [`cart-${client}`]),
      );
    const apart = await ratesWith((client) => `price-${client}`);
    expectFair(await ratesWith(() => 'price'), sum(apart) / 3);
  });
}

export function transactionsReadInOppositeOrders(): Promise<void> {
  return inDemo(async (cluster) => {
    const groupsOf = (client: number) => (client % 2 === 0 ? [['a'], ['b']] : [['b'], ['a']]);
    expectFair(
      await ratesOf(cluster, 6, 30, (node, name, client) =>
        transaction(cluster, node, name, groupsOf(client), ['a', 'b']),
      ),
      1,
    );
  });
}

/** A function in Tokyo takes longer than a first reservation, while quick ones keep changing its key. */
export function slowFunctionsCommit(): Promise<void> {
  return inDemo(async (cluster) => {
    const quick = ratesOf(cluster, 3, 35, (node, name) => update(cluster, node, name));
    ok((await msOf(cluster, () => update(cluster, 'ap-1', 'slow', 2_500))) < 15_000, 'a slow update starves');
    const slow = () => transaction(cluster, 'ap-1', 'slow', [['count']], ['count'], 2_500);
    ok((await msOf(cluster, slow)) < 15_000, 'a slow transaction starves');
    await quick;
  });
}

/** One of the waiters dies, and each of the others wants the lock again as soon as it has released it. */
export function lockGoesToWaitersInOrder(): Promise<void> {
  return inDemo(async (cluster) => {
    const { time } = cluster;
    const holders: number[] = [];
    const work = async (worker: number): Promise<void> => {
      const node = NODES[worker % NODES.length] as string;
      await time.sleep(1_000 * worker);
      if (worker === 4) return lock(cluster, node, 'dead', () => holders.length === 0);
      for (const round of [1, 2]) {
        await lock(cluster, node, `${worker}.${round}`);
        holders.push(worker);
        await time.sleep(400);
        await unlock(cluster, node);
      }
    };
    await lock(cluster, 'eu-1', 'first');
    const working = Promise.all([0, 1, 2, 3, 4, 5, 6].map(work));
    await time.sleep(12_000);
    await unlock(cluster, 'eu-1');
    await working;
    deepStrictEqual(holders, [0, 1, 2, 3, 5, 6, 0, 1, 2, 3, 5, 6]);
  });
}

/** 150 candidates try to take a lock without a pause. */
export function refusedCreatesDoNotHoldUpRenewals(): Promise<void> {
  return inDemo(async (cluster) => {
    await lock(cluster, 'ap-1', 'leader');
    await cluster.time.sleep(1_000);
    const trying = ratesOf(cluster, 150, 2, async (node, name) =>
      ok(!(await isApplied(cluster.put(node, 'lock', name, { ...STRONG, conditions: ABSENT })))),
    );
    const renew = () =>
      cluster.node('ap-1').service.keyValues.edit('bank', 'lock', { kind: 'touch', ttlMs: 10_000 }, optionsOf(STRONG));
    for (let at = 0; at < 5; at++) ok((await msOf(cluster, renew)) < 200, 'a renewal takes more than one round trip');
    await trying;
  });
}

/** A client reads under the name of a reservation again and again, and never writes. */
export function turnWithoutAWriteHoldsUpOthersOnce(): Promise<void> {
  return inDemo(async (cluster) => {
    for (const pauseMs of [100, 1_500]) {
      const polling = ratesOf(cluster, 1, 12, async (node) => {
        await cluster.get(node, 'key', { ...STRONG, reservationName: `poller-${pauseMs}` });
        await cluster.time.sleep(pauseMs);
      });
      await cluster.time.sleep(3_000);
      for (let at = 0; at < 10; at++) {
        const ms = await msOf(cluster, () => cluster.put('us-1', 'key', 'value', STRONG));
        ok(ms < 300, `a write takes ${ms} ms`);
        await cluster.time.sleep(400);
      }
      await polling;
    }
  });
}

/** Six waiters give up without a word, just before the lock is released. */
export function vanishedWaitersHoldUpTheNextOnce(): Promise<void> {
  return inDemo(async (cluster) => {
    await lock(cluster, 'us-1', 'first');
    const vanishing = Promise.all([1, 2, 3, 4, 5, 6].map((at) => lock(cluster, 'eu-1', `gone-${at}`, () => false)));
    await cluster.time.sleep(1_000);
    const next = lock(cluster, 'us-1', 'next');
    await vanishing;
    const ms = await msOf(cluster, () => unlock(cluster, 'us-1').then(() => next));
    ok(ms < 1_200, `the lock is handed over after ${ms} ms`);
  });
}

/** Proposers often find a value chosen that their own store lacks, or is no replica for. That must not hold back others' watchers. */
export function watcherMovesBesideBusyKeys(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await createLocks(cluster);
    const watcher = new Watcher(cluster, LOCKS.in);
    await cluster.time.sleep(20_000);
    await watcher.connect('us-1');
    const busy = ratesOf(cluster, 3, 45, (node, name, client) =>
      transaction(cluster, node, name, [['a', `cart-${client}`]], ['a', `cart-${client}`], 500),
    );
    await cluster.put('us-1', 'lock', 'holder', LOCKS);
    await deleteKey(cluster, 'us-1', 'lock', LOCKS.in);
    await cluster.time.sleep(40_000);
    const { stalenessMs } = watcher;
    ok(stalenessMs !== null && stalenessMs < 12_000, `a watcher may be ${stalenessMs} ms behind`);
    await watcher.connect('eu-1');
    deepStrictEqual(watcher.resets, ['start'], 'a watcher that has kept up is reset');
    await busy;
  };
  const prepare = (cluster: TestCluster): void => {
    withDemoDelays(cluster);
    removeSoon(cluster);
    cluster.simulated.keepDeletedMs = 30_000;
  };
  return inBank(play, {}, prepare, { us: 2, eu: 1, ap: 1 });
}

export function waitersMoveOnWhenTheirNodeStops(): Promise<void> {
  return inDemo(async (cluster) => {
    await lock(cluster, 'eu-1', 'first');
    const next = lock(cluster, 'ap-1', 'next');
    await cluster.time.sleep(1_000);
    const ms = await msOf(cluster, () => cluster.node('us-1').stop());
    ok(ms < 500, `the meeting node takes ${ms} ms to stop`);
    await unlock(cluster, 'eu-1');
    await next;
  });
}

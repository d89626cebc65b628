// Where a hot key is decided: in the one region that uses it, or in Washington, which is nearest to all. The delays are the demo's.

import { deepStrictEqual, ok } from 'node:assert';
import { decodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import {
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  inBank,
  msOf,
  numbersIn,
  rttMs,
  transact,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { ABSENT, isApplied, lock, STRONG, transaction, unlock, update } from './busy-clients.testing.ts';

const LONG_TIMEOUT = { ...STRONG, timeoutMs: 30_000 };

type Work = (cluster: TestCluster, node: string, name: string) => Promise<unknown>;

const inDemo = (play: (cluster: TestCluster) => Promise<void>, regions?: Regions) =>
  inBank(play, {}, withDemoDelays, regions);

function addingTo(...keys: readonly string[]): Work {
  return (cluster, node, name) => transaction(cluster, node, name, [keys], keys);
}

/** Clients of one node that repeat their work until they are stopped. */
class Clients {
  readonly tookMs: number[] = [];
  readonly #ended: Promise<unknown>;
  #isStopped = false;

  constructor(cluster: TestCluster, node: string, count: number, work: Work = update) {
    const repeat = async (_none: unknown, client: number): Promise<void> => {
      while (!this.#isStopped)
        this.tookMs.push(await msOf(cluster, () => work(cluster, node, `${node} ${client} ${cluster.time.nowMs}`)));
    };
    this.#ended = Promise.all(Array.from({ length: count }, repeat));
    // `stop` reports a failure.
    this.#ended.catch(() => undefined);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }
}

/** A read that finishes another node's proposal sends accepts too, but asks for no next ballot. */
function isProposal(message: Message): boolean {
  if (!carries(message, 'register')) return false;
  return decodeQuestions(message.call.questions, message.call.keys.length).some(
    (one) => one.kind === 'accept' && one.next,
  );
}

/** Waits for `afterMs`, and expects that only `node` proposes values during the next two seconds. */
async function expectDecidedAt({ simulated, time }: TestCluster, node: string, afterMs: number): Promise<void> {
  await time.sleep(afterMs);
  const proposers = new Set<string>();
  simulated.network.inspect = (from, _to, message) => {
    if (isProposal(message)) proposers.add(from);
  };
  await time.sleep(2_000);
  deepStrictEqual([...proposers], [node]);
}

async function expectAllCounted(cluster: TestCluster, ...all: readonly Clients[]): Promise<void> {
  await Promise.all(all.map((clients) => clients.stop()));
  const count = all.flatMap(({ tookMs }) => tookMs).length;
  deepStrictEqual(await numbersIn(cluster, 'us-1', ['count']), [count], 'an update is lost');
}

export function writeAfterARaceTakesOneTrip(): Promise<void> {
  return inDemo(async (cluster) => {
    for (const work of [update, addingTo('count')]) {
      await Promise.all(['one', 'other'].map((name) => work(cluster, 'ap-1', `${name} ${cluster.time.nowMs}`)));
      const ms = await msOf(cluster, () => cluster.put('ap-1', 'count', '0', STRONG));
      ok(ms < 1.2 * rttMs('ap-1', 'us-1'), `the next write takes ${ms} ms`);
      await cluster.settle();
    }
  });
}

export function nodesOfOneRegionMeetAtOneOfThem(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    // ap-1 is a little farther from the other regions than its neighbour, as jitter can make it.
    const isLonger = (...ends: string[]) => ends.includes('ap-1') && !ends.includes('ap-2');
    cluster.simulated.network.delayMs = (from, to) => rttMs(from, to) / 2 + (isLonger(from, to) ? 15 : 0);
    await cluster.settle();
    const all = ['ap-1', 'ap-2'].map((node) => new Clients(cluster, node, 2));
    await expectDecidedAt(cluster, 'ap-1', 3_000);
    await expectAllCounted(cluster, ...all);
  };
  return inDemo(play, { us: 1, eu: 1, ap: { sharing: 2 } });
}

/** Two requests for one key reach different nodes in Tokyo, at many distances in time, and a third follows. No other region uses the key. */
function overlapInTokyo(ap: Regions[string], replicas: number, write: Work): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { simulated, time } = cluster;
    const [keys, proposers] = [Array.from({ length: 12 }, (_none, at) => `session-${at}`), new Set<string>()];
    await Promise.all(keys.map((key, at) => write(cluster, `ap-${1 + (at % 2)}`, key)));
    await cluster.settle();
    simulated.network.inspect = (from, _to, message) => {
      // Any replica may resolve leftover markers, which moves no home.
      const isResolving = carries(message, 'register') && message.requestId === 'resolve';
      if (isProposal(message) && !isResolving) proposers.add(from.slice(0, 2));
    };
    for (const [at, key] of keys.entries()) {
      await Promise.all([write(cluster, 'ap-1', key), time.sleep(15 * at).then(() => write(cluster, 'ap-2', key))]);
      await write(cluster, 'ap-1', key);
    }
    await cluster.settle();
    deepStrictEqual([...proposers], ['ap']);
    for (const key of keys) {
      const read = () => cluster.get('ap-1', key, STRONG);
      deepStrictEqual(await read(), ['4']);
      await time.sleep(500);
      ok((await msOf(cluster, read)) < 50, `${key} is no longer read at home`);
    }
  };
  const settings = { localReads: 'home', placement: { us: 1, eu: 1, ap: replicas } } as const;
  return inBank(play, settings, withDemoDelays, { us: 1, eu: 1, ap });
}

const increment: Work = (cluster, node, key) =>
  cluster.node(node).service.keyValues.edit('bank', key, { kind: 'increment', by: 1 }, optionsOf(LONG_TIMEOUT));
const incrementTwo: Work = (cluster, node, key) => transact(cluster, node, [add(key, 1), add(`${key}-other`, 1)]);

export const writesAtOneDatabaseKeepTheHome = () => overlapInTokyo({ sharing: 2 }, 1, increment);
export const writesAtTwoReplicasKeepTheHome = () => overlapInTokyo(2, 2, increment);
export const transactionsAtOneDatabaseKeepTheHome = () => overlapInTokyo({ sharing: 2 }, 1, incrementTwo);
export const transactionsAtTwoStoresKeepTheHome = () => overlapInTokyo(2, 1, incrementTwo);

function joinAndLeave(work: Work): Promise<void> {
  return inDemo(async (cluster) => {
    const tokyo = new Clients(cluster, 'ap-1', 6, work);
    await expectDecidedAt(cluster, 'ap-1', 2_000);
    const frankfurt = new Clients(cluster, 'eu-1', 1, work);
    await expectDecidedAt(cluster, 'us-1', 7_000);
    await frankfurt.stop();
    await expectDecidedAt(cluster, 'ap-1', 11_000);
    await expectAllCounted(cluster, tokyo, frankfurt);
    const slowestMs = Math.max(...tokyo.tookMs, ...frankfurt.tookMs);
    ok(slowestMs < 3_800, `one has taken ${slowestMs} ms`);
  });
}

export const regionJoinsAndLeavesUpdates = () => joinAndLeave(update);
export const regionJoinsAndLeavesTransactions = () => joinAndLeave(addingTo('count'));

/** Washington's last request is later than the last that it has told of. It must not keep Tokyo's callers in its line meanwhile. */
export function washingtonLeavesTheKeyToTokyo(): Promise<void> {
  return inDemo(async (cluster) => {
    const poll: Work = (_cluster, node) =>
      cluster.get(node, 'count', { ...STRONG, reservationName: 'poller' }).then(() => cluster.time.sleep(100));
    const [tokyo, washington] = [new Clients(cluster, 'ap-1', 8), new Clients(cluster, 'us-1', 1, poll)];
    await cluster.time.sleep(6_000);
    await washington.stop();
    tokyo.tookMs.length = 0;
    await expectDecidedAt(cluster, 'ap-1', 7_000);
    await tokyo.stop();
    ok(Math.max(...tokyo.tookMs) < 3_000, `an update has taken ${Math.max(...tokyo.tookMs)} ms`);
  });
}

export function keyStaysUsableWhenItsRegionDies(): Promise<void> {
  return inDemo(async (cluster) => {
    const tokyo = new Clients(cluster, 'ap-1', 3);
    await expectDecidedAt(cluster, 'ap-1', 1_000);
    await tokyo.stop();
    cluster.crash('ap-1');
    const frankfurt = new Clients(cluster, 'eu-1', 3);
    await expectDecidedAt(cluster, 'eu-1', 6_000);
    await expectAllCounted(cluster, tokyo, frankfurt);
    ok(Math.max(...frankfurt.tookMs) < 2_000, `an update has taken ${Math.max(...frankfurt.tookMs)} ms`);
  });
}

/** Only Tokyo uses `own`, but some of its transactions also change a key that Frankfurt uses. */
export function transactionTakesItsOtherKeysAlong(): Promise<void> {
  return inDemo(async (cluster) => {
    const all = [
      new Clients(cluster, 'eu-1', 1, addingTo('count')),
      new Clients(cluster, 'ap-1', 1, addingTo('count', 'own')),
      new Clients(cluster, 'ap-1', 2, (_cluster, node, name) => addingTo('own')(cluster, node, `own ${name}`)),
    ];
    await expectDecidedAt(cluster, 'us-1', 10_000);
    for (const clients of all) await clients.stop();
  });
}

export function regionsThatMissEachOthersNoticesMeet(): Promise<void> {
  return inDemo(async (cluster) => {
    cluster.passes = (from, to, { kind }) => kind !== 'decided' || from === 'us-1' || to === 'us-1';
    const all = ['eu-1', 'ap-1'].map((node) => new Clients(cluster, node, 2));
    await expectDecidedAt(cluster, 'us-1', 6_000);
    await expectAllCounted(cluster, ...all);
  });
}

/** Tokyo's only read waits for longer than a use counts, behind the slow functions of Frankfurt. It must keep its place. */
export function regionThatWaitsCountsAsAUser(): Promise<void> {
  return inDemo(async (cluster) => {
    const readAndWrite = async (_cluster: TestCluster, node: string, reservationName: string): Promise<boolean> => {
      const { head } = await cluster
        .node(node)
        .service.keyValues.get('bank', 'key', optionsOf({ ...LONG_TIMEOUT, reservationName }));
      await cluster.time.sleep(600);
      return isApplied(
        cluster.put(node, 'key', reservationName, { ...LONG_TIMEOUT, reservationName, context: head.context }),
      );
    };
    await readAndWrite(cluster, 'ap-1', 'first');
    const frankfurt = new Clients(cluster, 'eu-1', 12, readAndWrite);
    await cluster.time.sleep(1_000);
    ok(await readAndWrite(cluster, 'ap-1', 'tokyo'), 'Tokyo has waited for a turn, and is overtaken');
    await frankfurt.stop();
  });
}

/** A function has earned a long reservation by being slow, and its key cools down meanwhile. */
export function writeAfterALongTurnEndsIt(): Promise<void> {
  return inDemo(async (cluster) => {
    const inTurn = { ...STRONG, reservationName: 'slow' };
    await cluster.put('ap-1', 'key', 'first', STRONG);
    for (const [thinkMs, conditions] of [
      [4_000, ABSENT],
      [5_500, {}],
    ] as const) {
      await cluster.get('ap-1', 'key', inTurn);
      await cluster.time.sleep(thinkMs);
      await isApplied(cluster.put('ap-1', 'key', 'slow', { ...inTurn, conditions }));
    }
    const ms = await msOf(cluster, () => cluster.put('ap-1', 'key', 'next', STRONG));
    ok(ms < 2.2 * rttMs('ap-1', 'us-1'), `the next write takes ${ms} ms`);
  });
}

/** São Paulo has no replica, so it hears of no users. */
export function regionWithoutAReplicaCountsAsAUser(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const tokyo = new Clients(cluster, 'ap-1', 3, addingTo('count'));
    await expectDecidedAt(cluster, 'ap-1', 2_000);
    const saoPaulo = new Clients(cluster, 'sa-1', 1, (_cluster, node) => transact(cluster, node, [add('count', 1)]));
    await expectDecidedAt(cluster, 'us-1', 8_000);
    await expectAllCounted(cluster, tokyo, saoPaulo);
  };
  return inBank(play, { placement: { us: 1, eu: 1, ap: 1 } }, withDemoDelays, { ...THREE_REGIONS, sa: 1 });
}

/** The first waiters are all in Tokyo. */
export function lineOfALockKeepsItsOrderWhenRegionsJoin(): Promise<void> {
  return inDemo(async (cluster) => {
    const nodes = ['ap-1', 'ap-1', 'ap-1', 'ap-1', 'eu-1', 'us-1', 'ap-1'];
    const holders: number[] = [];
    const work = async (node: string, place: number): Promise<void> => {
      await cluster.time.sleep(800 * place);
      await lock(cluster, node, `${place}`);
      holders.push(place);
      await cluster.time.sleep(place === 0 ? 6_000 : 100);
      await unlock(cluster, node);
    };
    await Promise.all(nodes.map(work));
    deepStrictEqual(holders, [...nodes.keys()]);
  });
}

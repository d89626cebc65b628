// The outcome of a transaction goes only to the stores of its keys. That must cost no other node a round trip.

import { deepStrictEqual, ok } from 'node:assert';
import type { NodeName } from '@meridian/core/base/ids';
import { encodeMessage } from '@meridian/core/protocol/wire';
import type { KeyOperation } from '@meridian/server/node/service/key-values';
import { optionsOf, type Regions, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  inBank,
  msOf,
  numbersIn,
  transact,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';

type Call = (cluster: TestCluster, node: string, keys: readonly string[]) => Promise<unknown>;

const TWO_EACH = { us: 2, eu: 2, ap: 2 };
/** Hops within a region and syncs take less than this, and each round trip between regions takes more. */
const LOCAL_MS = 30;

const adding = (keys: readonly string[]): KeyOperation[] => keys.map((key) => add(key, 1));

const CALLS: Readonly<Record<string, Call>> = {
  'a read': (cluster, node, [key = '']) => cluster.get(node, key, { in: 'bank', level: 'strong' }),
  'a snapshot': numbersIn,
  'a commit': (cluster, node, keys) => transact(cluster, node, adding(keys)),
  'a read for update': (cluster, node, keys) => {
    const operations = keys.map((key) => ({ key, action: 'get' as const }));
    return cluster.node(node).service.transactions.run('bank', { operations, forUpdate: true }, optionsOf());
  },
};

/** Yields new keys that `first` holds in its region, and `second` in its own. */
async function* keysAt(cluster: TestCluster, first: string, second: string): AsyncGenerator<string, never> {
  const holderFor = async (node: string, key: string) =>
    (await cluster.node(node).service.keyValues.get('bank', key, optionsOf())).head.receipt.node;
  for (let at = 0; ; at++) {
    const key = `${first} ${second} ${at}`;
    if ((await holderFor(first, key)) === first && (await holderFor(second, key)) === second) yield key;
  }
}

type Prepare = (cluster: TestCluster) => void;

/** The network copies each outcome to the other nodes of the receiver's region, so that all nodes get all outcomes. */
function withBroadcast(cluster: TestCluster): void {
  withDemoDelays(cluster);
  const { members, network } = cluster.simulated;
  let isCopying = false;
  cluster.passes = (from, to, message) => {
    if (message.kind !== 'decided' || isCopying) return true;
    isCopying = true;
    for (const { name, region } of members)
      if (name !== from && name !== to && region === cluster.member(to).region)
        network.send(from as NodeName, name, encodeMessage(message));
    isCopying = false;
    return true;
  };
}

/** us-1 commits on two keys. ap-2, which holds neither, then uses one of them together with a key of its own. */
async function timesOf(regions: Regions, delaysMs: readonly number[], prepare: Prepare) {
  const times = new Map<string, number>();
  const play = async (cluster: TestCluster): Promise<void> => {
    const [theirs, own] = [keysAt(cluster, 'us-1', 'ap-1'), keysAt(cluster, 'us-2', 'ap-2')];
    const next = async (keys: typeof own) => (await keys.next()).value;
    for (const [name, call] of Object.entries(CALLS))
      for (const delayMs of delaysMs) {
        const [a, b, c] = [await next(theirs), await next(theirs), await next(own)];
        await transact(cluster, 'us-1', adding([a, b]));
        await cluster.time.sleep(delayMs);
        times.set(`${name} after ${delayMs} ms`, await msOf(cluster, () => call(cluster, 'ap-2', [a, c])));
      }
  };
  await inBank(play, {}, prepare, regions);
  return times;
}

async function compareWithBroadcast(regions: Regions, delaysMs: readonly number[]): Promise<void> {
  const broadcast = await timesOf(regions, delaysMs, withBroadcast);
  const times = await timesOf(regions, delaysMs, withDemoDelays);
  const slower = [...times].filter(([name, ms]) => ms > (broadcast.get(name) as number) + LOCAL_MS);
  deepStrictEqual(slower, []);
}

/** The outcome reaches Tokyo during the call, or before it. */
export function aNodeWithoutTheKeysIsNoSlower(): Promise<void> {
  return compareWithBroadcast(TWO_EACH, [0, 100]);
}

/** With five regions nothing is offered, so commits and reads for update find the intent in their promises. */
export function promisesShowTheIntent(): Promise<void> {
  return compareWithBroadcast({ ...TWO_EACH, sa: 1, au: 1 }, [0]);
}

async function toldOfCommit(isHot: boolean): Promise<ReadonlySet<string>> {
  const told = new Set<string>();
  const play = async (cluster: TestCluster): Promise<void> => {
    const keys = keysAt(cluster, 'us-1', 'ap-1');
    const operations = adding([(await keys.next()).value, (await keys.next()).value]);
    if (isHot) await Promise.all(['us-1', 'ap-1'].map((node) => transact(cluster, node, operations)));
    await cluster.time.sleep(1_000);
    cluster.passes = (from, to, message) => {
      if (message.kind === 'decided' && message.committed.length > 0) told.add(from).add(to);
      return true;
    };
    await transact(cluster, 'us-1', operations);
    await cluster.time.sleep(100);
  };
  await inBank(play, {}, withDemoDelays, TWO_EACH);
  return told;
}

export async function whoGetsAnOutcome(): Promise<void> {
  const told = await toldOfCommit(false);
  ok(told.has('ap-1') && !told.has('ap-2') && !told.has('us-2'), `the outcome went to ${[...told].join(', ')}`);
  deepStrictEqual((await toldOfCommit(true)).size, 6, 'on hot keys');
}

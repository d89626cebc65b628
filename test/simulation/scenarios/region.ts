import { deepStrictEqual, ok } from 'node:assert';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import {
  codeOf,
  layoutOf,
  onCluster,
  optionsOf,
  type TestCluster,
  valuesOf,
} from '../../../packages/server/src/node/cluster.testing.ts';
import {
  beginChange,
  untilStable,
} from '../../../packages/server/src/node/layout/rebalance/changing-cluster.testing.ts';
import { withZones } from '../cluster/layouts.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { isFailure, type Reply } from '../workloads/mixed/operation.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';

const US = ['us-1', 'us-2', 'us-3', 'us-4', 'us-5', 'us-6'];
const ZONES = ['a', 'a', 'b', 'b', 'c', 'c'];
const COUNT = "return redis.call('SET', KEYS[1], (redis.call('GET', KEYS[1]) or 0) + 1)";
const RACED = ['i', 'j', 'k', 'l'];
const RACE_EVERY_MS = 20;

/** A region of six stores in three zones, and a distant one. The namespaces are named after their replicas in the large region. */
function onRegion(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster(
    { us: US.length, eu: 1 },
    async (cluster) => {
      const { namespaces } = cluster.node('us-1').service;
      await namespaces.put('two', { placement: { us: 2, eu: 1 } }, optionsOf());
      await namespaces.put('three', { placement: { us: 3 } }, optionsOf());
      await namespaces.put('exact', { placement: { us: 3 }, mode: 'strong' }, optionsOf());
      await cluster.settle();
      await play(cluster);
    },
    ({ simulated }) => {
      simulated.layout = withZones(simulated.layout, 'us', ZONES);
    },
  );
}

function redis(
  cluster: TestCluster,
  node: string,
  namespace: string,
  ...commands: readonly string[][]
): Promise<Reply> {
  return connectToRedis(cluster.node(node), new SeededRandom(1), namespace, optionsOf())(...commands);
}

/** Sends each kind of request for a new key, and returns the failures. */
async function failuresAt(cluster: TestCluster, node: string, key: string): Promise<readonly string[]> {
  const failures = ['two', 'three', 'exact'].map(async (namespace) => {
    const level = namespace === 'exact' ? 'strong' : 'eventual';
    const outcomes = [
      await codeOf(cluster.put(node, key, 'x', { in: namespace, level })),
      await codeOf(cluster.get(node, key, { in: namespace, level })),
    ].filter((code) => code !== 'no error');
    const [one, other] = [`{${key}}1`, `{${key}}2`];
    const replies = [
      await redis(cluster, node, namespace, ['MULTI'], ['INCR', one], ['INCR', other], ['EXEC']),
      await redis(cluster, node, namespace, ['SET', one, 'again', 'NX']),
      await redis(cluster, node, namespace, ['MGET', one, other]),
    ];
    if (JSON.stringify(replies) !== '[[1,1],null,["1","1"]]') outcomes.push(JSON.stringify(replies));
    return outcomes.map((outcome) => `${node} ${namespace}: ${outcome}`);
  });
  return (await Promise.all(failures)).flat();
}

/** Keeps clients busy at some nodes while `during` runs. */
async function withoutFailure(
  cluster: TestCluster,
  nodes: readonly string[],
  during: () => Promise<void>,
): Promise<void> {
  let isOver = false;
  const failures: string[] = [];
  const clients = nodes.map(async (node) => {
    while (!isOver) {
      failures.push(...(await failuresAt(cluster, node, `${node}-${cluster.time.nowMs}`)));
      await cluster.time.sleep(40);
    }
  });
  await during();
  isOver = true;
  await Promise.all(clients);
  deepStrictEqual(failures, []);
}

/** The clients begin when the zone is lost, because the outcome of a write that a node takes with it cannot be known. */
export function aZoneIsLost(): Promise<void> {
  return onRegion(async (cluster) => {
    const keys = Array.from({ length: 30 }, (_none, at) => `before-${at}`);
    for (const key of keys) await redis(cluster, 'us-3', 'three', ['SET', key, 'kept']);
    for (const node of ['us-1', 'us-2']) cluster.crash(node);
    await cluster.time.sleep(5);
    await withoutFailure(cluster, ['us-3', 'us-6'], async () => {
      for (const key of keys) deepStrictEqual(await redis(cluster, 'us-5', 'three', ['GET', key]), 'kept');
      await cluster.time.sleep(3_000);
      for (const node of ['us-1', 'us-2']) await cluster.start(node);
      await cluster.time.sleep(2_000);
    });
  });
}

export function everyNodeRestartsInTurn(): Promise<void> {
  return onRegion(async (cluster) => {
    for (const [at, node] of US.entries())
      await withoutFailure(cluster, [US[(at + 2) % US.length] as string], async () => {
        await cluster.time.sleep(100);
        await cluster.node(node).stop();
        cluster.crash(node);
        await cluster.time.sleep(500);
        await cluster.start(node);
        await cluster.time.sleep(2_500);
      });
  });
}

/**
 * Clients at two nodes race for the same keys while `during` runs: with scripts, with `update` over HTTP, and for locks. Each update must
 * count, each lock must have one holder, and `INCR` must give no number twice.
 */
async function withoutLostUpdate(
  cluster: TestCluster,
  nodes: readonly string[],
  namespace: string,
  during: () => Promise<void>,
  raced = RACED,
): Promise<void> {
  const counts = new Map<string, number>();
  let isOver = false;
  const ask = async (node: string, ...command: string[]): Promise<Reply> => {
    const reply = await redis(cluster, node, namespace, command);
    ok(!isFailure(reply), `${node} answers ${JSON.stringify(reply)}`);
    return reply;
  };
  const update = async (node: string, key: string): Promise<boolean> => {
    const read = await cluster.node(node).service.keyValues.get(namespace, key, optionsOf());
    const next = String(Number(valuesOf(read)[0]) + 1);
    const code = await codeOf(
      cluster.put(node, key, next, { in: namespace, context: read.head.context, rejectsOverlap: 'region' }),
    );
    ok(code === 'no error' || code === 'CONDITION_FAILED', `${node} answers ${code}`);
    return code === 'no error';
  };
  const drawn = new Set<string>();
  const draw = async (node: string, key: string): Promise<boolean> => {
    const number = `${Number(await ask(node, 'INCR', key))} of ${key}`;
    ok(!drawn.has(number), `${number} was drawn twice`);
    drawn.add(number);
    return true;
  };
  const repeat = async (nameOf: () => string, succeeds: (key: string) => Promise<unknown>): Promise<void> => {
    while (!isOver) {
      const key = nameOf();
      if (await succeeds(key)) counts.set(key, (counts.get(key) ?? 0) + 1);
      await cluster.time.sleep(RACE_EVERY_MS - (cluster.time.nowMs % RACE_EVERY_MS));
    }
  };
  for (const name of raced) await cluster.put(nodes[0] as string, `update-${name}`, '0', { in: namespace });
  await cluster.time.sleep(300);
  const clients = nodes.flatMap((node) =>
    raced.flatMap((name) => [
      repeat(
        () => `script-${name}`,
        (key) => ask(node, 'EVAL', COUNT, '1', key),
      ),
      repeat(
        () => `number-${name}`,
        (key) => draw(node, key),
      ),
      repeat(
        () => `update-${name}`,
        (key) => update(node, key),
      ),
      repeat(
        () => `lock-${name}-${Math.round(cluster.time.nowMs / RACE_EVERY_MS)}`,
        (key) => ask(node, 'SET', key, '1', 'NX'),
      ),
    ]),
  );
  await Promise.all([
    ...clients,
    during().then(() => {
      isOver = true;
    }),
  ]);
  await cluster.settle();
  const wrong = await Promise.all(
    [...counts].map(async ([key, count]) => {
      const found = await cluster.get(nodes[0] as string, key, { in: namespace });
      return found.join() === String(count) ? [] : `${key} is ${found.join(' and ')} after ${count} successes`;
    }),
  );
  deepStrictEqual(wrong.flat(), []);
}

/** While a node leaves and returns, the others learn of it at different moments, and so disagree about who decides. */
export function aRestartLosesNoUpdate(): Promise<void> {
  return onRegion((cluster) =>
    withoutLostUpdate(cluster, ['us-3', 'us-5'], 'three', async () => {
      for (const node of ['us-1', 'us-2', 'us-4', 'us-6']) {
        await cluster.time.sleep(100);
        await cluster.node(node).stop();
        cluster.crash(node);
        cluster.passes = (from, to) => !(from === node && to === 'us-5');
        await cluster.start(node);
        await cluster.time.sleep(400);
        cluster.passes = () => true;
        await cluster.time.sleep(600);
      }
    }),
  );
}

/** The only replica of some keys moves to a new store. us-2 learns of each phase later than the others. */
export function aMoveLosesNoUpdate(): Promise<void> {
  return onCluster({ us: 2 }, async (cluster) => {
    const { network } = cluster.simulated;
    const { delayMs } = network;
    network.delayMs = (from, to) => delayMs(from, to) + (to === 'us-2' ? 25 : 5);
    await withoutLostUpdate(cluster, ['us-1', 'us-2'], 'default', async () => {
      await beginChange(cluster, layoutOf({ us: 5 }).regions);
      await untilStable(cluster);
    });
  });
}

/**
 * Three stores that hold everything have one decider for all keys, and four have one for each key. So deciders also change with the last
 * phase, when some nodes know of no change. us-2 learns of each phase later than the others.
 */
export function aNodeLeavesAndNoUpdateIsLost(): Promise<void> {
  return onCluster({ us: 4 }, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('three', { placement: { us: 3 } }, optionsOf());
    await cluster.settle();
    const { network } = cluster.simulated;
    const { delayMs } = network;
    network.delayMs = (from, to) => delayMs(from, to) + (to === 'us-2' ? 25 : 5);
    await withoutLostUpdate(
      cluster,
      ['us-1', 'us-2', 'us-3'],
      'three',
      async () => {
        await beginChange(cluster, layoutOf({ us: 3 }).regions);
        await untilStable(cluster);
      },
      ['l'],
    );
  });
}

/** Plays on three stores that hold everything, and names their decider first. The key `n` is 1. */
function onThree(play: (cluster: TestCluster, decider: string, others: string[]) => Promise<void>): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('three', { placement: { us: 3 } }, optionsOf());
    await cluster.settle();
    const { head } = await cluster.put('us-1', 'n', '1', { in: 'three', isOrderedWithUpdates: true });
    const { node } = head.receipt;
    await play(
      cluster,
      node,
      US.slice(0, 3).filter((other) => other !== node),
    );
  });
}

/** Writes of Redis clients of one region follow each other, and so leave no concurrent values. */
export function allNodesWriteAtOneDecider(): Promise<void> {
  return onThree(async (cluster, decider, others) => {
    await Promise.all([decider, ...others].map((node) => redis(cluster, node, 'three', ['SET', 'n', node])));
    await cluster.settle();
    deepStrictEqual((await cluster.get(decider, 'n', { in: 'three' })).length, 1);
  });
}

/** The decider stops while its last increment is on the way to its disk. The time of a commit is random, so several disks are tried. */
export async function aDeciderStopsDuringACommit(): Promise<void> {
  for (const slowness of [150, 300, 600]) await stopDuringACommit(slowness);
}

function stopDuringACommit(slowness: number): Promise<void> {
  return onThree(async (cluster, decider, [one = '', other = '']) => {
    cluster.disk(decider).slowness = slowness;
    const first = redis(cluster, one, 'three', ['INCR', 'n']);
    await cluster.time.sleep(10);
    const stopped = cluster.node(decider).stop();
    await cluster.time.sleep(10);
    deepStrictEqual(await Promise.all([first, redis(cluster, other, 'three', ['INCR', 'n'])]), [2, 3]);
    await stopped;
  });
}

/** The decider is in good health, but one write cannot be sent to it. It gets that write from nobody before the next one comes. */
export function aNeighbourDecidesOnce(): Promise<void> {
  return onThree(async (cluster, decider, [one = '']) => {
    const { network } = cluster.simulated;
    const send = network.send.bind(network);
    network.send = (from, to, message) =>
      !(to === decider && carries(decoded(message), 'write')) && send(from, to, message);
    cluster.passes = (_from, to, message) =>
      to !== decider || !(message.kind === 'replicationBatch' || carries(message, 'merge'));
    deepStrictEqual(await redis(cluster, one, 'three', ['INCR', 'n']), 2);
    deepStrictEqual(await redis(cluster, decider, 'three', ['INCR', 'n']), 3);
  });
}

/** A neighbour decides in place of a running decider, which does not hear what it announces. Another region would count from an older copy. */
export function aContendedIncrementStaysInItsRegion(): Promise<void> {
  return onCluster({ us: 2, eu: 1 }, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('two', { placement: { us: 2, eu: 1 } }, optionsOf());
    await cluster.settle();
    const { head } = await cluster.put('us-1', 'n', '1', { in: 'two', isOrderedWithUpdates: true });
    const [decider, neighbour] = head.receipt.node === 'us-1' ? ['us-1', 'us-2'] : ['us-2', 'us-1'];
    const { network } = cluster.simulated;
    const send = network.send.bind(network);
    network.send = (from, to, message) =>
      !(to === decider && carries(decoded(message), 'write')) && send(from, to, message);
    cluster.passes = (_from, _to, message) => !carries(message, 'fetch');
    deepStrictEqual(await redis(cluster, neighbour, 'two', ['INCR', 'n']), '-RATE_LIMITED');
    await cluster.settle();
    deepStrictEqual(await cluster.get('eu-1', 'n', { in: 'two' }), ['1']);
  });
}

/** The node that comes back is first on the ring for some of the locks, and has not heard of them. */
export function aDeciderThatComesBackKnowsTheLocks(): Promise<void> {
  return knowsTheLocks(
    (cluster) => cluster.crash('us-1'),
    (cluster) => cluster.start('us-1'),
  );
}

/** It has reached the other regions all the time, so it does not know that it was away. */
export function aDeciderThatLostItsNeighboursKnowsTheLocks(): Promise<void> {
  const leave = (cluster: TestCluster): void => {
    for (const node of US.slice(1)) cluster.split('us-1', node);
  };
  return knowsTheLocks(leave, async (cluster) => cluster.heal());
}

function knowsTheLocks(
  leave: (cluster: TestCluster) => void,
  comeBack: (cluster: TestCluster) => Promise<void>,
): Promise<void> {
  return onRegion(async (cluster) => {
    const locks = Array.from({ length: 40 }, (_none, at) => `lock-${at}`);
    const take = (node: string) =>
      Promise.all(
        locks.map((lock) =>
          redis(cluster, node, 'three', ['EVAL', "return redis.call('SETNX', KEYS[1], 1)", '1', lock]),
        ),
      );
    leave(cluster);
    await cluster.time.sleep(3_000);
    ok((await take('us-3')).every((reply) => reply === 1));
    cluster.passes = (_from, to, { kind }) => to !== 'us-1' || kind !== 'replicationBatch';
    await comeBack(cluster);
    await cluster.time.sleep(2_000);
    for (const node of ['us-4', 'us-1']) deepStrictEqual(new Set(await take(node)), new Set([0]));
  });
}

/** Scripts at all nodes race for one key, and so do plain increments, which never have to try again. */
export function everyNodeGetsItsTurn(): Promise<void> {
  return onRegion(async (cluster) => {
    const endMs = cluster.time.nowMs + 1_500;
    const repeat = async (node: string, command: string[]): Promise<number> => {
      let count = 0;
      for (; cluster.time.nowMs < endMs; count++) {
        const reply = await redis(cluster, node, 'three', command);
        ok(!isFailure(reply), `${node} answers ${JSON.stringify(reply)}`);
      }
      return count;
    };
    const counts = await Promise.all([
      ...US.map((node) => repeat(node, ['EVAL', COUNT, '1', 'n'])),
      ...US.map((node) => repeat(node, ['INCR', 'n'])),
    ]);
    ok(
      Math.min(...counts) >= Math.max(5, Math.max(...counts) / 2),
      `the clients got through ${counts.join(', ')} times`,
    );
    deepStrictEqual(
      await redis(cluster, 'us-1', 'three', ['GET', 'n']),
      String(counts.reduce((sum, count) => sum + count)),
    );
  });
}

/** us-1 and us-2 are in one zone, so they share no key. */
export function aNewDiskNeedsOnlyTheStoresWithItsKeys(): Promise<void> {
  return onRegion(async (cluster) => {
    for (let at = 0; at < 30; at++) await cluster.put('us-3', `key-${at}`, 'kept', { in: 'exact', level: 'strong' });
    cluster.crash('us-2');
    cluster.wipe('us-1');
    await cluster.start('us-1');
    await cluster.settle();
    ok(cluster.node('us-1').isBootstrapped, 'the new disk still waits');
    for (let at = 0; at < 30; at++)
      deepStrictEqual(await cluster.get('us-1', `key-${at}`, { in: 'exact', level: 'strong' }), ['kept']);
  });
}

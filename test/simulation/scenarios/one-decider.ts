// Every write of an eventual key goes to one replica of its region, also while links and nodes fail.

import { deepStrictEqual, equal, ok } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { codeOf, onCluster, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { msOf } from '@meridian/server/node/strong/transactions/transactions.testing';
import { SeededRandom } from '../ports/seeded-random.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';
import { createNamespace } from './staging.testing.ts';

const IN = { in: 'shop', timeoutMs: 5_000 };
const NO_ERROR = 'no error';

type Play = (cluster: TestCluster, decider: string, others: readonly string[]) => Promise<void>;

/** All stores of `us` hold every key. The key `k` is `first`. */
function onReplicas(count: number, play: Play, elsewhere: { readonly eu?: 1 } = {}): Promise<void> {
  return onCluster({ us: count, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, IN.in, { placement: { us: count, ...elsewhere } });
    await cluster.settle();
    const decider = (await cluster.put('us-1', 'k', 'first', IN)).head.receipt.node;
    const nodes = Array.from({ length: count }, (_none, at) => `us-${at + 1}`);
    await play(
      cluster,
      decider,
      nodes.filter((node) => node !== decider),
    );
  });
}

/** The connection stays open, so both ends notice only the silence. The third replica hears from both. */
export async function aSilentLinkGivesNoLockTwoHolders(): Promise<void> {
  for (const at of [0, 1])
    await onReplicas(3, async (cluster, decider, others) => {
      const ends = [decider, others[at] as string];
      cluster.passes = (from, to) => !(ends.includes(from) && ends.includes(to));
      const take = (node: string, lock: string) =>
        connectToRedis(cluster.node(node), new SeededRandom(1), IN.in, optionsOf(IN))(['SETNX', lock, node]);
      const locks: Promise<unknown[]>[] = [];
      for (; locks.length < 40; await cluster.time.sleep(100))
        locks.push(Promise.all(ends.map((node) => take(node, `lock-${locks.length}`))));
      const replies = await Promise.all(locks);
      deepStrictEqual(
        replies.filter((both) => both.every((reply) => reply === 1)),
        [],
      );
      for (const both of replies.slice(-25)) deepStrictEqual(new Set(both), new Set([0, 1]));
    });
}

export function aContextFromBeforeAStandInsPutIsRejected(): Promise<void> {
  return onReplicas(3, async (cluster, decider, [other = '']) => {
    const { context } = (await cluster.node(other).service.keyValues.get(IN.in, 'k', optionsOf())).head;
    cluster.crash(decider);
    await cluster.time.sleep(100);
    await cluster.put(other, 'k', 'second', IN);
    await cluster.start(decider);
    await cluster.settle();
    equal(
      await codeOf(cluster.put(other, 'k', 'third', { ...IN, context, rejectsOverlap: 'region' })),
      'CONDITION_FAILED',
    );
    deepStrictEqual(await cluster.get(decider, 'k', IN), ['second']);
  });
}

/** With two replicas, one in another region stands in for the frozen one. */
export async function aFrozenDeciderDelaysOnlyTheFirstWrites(): Promise<void> {
  const play: Play = async (cluster, decider, [other = '']) => {
    const { simulated, time } = cluster;
    const increment = async () => {
      const [beganAtMs, { keyValues }] = [time.nowMs, cluster.node(other).service];
      const code = await codeOf(keyValues.edit(IN.in, 'n', { kind: 'increment', by: 1 }, optionsOf(IN)));
      return { code, ms: time.nowMs - beganAtMs };
    };
    await time.sleep(100);
    simulated.pause(cluster.member(decider));
    const writes: ReturnType<typeof increment>[] = [];
    for (; writes.length < 30; await time.sleep(100)) {
      writes.push(increment());
      const readMs = await msOf(cluster, async () => deepStrictEqual(await cluster.get(other, 'k', IN), ['first']));
      ok(readMs < 40, `a read has taken ${readMs} ms`);
    }
    const ended = await Promise.all(writes);
    const doubts = ended.filter(({ code }) => code !== NO_ERROR);
    deepStrictEqual(new Set(doubts.map(({ code }) => code)), new Set(['OUTCOME_UNKNOWN']));
    deepStrictEqual(doubts, ended.slice(0, doubts.length));
    ok(doubts.length <= 10, `${doubts.length} writes have ended in doubt`);
    deepStrictEqual(
      ended.filter(({ ms }) => ms > 2_600),
      [],
    );
    simulated.resume(cluster.member(decider));
    await cluster.settle();
    deepStrictEqual(await cluster.get(decider, 'n', IN), [String(ended.length - doubts.length)]);
  };
  await onReplicas(3, play);
  await onReplicas(2, play, { eu: 1 });
}

/** The decider freezes while its disk syncs a lock, and wakes up after a neighbour has given the lock to another client. */
export function aThawedDeciderConfirmsNoSecondHolder(): Promise<void> {
  return onReplicas(3, async (cluster, decider, [other = '']) => {
    const { simulated, time } = cluster;
    const take = (node: string) =>
      connectToRedis(cluster.node(node), new SeededRandom(1), IN.in, optionsOf(IN))(['SET', 'lock', node, 'NX']);
    cluster.disk(decider).slowness = 20;
    const first = take(decider);
    await time.sleep(0.01);
    simulated.pause(cluster.member(decider));
    await time.sleep(3_000);
    equal(await take(other), '+OK');
    simulated.resume(cluster.member(decider));
    equal(await first, '-OUTCOME_UNKNOWN');
  });
}

/** Clients learn from `isForwarded` that they should ask for the partitions, and from those which node decides. */
export function onlyTheDeciderServesWithoutMessages(): Promise<void> {
  return onReplicas(3, async (cluster, decider, others) => {
    const askedFirst = new Map<string, string>();
    cluster.passes = (from, to, message) => {
      if (carries(message, 'fetch')) askedFirst.getOrInsert(from, to);
      return true;
    };
    const stateOf = async (node: string) => {
      const { keyValues, status } = cluster.node(node).service;
      const { head } = await keyValues.get(IN.in, 'k', optionsOf());
      return [head.isForwarded, new Set((await status.partitions(IN.in, optionsOf())).held), askedFirst.get(node)];
    };
    await cluster.put(decider, 'k', 'second', IN);
    deepStrictEqual(await stateOf(decider), [false, new Set([true]), undefined]);
    for (const node of others) deepStrictEqual(await stateOf(node), [true, new Set([false]), decider]);
    cluster.crash(decider);
    await cluster.time.sleep(3_000);
    deepStrictEqual(
      (await Promise.all(others.map(stateOf))).filter(([, held]) => (held as Set<boolean>).has(true)).length,
      1,
    );
  });
}

/** The decider alone confirms a write from another region, so that region must read there too. */
export function aRegionWithoutReplicasReadsItsWrites(): Promise<void> {
  return onCluster({ us: 3, eu: 1 }, async (cluster) => {
    for (const name of ['a', 'b', 'c', 'd']) await createNamespace(cluster, name, { placement: { us: 3 } });
    await cluster.settle();
    cluster.passes = (_from, _to, { kind }) => kind !== 'replicationBatch';
    for (const name of ['a', 'b', 'c', 'd']) {
      await cluster.put('eu-1', 'k', 'mine', { in: name });
      deepStrictEqual(await cluster.get('eu-1', 'k', { in: name }), ['mine']);
    }
  });
}

/** A replica in another region confirms the write, because it takes too long to reach the second one here. */
export function aBypassedReplicaReadsItsRegionsWrite(): Promise<void> {
  const play: Play = async (cluster, decider, [other = '']) => {
    cluster.passes = (_from, to, message) =>
      to !== other || !(message.kind === 'replicationBatch' || carries(message, 'merge'));
    await cluster.put(decider, 'k', 'second', IN);
    deepStrictEqual(await cluster.get(other, 'k', IN), ['second']);
  };
  return onReplicas(2, play, { eu: 1 });
}

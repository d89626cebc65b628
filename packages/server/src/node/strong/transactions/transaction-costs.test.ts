// @module-tag ci

import { decodeQuestions, encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import type { Question } from '@meridian/core/consensus/paxos/messages';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import { optionsOf, type Regions, type TestCluster, THREE_REGIONS, valuesOf } from '../../cluster.testing.ts';
import { isAccept } from '../registers/register-messages.testing.ts';
import { add, inBank, msOf, numbersIn, put, rttMs, transact, withDemoDelays } from './transactions.testing.ts';

const TRANSFER = [add('a', -1), add('b', 1)];

/** Plays with the demo's delays, on the accounts `a` and `b`, which `writer` has written last. */
function withAccounts(writer: string, play: (cluster: TestCluster) => Promise<void>, regions?: Regions): Promise<void> {
  return inBank(
    async (cluster) => {
      await transact(cluster, writer, [put('a', 10), put('b', 10)]);
      await cluster.settle();
      await play(cluster);
    },
    {},
    withDemoDelays,
    regions,
  );
}

/** Collects the kinds of the questions that `node` sends to eu-1 from now on, in one list for each message. */
function questionsFrom({ simulated }: TestCluster, node: string): readonly (readonly Question['kind'][])[] {
  const sent: Question['kind'][][] = [];
  simulated.network.inspect = (from, to, message) => {
    if (from !== node || to !== 'eu-1' || !carries(message, 'register')) return;
    sent.push(decodeQuestions(message.call.questions, message.call.keys.length).map(({ kind }) => kind));
  };
  return sent;
}

async function readForUpdate(cluster: TestCluster, node: string, timeoutMs = 5_000): Promise<readonly string[]> {
  const operations = ['a', 'b'].map((key) => ({ key, action: 'get' as const }));
  const { transactions } = cluster.node(node).service;
  const { results } = await transactions.run('bank', { operations, forUpdate: true }, optionsOf({ timeoutMs }));
  return results.flatMap(valuesOf);
}

describe('a read for update', () => {
  it.each([
    ['a query if its commit can be offered', 'query', THREE_REGIONS],
    ['its promises otherwise', 'prepare', { ...THREE_REGIONS, sa: 1, af: 1 }],
  ] as const)('is served by %s, and its commit takes one more round', (_by, kind, regions) =>
    withAccounts(
      'eu-1',
      async (cluster) => {
        const sent = questionsFrom(cluster, 'us-1');
        expect(await readForUpdate(cluster, 'us-1')).toEqual(['10', '10']);
        await transact(cluster, 'us-1', TRANSFER);
        expect(sent).toEqual([
          [kind, kind],
          ['accept', 'accept'],
        ]);
      },
      regions,
    ),
  );

  it('does not trust the values that come with cached ballots', () =>
    withAccounts('us-1', async (cluster) => {
      cluster.passes = (_from, to, { kind }) => to !== 'us-1' || kind === 'ping' || kind === 'pong';
      await transact(cluster, 'eu-1', TRANSFER);
      await cluster.time.sleep(100);
      cluster.passes = () => true;
      expect(await readForUpdate(cluster, 'us-1')).toEqual(['9', '11']);
    }));

  it('returns a result if there is time for only one round', () =>
    withAccounts('eu-1', async (cluster) => {
      expect(await readForUpdate(cluster, 'us-1', 1.5 * rttMs('us-1', 'eu-1'))).toEqual(['10', '10']);
    }));
});

describe('tidying', () => {
  it('takes no round for the commit markers', () =>
    withAccounts('us-1', async (cluster) => {
      const sent = questionsFrom(cluster, 'us-1');
      await transact(cluster, 'us-1', TRANSFER);
      await cluster.time.sleep(3_000);
      await transact(cluster, 'us-1', TRANSFER);
      await cluster.time.sleep(20_000);
      // Each commit and its resolution.
      expect(sent).toEqual(Array(4).fill(['accept', 'accept']));
      expect(cluster.node('eu-1').metrics().rowsWithMarkers).toBe(0);
    }));

  it('takes attempts together that end at about the same time', () =>
    withAccounts('us-1', async (cluster) => {
      await transact(cluster, 'us-1', [put('c', 1), put('d', 1)]);
      await cluster.settle();
      const sent = questionsFrom(cluster, 'us-1');
      const later = cluster.time.sleep(20).then(() => transact(cluster, 'us-1', [add('c', -1), add('d', 1)]));
      await Promise.all([transact(cluster, 'us-1', TRANSFER), later]);
      await cluster.settle();
      expect(sent.map(({ length }) => length)).toEqual([2, 2, 4]);
    }));

  it('resolves an idempotency record in one round, after the other keys', () =>
    withAccounts('us-1', async (cluster) => {
      const sent = questionsFrom(cluster, 'us-1');
      const transfer = (node: string) => transact(cluster, node, TRANSFER, { conditions: { idempotencyKey: 'once' } });
      await transfer('us-1');
      await cluster.time.sleep(20_000);
      // The intents of the accounts and of the record, and their resolutions.
      expect(sent.map(({ length }) => length)).toEqual([2, 1, 2, 1]);
      expect(cluster.node('eu-1').metrics().rowsWithMarkers).toBe(0);
      await transfer('ap-1');
      expect(await numbersIn(cluster, 'eu-1', ['a', 'b'])).toEqual([9, 11]);
    }));

  it('does not delay one commit after another with idempotency keys', () =>
    withAccounts('ap-1', async (cluster) => {
      const times: number[] = [];
      for (const idempotencyKey of 'stuvwxyz')
        times.push(await msOf(cluster, () => transact(cluster, 'ap-1', TRANSFER, { conditions: { idempotencyKey } })));
      expect(Math.max(...times)).toBeLessThan(2.2 * rttMs('ap-1', 'us-1'));
    }));
});

/** The node begins a transfer, and dies when only the intents of its first `count` keys have left. */
async function dieInTransfer(cluster: TestCluster, node: string, count: number): Promise<void> {
  const { network } = cluster.simulated;
  const send = network.send.bind(network);
  network.send = (from, to, wire) => {
    if (from !== node) return send(from, to, wire);
    const message = decoded(wire);
    if (!carries(message, 'register') || !isAccept(message)) return true;
    const { keys, questions: bytes } = message.call;
    const questions = encodeQuestions(decodeQuestions(bytes, keys.length).slice(0, count));
    return send(
      from,
      to,
      encodeMessage({ ...message, call: { kind: 'register', keys: keys.slice(0, count), questions } }),
    );
  };
  transact(cluster, node, TRANSFER).catch(() => undefined);
  await cluster.time.sleep(200);
  cluster.crash(node);
  expect(cluster.node('us-1').metrics().rowsWithMarkers).toBe(count);
}

describe.each([
  { sent: 'all its intents', count: 2, moved: 1, readTrips: 2, commitTrips: 3 },
  { sent: 'one of its intents', count: 1, moved: 0, readTrips: 3, commitTrips: 5 },
])('after a coordinator has sent $sent and died', ({ count, moved, readTrips, commitTrips }) => {
  // Without eu-1, each round needs ap-1.
  const tripMs = rttMs('us-1', 'ap-1');

  it(`a read takes ${readTrips} round trips`, () =>
    withAccounts('eu-1', async (cluster) => {
      await dieInTransfer(cluster, 'eu-1', count);
      const read = async () =>
        expect(await cluster.get('us-1', 'a', { in: 'bank', level: 'strong' })).toEqual([`${10 - moved}`]);
      expect((await msOf(cluster, read)) / tripMs).toBeCloseTo(readTrips, 0);
    }));

  it(`a commit takes ${commitTrips} round trips`, () =>
    withAccounts('eu-1', async (cluster) => {
      await dieInTransfer(cluster, 'eu-1', count);
      const ms = await msOf(cluster, () => transact(cluster, 'us-1', TRANSFER));
      expect(ms / tripMs).toBeCloseTo(commitTrips, 0);
      expect(await numbersIn(cluster, 'ap-1', ['a', 'b'])).toEqual([9 - moved, 11 + moved]);
    }));
});

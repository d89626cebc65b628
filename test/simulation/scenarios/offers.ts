// Writes in one round trip, for which only the proposer's own region has promised.

import { deepStrictEqual, ok } from 'node:assert';
import type { NodeName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { carries } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import {
  codeOf,
  onCluster,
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
import {
  createLocks,
  createNamespace,
  deleteKey,
  KEYS,
  LOCKS,
  REMOVAL_MS,
  removeSoon,
  unlessRejected,
  untilRemoved,
} from './staging.testing.ts';

const BANK = { in: 'bank', level: 'strong', timeoutMs: 5_000 } as const;

function expectOneTrip(regions: Regions, placement?: Record<string, number>): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await createNamespace(cluster, 'bank', { mode: 'strong', ...(placement && { placement }) });
    await cluster.put('eu-1', 'theirs', '1', BANK);
    await cluster.settle();
    const renew = () =>
      cluster.node('ap-1').service.keyValues.edit('bank', 'new', { kind: 'touch', ttlMs: 60_000 }, optionsOf(BANK));
    const writes = {
      'a new key': () => cluster.put('ap-1', 'new', '1', BANK),
      'a key of another region': () => cluster.put('ap-1', 'theirs', '2', BANK),
      'a TTL': renew,
      'its renewal': renew,
      'a commit': () =>
        transact(
          cluster,
          'ap-1',
          KEYS.map((key) => add(key, 1)),
          { conditions: { idempotencyKey: 'once' } },
        ),
    };
    for (const [what, write] of Object.entries(writes)) {
      const ms = await msOf(cluster, write);
      ok(ms < 1.4 * rttMs('ap-1', 'us-1'), `${what} takes ${ms} ms`);
    }
  };
  return onCluster(regions, play, withDemoDelays);
}

export const oneTripWithThreeStores = () => expectOneTrip(THREE_REGIONS);
export const oneTripWithSeveralStoresInARegion = () => expectOneTrip({ us: 2, eu: 1, ap: 3 });
export const oneTripWithASharedStore = () => expectOneTrip({ us: 1, eu: 1, ap: { sharing: 2 } });
export const oneTripWithTwoOfFiveReplicasNear = () => expectOneTrip({ us: 2, eu: 1, ap: 2 }, { us: 2, eu: 1, ap: 2 });

/** ap-1 hears nothing of the others' writes from now on, but gets replies. Its ballots are far above theirs. */
async function leaveBehind(cluster: TestCluster): Promise<void> {
  await Promise.all(Array.from({ length: 100 }, (_none, at) => cluster.put('ap-1', `other-${at}`, '1', BANK)));
  cluster.passes = (_from, to, { kind }) =>
    to !== 'ap-1' || (kind !== 'request' && kind !== 'chosen' && kind !== 'replicationBatch');
}

function increment(cluster: TestCluster, node: string, key: string) {
  return cluster.node(node).service.keyValues.edit('bank', key, { kind: 'increment', by: 1 }, optionsOf(BANK));
}

export function writerBuildsOnOutdatedValue(): Promise<void> {
  return inBank(async (cluster) => {
    const keys = ['a', 'b', 'c'];
    for (const key of keys) await increment(cluster, 'us-1', key);
    await cluster.settle();
    await leaveBehind(cluster);
    for (const key of keys) for (let at = 0; at < 2; at++) await increment(cluster, 'us-1', key);
    await increment(cluster, 'ap-1', 'a');
    await transact(cluster, 'ap-1', [add('b', 1), add('d', 1)]);
    // This is rejected, and leaves a ballot unused that only ap-1 has promised.
    await unlessRejected(transact(cluster, 'ap-1', [add('c', -5, 0), add('e', 1)]));
    await increment(cluster, 'ap-1', 'c');
    deepStrictEqual(await numbersIn(cluster, 'eu-1', [...keys, 'd']), [4, 4, 4, 1]);
  });
}

export function deleteOfKeyThatNearReplicaLacks(): Promise<void> {
  return inBank(async (cluster) => {
    await leaveBehind(cluster);
    await increment(cluster, 'us-1', 'key');
    await cluster.node('ap-1').service.keyValues.delete('bank', 'key', undefined, optionsOf(BANK));
    deepStrictEqual(await cluster.get('us-1', 'key', BANK), [], 'an acknowledged delete is undone');
  });
}

/** A node gets another's offer after it has made its own. Both build on the same value, and either may have the higher ballot. */
export function twoOffersCross(): Promise<void> {
  return inBank(async (cluster) => {
    const nodes = ['us-1', 'ap-1'];
    for (const unheard of nodes) {
      const key = `key-${unheard}`;
      // One offer reaches only the other proposer, and the other one only eu-1.
      cluster.passes = (from, to, { kind }) =>
        kind === 'ping' ||
        kind === 'pong' ||
        !((from === unheard && to === 'eu-1') || (to === unheard && kind === 'request'));
      await Promise.all(nodes.map((node) => increment(cluster, node, key)));
      cluster.passes = () => true;
      deepStrictEqual(await numbersIn(cluster, 'ap-1', [key]), [2]);
      await cluster.settle();
    }
  });
}

/** Stores of other regions have removed keys that the near replica never held, so their floors are higher. */
function putBelowFloorOfOtherStores(down?: string): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await createLocks(cluster);
    await cluster.put('eu-1', 'gone', 'value', LOCKS);
    await deleteKey(cluster, 'eu-1', 'gone', LOCKS.in);
    await cluster.time.sleep(REMOVAL_MS);
    if (down) cluster.crash(down);
    for (const key of KEYS) {
      const ms = await msOf(cluster, () => cluster.put('us-1', key, 'value', LOCKS));
      // Once both regions have rejected the first offer, a second one follows at once.
      ok(down || ms < rttMs('us-1', 'ap-1') + 1.5 * rttMs('us-1', 'eu-1'), `${key} takes ${ms} ms`);
    }
  };
  return onCluster({ us: 3, eu: 1, ap: 1 }, play, (cluster) => {
    removeSoon(cluster);
    withDemoDelays(cluster);
  });
}

export const newKeyBelowFloorOfOtherStores = () => putBelowFloorOfOtherStores();
export const newKeyBelowFloorWithARegionDown = () => putBelowFloorOfOtherStores('ap-1');

/** The offer of an increment arrives after the value that it builds on was deleted, and its tombstone removed. */
export function lateOfferMeetsRemovedKey(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    await createNamespace(cluster, 'bank', { mode: 'strong' });
    await increment(cluster, 'us-1', 'key');
    await cluster.settle();
    await Promise.all(Array.from({ length: 100 }, (_none, at) => cluster.put('ap-1', `other-${at}`, '1', BANK)));
    let offer: Message<'request'> | undefined;
    cluster.passes = (from, _to, message) => {
      if (from !== 'ap-1' || message.kind !== 'request' || message.id === offer?.id) return true;
      if (carries(message, 'register')) offer ??= message;
      return false;
    };
    const { keyValues } = cluster.node('ap-1').service;
    const hasty = optionsOf({ ...BANK, timeoutMs: 200 });
    await unlessRejected(keyValues.edit('bank', 'key', { kind: 'increment', by: 1 }, hasty));
    await cluster.node('us-1').service.keyValues.delete('bank', 'key', undefined, optionsOf(BANK));
    await untilRemoved(cluster, ['us-1', 'eu-1'], 'key');
    cluster.simulated.network.send('ap-1' as NodeName, 'us-1' as NodeName, encodeMessage(offer as Message));
    await cluster.time.sleep(500);
    cluster.passes = () => true;
    await cluster.settle();
    ok(!(await cluster.get('us-1', 'key', BANK)).includes('2'), 'a deleted count is back');
  };
  return onCluster(THREE_REGIONS, play, removeSoon);
}

/** The other regions take an offer, but their replies are lost. The client must not hear that nothing was written. */
export function answersToOfferAreLost(): Promise<void> {
  return inBank(async (cluster) => {
    await cluster.put('us-1', 'key', '1', BANK);
    await cluster.settle();
    cluster.passes = (_from, to, { kind }) => to !== 'ap-1' || kind === 'ping' || kind === 'pong';
    const code = await codeOf(cluster.put('ap-1', 'key', '2', BANK));
    deepStrictEqual([code, await cluster.get('us-1', 'key', BANK)], ['OUTCOME_UNKNOWN', ['2']]);
  });
}

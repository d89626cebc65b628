// Sessions in regions with more stores than replicas. They must be quick, also after a crash, and never see older data.

import { deepStrictEqual, ok } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { onCluster, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace } from './staging.testing.ts';

const KEYS = Array.from({ length: 40 }, (_none, at) => `key-${at}`);
const US = ['us-1', 'us-2', 'us-3', 'us-4', 'us-5', 'us-6'];
const EU = ['eu-1', 'eu-2', 'eu-3'];
/** Less than a round trip between the regions. */
const QUICK_MS = 20;

const inSession = (session: string | undefined) => ({ in: 'shop', level: 'session', session }) as const;
const holdersInUs = (cluster: TestCluster, key: string): readonly string[] =>
  US.filter((node) => [...cluster.disk(node).durableKeys()].some((held) => held.endsWith(`\0${key}`)));

function onShop(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster({ us: US.length, eu: EU.length }, async (cluster) => {
    await createNamespace(cluster, 'shop', { placement: { us: 3, eu: 3 } });
    for (const key of KEYS) await cluster.put('us-1', key, 'old', { in: 'shop' });
    await cluster.settle();
    await play(cluster);
  });
}

/** The values that the session reads, and whether that was quick. */
async function timedRead(cluster: TestCluster, node: string, key: string, session: string | undefined) {
  const startMs = cluster.time.nowMs;
  const values = await cluster.get(node, key, inSession(session));
  return { values, isQuick: cluster.time.nowMs - startMs < QUICK_MS };
}

/** A store needs to learn that its neighbour's last write was not for it, without waiting for a heartbeat. */
export function sessionWaitsForNoIdleNeighbour(): Promise<void> {
  return onShop(async (cluster) => {
    let session: string | undefined;
    for (const key of KEYS) {
      const startMs = cluster.time.nowMs;
      ({ session } = (await cluster.put('us-1', key, 'new', inSession(session))).head);
      ok(cluster.time.nowMs - startMs < QUICK_MS, `the put of ${key} is slow`);
      for (const node of US)
        deepStrictEqual(await timedRead(cluster, node, key, session), { values: ['new'], isQuick: true });
    }
  });
}

export function storesWithoutSessionsSendNoExtraMessages(): Promise<void> {
  return onShop(async (cluster) => {
    const [key = ''] = KEYS;
    const holders = holdersInUs(cluster, key);
    let count = 0;
    cluster.passes = (from, to) => {
      if (from === holders[0] && US.includes(to) && !holders.includes(to)) count += 1;
      return true;
    };
    for (const value of KEYS) await cluster.put(holders[0] as string, key, value, { in: 'shop' });
    ok(count < KEYS.length, `${KEYS.length} puts sent ${count} messages to stores without their key`);
  });
}

/** A store crashes after a write that has reached its own region, but not the other. */
async function crashAfterWrite(cluster: TestCluster) {
  const [key = ''] = KEYS;
  const [victim = '', ...survivors] = holdersInUs(cluster, key);
  for (const node of EU) cluster.split(victim, node);
  const { session } = (await cluster.put(victim, key, 'new', inSession(undefined))).head;
  await cluster.time.sleep(5);
  cluster.crash(victim);
  return { key, survivors, session };
}

export function sessionIsQuickAgainAfterCrash(): Promise<void> {
  return onShop(async (cluster) => {
    const { key, survivors, session } = await crashAfterWrite(cluster);
    for (const node of EU) deepStrictEqual(await cluster.get(node, key, inSession(session)), ['new']);
    await cluster.time.sleep(15_000);
    for (const node of [...EU, ...survivors])
      for (const one of KEYS)
        deepStrictEqual(await timedRead(cluster, node, one, session), {
          values: [one === key ? 'new' : 'old'],
          isQuick: true,
        });
  });
}

/** The other stores of the crashed one's region claim its last write too, but cannot have passed it on. */
export function sessionNeedsComparisonWithReplicaOfKey(): Promise<void> {
  return onShop(async (cluster) => {
    const { key, survivors, session } = await crashAfterWrite(cluster);
    cluster.passes = (from, to, message) =>
      !(carries(message, 'digests') && [from, to].some((node) => survivors.includes(node)));
    await cluster.get('eu-1', KEYS[1] as string, inSession(undefined));
    await cluster.time.sleep(120_000);
    deepStrictEqual(await cluster.get('eu-1', key, inSession(session)), ['new']);
  });
}

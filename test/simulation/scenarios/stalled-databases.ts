// A database serves reads, but its commits take seconds or never end, as when PostgreSQL waits for a synchronous standby.

import { deepStrictEqual } from 'node:assert';
import {
  codeOf,
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  valuesOf,
} from '../../../packages/server/src/node/cluster.testing.ts';
import type { SimulatedServer } from '../ports/simulated-database.ts';
import { createLocks, createNamespace, LOCKS } from './staging.testing.ts';

const PAIR = { sharing: 2 };
const US = ['us-1', 'us-2'];
/** The time to notice a stall, and to tell the peers. */
const NOTICE_MS = 3_500;
const PATIENT = { timeoutMs: 20_000 };

type Send = (cluster: TestCluster, node: string, key: string, timeoutMs: number) => Promise<unknown>;

const textOf = (text: string) => ({ body: new TextEncoder().encode(text), contentType: 'text/plain' });

const REQUESTS: Readonly<Record<string, Send>> = {
  put: (cluster, node, key, timeoutMs) => cluster.put(node, key, 'value', { timeoutMs }),
  'quorum put': (cluster, node, key, timeoutMs) => cluster.put(node, key, 'value', { level: 'quorum', timeoutMs }),
  'quorum get': (cluster, node, key, timeoutMs) => cluster.get(node, key, { level: 'quorum', timeoutMs }),
  'strong put': (cluster, node, key, timeoutMs) => cluster.put(node, key, 'value', { ...LOCKS, timeoutMs }),
  increment: (cluster, node, key, timeoutMs) => increment(cluster, node, 'default', key, timeoutMs),
};

function increment(cluster: TestCluster, node: string, namespace: string, key: string, timeoutMs = 2_000) {
  const options = optionsOf({ isOrderedWithUpdates: true, timeoutMs });
  return cluster.node(node).service.keyValues.edit(namespace, key, { kind: 'increment', by: 1 }, options);
}

function step(cluster: TestCluster, node: string, key: string, timeoutMs: number): Promise<unknown> {
  const action = { kind: 'put', value: textOf('step') } as const;
  const operations = [key, `${key} too`].map((one) => ({ key: one, action }));
  return cluster.node(node).service.severalKeys.commit('default', operations, optionsOf({ timeoutMs }));
}

/** Stalls the databases of these nodes, and resolves when the nodes have had time to notice. */
async function stall(cluster: TestCluster, nodes: readonly string[], forMs: number): Promise<void> {
  for (const node of nodes) {
    const server = cluster.member(node).disk as SimulatedServer;
    server.stallCommits(forMs);
    void codeOf(cluster.put(node, `first of ${node}`, 'value'));
  }
  await cluster.time.sleep(NOTICE_MS);
}

/** Sends each request to each node, five times a second. All must succeed, and the nodes must stay ready. */
async function expectServed(cluster: TestCluster, forMs: number, timeoutMs: number, requests = REQUESTS) {
  const failures = new Set<string>();
  const sent: Promise<unknown>[] = [];
  for (const endMs = cluster.time.nowMs + forMs; cluster.time.nowMs < endMs; await cluster.time.sleep(200))
    for (const { name } of cluster.simulated.members) {
      if (!cluster.node(name).service.status.isReady()) failures.add(`${name} is not ready`);
      for (const [what, send] of Object.entries(requests)) {
        const response = codeOf(send(cluster, name, `${what} ${name} ${cluster.time.nowMs}`, timeoutMs));
        sent.push(response.then((code) => code === 'no error' || failures.add(`${what} at ${name}: ${code}`)));
      }
    }
  await Promise.all(sent);
  deepStrictEqual([...failures], []);
}

export function stalledDatabaseIsAvoidedUntilItRecovers(): Promise<void> {
  return onCluster({ us: PAIR, eu: 1, ap: 1 }, async (cluster) => {
    await createLocks(cluster);
    await stall(cluster, US, 12_000);
    await expectServed(cluster, 14_000, 2_000);
    await cluster.settle();
    for (const node of US) deepStrictEqual((await cluster.put(node, node, 'value')).head.receipt.node, node);
  });
}

export function regionWithoutReplicaAvoidsStalledDatabase(): Promise<void> {
  return onCluster({ us: PAIR, eu: PAIR, ap: 1 }, async (cluster) => {
    await createNamespace(cluster, 'placed', { placement: { us: 1, eu: 1 } });
    const { region } = (await increment(cluster, 'ap-1', 'placed', 'key')).head.receipt;
    await stall(cluster, [`${region}-1`, `${region}-2`], 12_000);
    deepStrictEqual(await codeOf(increment(cluster, 'ap-1', 'placed', 'key')), 'no error');
  });
}

/** The database would serve these reads, but it lacks the writes that went to another region. */
export function clientsSeeTheirWritesBesideStalledDatabase(): Promise<void> {
  return onCluster({ us: PAIR, eu: 1, ap: 1 }, async (cluster) => {
    await stall(cluster, US, 12_000);
    const { keyValues } = cluster.node('us-1').service;
    const decide = (found: Parameters<typeof valuesOf>[0]) =>
      Promise.resolve({ result: 0, mutation: { kind: 'put', value: textOf(`${valuesOf(found).join()}x`) } as const });
    for (let length = 1; length < 60; length++) {
      deepStrictEqual(await codeOf(keyValues.update('default', 'key', { decide }, optionsOf())), 'no error');
      deepStrictEqual(await cluster.get('us-1', 'key'), ['x'.repeat(length)]);
      await cluster.time.sleep(200);
    }
  });
}

/** Requests that no other store can serve must wait for the database. */
function outlastsStall(regions: Regions, stalled: readonly string[]): Promise<void> {
  return onCluster(regions, async (cluster) => {
    await createLocks(cluster);
    await stall(cluster, stalled, NOTICE_MS + 1_500);
    await expectServed(cluster, 4_000, PATIENT.timeoutMs, { ...REQUESTS, step });
  });
}

export const onlyDatabaseIsAwaited = () => outlastsStall({ us: PAIR }, US);

export const stalledDatabaseCompletesMajority = () => outlastsStall({ us: PAIR, eu: 1 }, US);

export const databasesThatStallTogetherAreAwaited = () =>
  outlastsStall({ us: PAIR, eu: PAIR, ap: PAIR }, [...US, 'eu-1', 'eu-2', 'ap-1', 'ap-2']);

export function stalledDatabaseTakesWhatOthersReject(): Promise<void> {
  return onCluster({ us: PAIR, eu: 1 }, async (cluster) => {
    cluster.disk('eu-1').isFull = true;
    await stall(cluster, US, NOTICE_MS + 1_500);
    deepStrictEqual(await codeOf(cluster.put('us-1', 'key', 'value', PATIENT)), 'no error');
  });
}

/** A serverless database does not respond while it wakes. That wait says nothing about its commits. */
export function wokenDatabaseIsUsedAtOnce(): Promise<void> {
  return onCluster({ us: PAIR, eu: 1 }, async (cluster) => {
    const server = cluster.member('us-1').disk as SimulatedServer;
    const waking = stall(cluster, ['us-1'], NOTICE_MS);
    await cluster.time.sleep(10);
    server.isDown = true;
    await waking;
    server.isDown = false;
    await cluster.time.sleep(600);
    deepStrictEqual((await cluster.put('us-1', 'key', 'value')).head.receipt.node, 'us-1');
  });
}

// A session token names the last writes of a store that is away. That must block no session for ever, and weaken none silently.

import { deepStrictEqual, match, ok } from 'node:assert';
import type { MeridianError } from '@meridian/core/base/errors';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, isolate } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const KEYS = Array.from({ length: 40 }, (_none, at) => `key-${at}`);
/** The longest time from a retirement until sessions go on, with a small amount of data. */
const RELEASE_MS = 3_000;

const inSession = (session: string | undefined) => ({ in: 'shop', level: 'session', session }) as const;

/** Each key of `shop` is on one of the two stores of each region, and has the value `old`. */
function onShop(play: (cluster: TestCluster) => Promise<void>, prepare?: (cluster: TestCluster) => void) {
  const played = async (cluster: TestCluster) => {
    await createNamespace(cluster, 'shop', { placement: { us: 1, eu: 1, ap: 1 } });
    for (const key of KEYS) await cluster.put('us-1', key, 'old', { in: 'shop' });
    await cluster.settle();
    await play(cluster);
  };
  return onCluster({ us: 2, eu: 2, ap: 2 }, played, prepare);
}

function holds(cluster: TestCluster, node: string, key: string): boolean {
  return [...cluster.disk(node).durableKeys()].some((held) => held.endsWith(`\0${key}`));
}

function keyOn(cluster: TestCluster, ...nodes: string[]): string {
  const key = KEYS.find((one) => nodes.every((node) => holds(cluster, node, one)));
  ok(key, `no key is on ${nodes.join()}`);
  return key;
}

/** What the session reads at us-1: the values, or the error's message. */
function readInSession(cluster: TestCluster, key: string, session: string | undefined): Promise<unknown> {
  return cluster.get('us-1', key, inSession(session)).catch((error: MeridianError) => error.message);
}

/** The keys that the session cannot read at us-1. */
async function blockedKeys(cluster: TestCluster, session: string | undefined): Promise<string[]> {
  const codes = await Promise.all(KEYS.map((key) => codeOf(cluster.get('us-1', key, inSession(session)))));
  return KEYS.filter((_key, at) => codes[at] !== 'no error');
}

/** ap-1 crashes after two writes of one session. The first has reached only eu-1, and the second no other store. */
async function crashAfterWrites(cluster: TestCluster) {
  const [key, lost] = [keyOn(cluster, 'us-1', 'eu-1', 'ap-1'), keyOn(cluster, 'us-2', 'eu-2', 'ap-1')];
  for (const node of ['us-1', 'us-2', 'eu-2']) cluster.split('ap-1', node);
  const first = await cluster.put('ap-1', key, 'new', inSession(undefined));
  await cluster.time.sleep(300);
  isolate(cluster, 'ap-1');
  const { session } = (await cluster.put('ap-1', lost, 'lost', inSession(first.head.session))).head;
  cluster.crash('ap-1');
  await cluster.settle();
  return { key, lost, session };
}

function retire(cluster: TestCluster, store: string) {
  return cluster.node('us-2').service.layout.retire(store, optionsOf());
}

async function errorOf(work: Promise<unknown>): Promise<MeridianError> {
  const error = await work.then(
    () => undefined,
    (thrown: MeridianError) => thrown,
  );
  ok(error, 'the session is served, although it may have seen newer data');
  return error;
}

/** Most stores need none of the last writes, and must still learn that nothing is missing. */
export function gracefulStopBlocksNoSession(): Promise<void> {
  return onShop(async (cluster) => {
    const key = keyOn(cluster, 'us-2');
    // The stops fall at different times between two heartbeats.
    for (const pauseMs of [0, 130, 260, 390]) {
      await cluster.time.sleep(pauseMs);
      const { session } = (await cluster.put('us-2', key, 'new', inSession(undefined))).head;
      await cluster.node('us-2').stop();
      cluster.crash('us-2');
      deepStrictEqual(await blockedKeys(cluster, session), [], 'a graceful stop blocks a session');
      await cluster.start('us-2');
      await cluster.settle();
    }
  });
}

/** Reads, writes and listings fail, also through a node that only forwards them, and the error says what to do. */
export function crashBlocksSessionAndNamesStore(): Promise<void> {
  return onShop(async (cluster) => {
    const { key, session } = await crashAfterWrites(cluster);
    await cluster.time.sleep(90_000);
    const { in: namespace, ...options } = inSession(session);
    for (const node of ['us-1', 'us-2'])
      for (const call of [
        () => cluster.get(node, key, inSession(session)),
        () => cluster.put(node, key, 'later', inSession(session)),
        () => cluster.node(node).service.listing.list(namespace, { prefix: '', limit: 100 }, optionsOf(options)),
      ]) {
        const { code, message, figures } = await errorOf(call());
        deepStrictEqual([code, figures], ['SESSION_NOT_COVERED', { stores: ['ap-1'] }], `${node}: ${message}`);
        match(message, /Start ap-1.*meridian layout retire ap-1.*new session/);
      }
    const blocked = await blockedKeys(cluster, session);
    deepStrictEqual(
      blocked,
      KEYS.filter((one) => holds(cluster, 'ap-1', one)),
    );
  });
}

/** While us-1 cannot compare with eu-1, it must not serve the session from its older copy. */
export function retirementKeepsWriteOfOneSurvivor(): Promise<void> {
  return onShop(async (cluster) => {
    const { key, lost, session } = await crashAfterWrites(cluster);
    cluster.passes = (from, to, message) =>
      !([from, to].sort().join() === 'eu-1,us-1' && message.kind === 'request' && message.call.kind === 'digests');
    await retire(cluster, 'ap-1');
    const early = await errorOf(cluster.get('us-1', key, inSession(session)));
    match(early.message, /retired store ap-1/);
    await cluster.time.sleep(RELEASE_MS);
    deepStrictEqual((await errorOf(cluster.get('us-1', key, inSession(session)))).code, 'SESSION_NOT_COVERED');
    deepStrictEqual(await readInSession(cluster, lost, session), ['old'], 'other replicas hold up a key');
    cluster.passes = () => true;
    await cluster.time.sleep(20_000);
    deepStrictEqual(await readInSession(cluster, key, session), ['new']);
    deepStrictEqual(await blockedKeys(cluster, session), []);
  });
}

/** A store that is down holds up only its own keys, and a restart blocks nothing again. */
export function retirementReleasesSessionsForGood(): Promise<void> {
  return onShop(async (cluster) => {
    const { key, lost, session } = await crashAfterWrites(cluster);
    cluster.crash('eu-2');
    await cluster.settle();
    await retire(cluster, 'ap-1');
    await cluster.time.sleep(RELEASE_MS);
    deepStrictEqual(await readInSession(cluster, key, session), ['new']);
    const { message, figures } = await errorOf(cluster.get('us-1', lost, inSession(session)));
    deepStrictEqual(figures, { stores: ['ap-1', 'eu-2'] }, message);
    await cluster.start('eu-2');
    await cluster.settle();
    deepStrictEqual(await blockedKeys(cluster, session), []);
    for (const node of ['us-1', 'eu-1']) cluster.crash(node);
    await cluster.start('us-1');
    await cluster.time.sleep(1_000);
    deepStrictEqual(await readInSession(cluster, key, session), ['new']);
  });
}

/** The retired store returns with a new id, and writes. us-1 has heard nothing of that, and must not take that write for lost. */
export function returnedStoreIsWaitedFor(): Promise<void> {
  return onShop(async (cluster) => {
    const { key } = await crashAfterWrites(cluster);
    await retire(cluster, 'ap-1');
    await cluster.time.sleep(RELEASE_MS);
    cluster.heal();
    isolate(cluster, 'us-1');
    await cluster.start('ap-1');
    await cluster.time.sleep(20_000);
    const { session } = (await cluster.put('ap-1', key, 'newest', inSession(undefined))).head;
    await errorOf(cluster.get('us-1', key, inSession(session)));
  });
}

/** The proof that a disk is lost needs reports from the other stores, which a retired one never sends. */
export function lostDiskBesideRetiredStore(): Promise<void> {
  return onShop(async (cluster) => {
    cluster.crash('eu-2');
    await cluster.settle();
    await retire(cluster, 'eu-2');
    const key = keyOn(cluster, 'us-1', 'eu-1', 'ap-1');
    isolate(cluster, 'ap-1');
    const { session } = (await cluster.put('ap-1', key, 'lost', inSession(undefined))).head;
    cluster.wipe('ap-1');
    cluster.heal();
    await cluster.start('ap-1');
    await cluster.time.sleep(30_000);
    deepStrictEqual(await readInSession(cluster, key, session), ['old']);
  });
}

/** A watch at the level `session` starts with a write that is still on its way to the watcher's region. */
export function watchStartsWithWritesOfSession(): Promise<void> {
  return onCluster({ us: 1, ap: 2 }, async (cluster) => {
    for (const node of ['ap-1', 'ap-2']) {
      const { head } = await cluster.put('us-1', `login at ${node}`, 'ada');
      const watcher = new Watcher(cluster);
      await watcher.connect(node, { level: 'session', session: head.session });
      ok(watcher.has(`login at ${node}`), 'a watch starts without a write of its session');
      watcher.leave();
    }
  });
}

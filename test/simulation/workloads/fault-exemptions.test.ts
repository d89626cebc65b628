// @module-tag ci

import { StoreFailedError } from '@meridian/server/ports/store';
import { expect, it } from 'vitest';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { FAULT_EXEMPTIONS, type FaultExemption } from '../cluster/fault-exemptions.ts';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { EVENTUAL_NAMESPACES, STRONG_NAMESPACES } from '../cluster/targets.ts';
import { Trace } from '../cluster/trace.ts';
import { Exemptions } from '../exemptions.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import type { Run } from '../runner/parts.ts';
import { createNamespace, isolate, removeSoon, until, untilRemoved } from '../scenarios/staging.testing.ts';
import { Clocks } from './key-values/clocks.ts';
import { KeyValueWorkload } from './key-values/workload.ts';
import { Front } from './mixed/front.ts';
import type { Operation } from './mixed/operation.ts';
import { text } from './mixed/oracle/values.ts';
import { play, redis, withKey } from './mixed/redis-operations.ts';
import { putOf } from './mixed/service-operations.ts';
import { StrongJudge } from './mixed/strong-judge.ts';
import { Watchers } from './watch/watchers.ts';

const KEY = 'key';
const HOUR_MS = 3_600_000;
const [EVENTUAL, STRONG] = [EVENTUAL_NAMESPACES[0]!, STRONG_NAMESPACES[0]!];
const AT_STRONG = optionsOf({ level: 'strong' });
const STRONG_PUT = putOf({ namespace: STRONG, key: KEY }, text('value'), 60_000);

/** For each exemption, steps on real nodes that the checks accept with it, and reject without it. */
const EXAMPLES: Readonly<Record<FaultExemption, (cluster: TestCluster, fail: Run['fail']) => Promise<void>>> = {
  async 'strong-reply-unjudged'(cluster) {
    const send = await strongClient(cluster);
    await send(STRONG_PUT);
    await setClocks(cluster, HOUR_MS);
    await send(redis([KEY], [withKey(KEY, ['GET'])], (draftOf, told) => play(draftOf(KEY), ['GET'], told)));
  },
  async 'strong-value-unjudged'(cluster) {
    const send = await strongClient(cluster);
    const { keyValues } = cluster.node('us-1').service;
    const get = keyValues.get.bind(keyValues);
    keyValues.get = (...asked) => setClocks(cluster, HOUR_MS).then(() => get(...asked));
    await send(STRONG_PUT);
  },
  async 'seen-after-expiry'(cluster) {
    await putExpiring(cluster, 3);
    await setClocks(cluster, -HOUR_MS);
    await cluster.settle();
    const { values } = await cluster.node('us-1').service.keyValues.get(EVENTUAL.name, KEY, optionsOf());
    new Clocks(cluster.simulated).checkVisible(KEY, values[0]!.expiresAtMs, cluster.time.nowMs);
  },
  async 'expired-early'(cluster) {
    await putExpiring(cluster, 600);
    await setClocks(cluster, HOUR_MS);
    await untilRemoved(cluster, ['us-1'], KEY);
  },
  async 'cursor-past-expiring-value'(cluster, fail) {
    await moveWatcherPastRemovedKey(cluster, fail);
  },
  async 'no-event-when-shown-again'(cluster, fail) {
    await putExpiring(cluster, 600);
    await cluster.settle();
    for (const { name } of cluster.simulated.members) failRemovals(cluster, name);
    stallAfterFirstDelete(cluster);
    const watchers = await watchInUs(cluster, fail);
    await setClocks(cluster, HOUR_MS);
    await until(cluster, 'the watcher is told that the key has expired', () => watchers.count(/^delete$/) > 0);
    await setClocks(cluster, 0);
    cluster.crash('us-1');
    await cluster.settle();
    await watchers.finish();
  },
  async 'watcher-lacks-removed-key'(cluster, fail) {
    await (await moveWatcherPastRemovedKey(cluster, fail)).finish();
  },
  async 'prolonged-but-removed'(cluster) {
    await putExpiring(cluster, 20);
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await cluster
      .node('ap-1')
      .service.keyValues.edit(EVENTUAL.name, KEY, { kind: 'touch', ttlMs: HOUR_MS }, optionsOf());
    await retireAp(cluster);
    await untilRemoved(cluster, ['us-1', 'eu-1'], KEY);
  },
  async 'tombstone-removed-early'(cluster) {
    await createNamespace(cluster, STRONG.name, { mode: 'strong' });
    await cluster.put('us-1', KEY, 'value', { in: STRONG.name, level: 'strong' });
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await retireAp(cluster);
    await cluster.node('us-1').service.keyValues.delete(STRONG.name, KEY, undefined, AT_STRONG);
    await untilRemoved(cluster, ['us-1', 'eu-1'], KEY);
  },
};

it.each(Object.keys(FAULT_EXEMPTIONS) as FaultExemption[])('needs the exemption %s for its example', async (name) => {
  expect(await objectionTo(name)).toBeUndefined();
  expect(await objectionTo(name, name), 'Remove it, or give it an example that needs it.').toBeInstanceOf(
    InvariantBroken,
  );
});

/** Plays an example while the oracle of `KeyValueWorkload` follows all stores, and returns the first error. */
async function objectionTo(example: FaultExemption, without?: FaultExemption): Promise<unknown> {
  const errors: unknown[] = [];
  const fail = (error: unknown): void => void errors.push(error);
  const prepare = (cluster: TestCluster): void => {
    removeSoon(cluster);
    cluster.simulated.exemptions = new Exemptions(without);
    const run: Run = {
      cluster: cluster.simulated,
      trace: new Trace(0),
      workloads: [],
      isCalm: false,
      restMs: 0,
      has: (name) => name === 'retirements',
      isOver: () => false,
      tell: () => undefined,
      fail,
      onWipe: () => undefined,
      onRetirement: () => undefined,
    };
    new KeyValueWorkload(run, new SeededRandom(1));
  };
  await onCluster(THREE_REGIONS, (cluster) => EXAMPLES[example](cluster, fail), prepare).catch(fail);
  return errors[0];
}

/** Sets all clocks, and waits for the pings that carry them. */
function setClocks({ simulated, time }: TestCluster, offsetMs: number): Promise<void> {
  for (const member of simulated.members) simulated.jumpClock(member, offsetMs);
  return time.sleep(1_200);
}

async function putExpiring(cluster: TestCluster, ttlSeconds: number): Promise<void> {
  const value = { body: Buffer.from('value'), contentType: 'text/plain', ttlSeconds };
  await cluster.node('us-1').service.keyValues.put(EVENTUAL.name, KEY, value, undefined, optionsOf());
}

async function retireAp(cluster: TestCluster): Promise<void> {
  await cluster.settle();
  await cluster.node('us-1').service.layout.retire('ap-1', AT_STRONG);
}

async function strongClient(cluster: TestCluster) {
  await createNamespace(cluster, STRONG.name, { mode: 'strong' });
  const judge = new StrongJudge(new Front(cluster.simulated, new SeededRandom(1), new Trace(0)), STRONG);
  judge.use([KEY]);
  const route = { member: cluster.member('us-1'), namespace: STRONG.name, level: 'strong' } as const;
  return (operation: Operation) => judge.run(operation, route, true);
}

/** The other nodes pause meanwhile, because a watcher takes any node that is awake. */
async function watchInUs(cluster: TestCluster, fail: Run['fail']): Promise<Watchers> {
  const { simulated } = cluster;
  const others = ['eu-1', 'ap-1'].map((node) => cluster.member(node));
  for (const member of others) simulated.pause(member);
  const watchers = new Watchers(simulated, new SeededRandom(1), fail);
  watchers.start(1, [EVENTUAL]);
  watchers.all[0]!.isSettled = true;
  await until(cluster, 'the watcher is ready', () => watchers.count(/^ready$/) > 0);
  for (const member of others) simulated.resume(member);
  await cluster.settle();
  return watchers;
}

/** A key lives and ends while the clocks are ahead, and only us-1 removes it. A watcher begins there, and moves to another node. */
async function moveWatcherPastRemovedKey(cluster: TestCluster, fail: Run['fail']): Promise<Watchers> {
  for (const node of ['eu-1', 'ap-1']) failRemovals(cluster, node);
  await setClocks(cluster, HOUR_MS);
  await putExpiring(cluster, 8);
  await untilRemoved(cluster, ['us-1'], KEY);
  await setClocks(cluster, 0);
  const watchers = await watchInUs(cluster, fail);
  cluster.crash('us-1');
  await cluster.settle();
  return watchers;
}

function failRemovals(cluster: TestCluster, node: string): void {
  const { store } = cluster.member(node).process!;
  const update = store.update.bind(store);
  store.update = (keys, decide) =>
    update(keys, (view) => {
      const decision = decide(view);
      if (decision.writes.some(({ record }) => record === null)) throw new StoreFailedError('the removal has failed');
      return decision;
    });
}

/** A watcher at us-1 gets nothing after that event, not even its cursor. So it resumes with a cursor from before the event. */
function stallAfterFirstDelete(cluster: TestCluster): void {
  const { watches } = cluster.node('us-1').service;
  const open = watches.open.bind(watches);
  let isStalled = false;
  watches.open = (namespace, asked, sink, options) => {
    const send: typeof sink.send = (events, cursor) => {
      if (isStalled) return;
      isStalled = events.some(({ type }) => type === 'delete');
      sink.send(events, isStalled ? undefined : cursor);
    };
    return open(namespace, asked, { ...sink, send }, options);
  };
}

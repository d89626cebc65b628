// The numbered Redis databases of `shop` meet changes of that namespace, which other nodes make at the same time.

import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import {
  codeOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';

const IN_EU = { residency: ['eu'], placement: { eu: 1 } };
const MOVE_MS = 30_000;
/** How much later than `SELECT` the other request starts. Together they take a few round trips. */
const OFFSETS_MS = Array.from({ length: 21 }, (_none, at) => (at - 10) * 40);

const namespacesAt = (cluster: TestCluster, node: string) => cluster.node(node).service.namespaces;

/** Does what `SELECT` and `SET` do, and returns whether the write was acknowledged. */
async function selectAndSet(cluster: TestCluster, node: string, name: string): Promise<boolean> {
  const { namespaces, keyValues } = cluster.node(node).service;
  const write = async (): Promise<void> => {
    await namespaces.createDatabase(name, optionsOf());
    const value = { body: new TextEncoder().encode('private'), contentType: 'text/plain' };
    await keyValues.put(name, 'customer', value, undefined, optionsOf());
  };
  return (await codeOf(write())) === 'no error';
}

/** Runs both requests, the second `offsetMs` after the first, or before it if that is negative. */
function race<One, Other>(
  cluster: TestCluster,
  offsetMs: number,
  one: () => Promise<One>,
  other: () => Promise<Other>,
) {
  return Promise.all([
    cluster.time.sleep(Math.max(0, -offsetMs)).then(one),
    cluster.time.sleep(Math.max(0, offsetMs)).then(other),
  ]);
}

export function databasesMoveWithTheirOwner(): Promise<void> {
  return onCluster({ us: 3, eu: 1 }, async (cluster) => {
    await namespacesAt(cluster, 'us-1').create('shop', { placement: { us: 3 } }, optionsOf());
    for (const name of ['shop-1', 'shop-15']) ok(await selectAndSet(cluster, 'us-2', name));
    await namespacesAt(cluster, 'us-3').put('shop', IN_EU, optionsOf());
    await cluster.time.sleep(MOVE_MS);
    for (const node of ['us-1', 'us-2', 'us-3']) cluster.crash(node);
    for (const name of ['shop-1', 'shop-15']) {
      const { placement, residency } = await namespacesAt(cluster, 'eu-1').find(name, optionsOf());
      deepStrictEqual({ residency, placement }, IN_EU, `${name} stays outside the residency`);
      const { values } = await cluster.node('eu-1').service.keyValues.get(name, 'customer', optionsOf());
      strictEqual(values.length, 1, `${name} has lost its key`);
    }
  });
}

async function expectNoDatabaseOutlivesItsOwner(cluster: TestCluster, offsetsMs: readonly number[]): Promise<void> {
  const { drops, namespaces } = cluster.node('ap-1').service;
  const outcomes = new Set<boolean>();
  for (const [at, offsetMs] of offsetsMs.entries())
    for (const removal of ['drop', 'purge'] as const) {
      const [owner, name] = [`${removal}${at}`, `${removal}${at}-1`];
      await namespaces.create(owner, {}, optionsOf());
      const [isWritten] = await race(
        cluster,
        offsetMs,
        () => selectAndSet(cluster, 'us-1', name),
        async () => void (await drops[removal](owner, optionsOf())),
      );
      outcomes.add(isWritten);
      const isLive = namespaces.all().some((one) => one.name === name);
      ok(!(isWritten && isLive), `${name} has outlived its owner, with its data`);
      await namespaces.create(owner, {}, optionsOf());
      ok(!namespaces.isDatabase(name), `the next owner has got ${name}`);
    }
  strictEqual(outcomes.size, 2, 'the requests did not overlap');
}

export function noDatabaseOutlivesItsOwner(): Promise<void> {
  return onCluster(THREE_REGIONS, (cluster) => expectNoDatabaseOutlivesItsOwner(cluster, OFFSETS_MS));
}

/** The whole drop fits between two steps of the `SELECT`. */
export function noDatabaseOfADistantNodeOutlivesItsOwner(): Promise<void> {
  const offsetsMs = Array.from({ length: 20 }, (_none, at) => at * 100);
  return onCluster(
    THREE_REGIONS,
    (cluster) => expectNoDatabaseOutlivesItsOwner(cluster, offsetsMs),
    ({ simulated }) => {
      simulated.network.delayMs = (from, to) => (from === 'us-1' || to === 'us-1' ? 100 : 1);
    },
  );
}

export function aNewDatabaseMissesNoResidency(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const namespaces = namespacesAt(cluster, 'ap-1');
    for (const [at, offsetMs] of OFFSETS_MS.entries()) {
      const [owner, name] = [`shop${at}`, `shop${at}-1`];
      await namespaces.create(owner, { placement: IN_EU.placement }, optionsOf());
      const [isWritten] = await race(
        cluster,
        offsetMs,
        () => selectAndSet(cluster, 'us-1', name),
        () => namespaces.put(owner, { residency: IN_EU.residency }, optionsOf()),
      );
      if (!isWritten && !namespaces.isDatabase(name)) continue;
      deepStrictEqual((await namespaces.find(name, optionsOf())).residency, ['eu'], `${name} lacks the residency`);
    }
  });
}

export function aDatabaseDroppedDuringAMoveMustBeAdoptedAgain(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { namespaces, drops } = cluster.node('us-1').service;
    await namespaces.create('shop', {}, optionsOf());
    ok(await selectAndSet(cluster, 'us-1', 'shop-1'));
    await drops.drop('shop-1', optionsOf());
    await namespaces.put('shop', IN_EU, optionsOf());
    await cluster.time.sleep(MOVE_MS);
    await drops.restore('shop-1', undefined, optionsOf());
    ok(!(await selectAndSet(cluster, 'us-1', 'shop-1')), 'a write went outside the residency');
    const { namespace } = await namespaces.put('shop-1', { databaseOf: 'shop' }, optionsOf());
    deepStrictEqual({ residency: namespace.residency, placement: namespace.placement }, IN_EU);
    ok(await selectAndSet(cluster, 'us-1', 'shop-1'));
    strictEqual(await codeOf(namespaces.put('shop-1', { residency: null }, optionsOf())), 'OUTSIDE_RESIDENCY');
  });
}

export function anUpgradeLocksNoClientOutOfItsDatabase(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const name of ['shop', 'shop-1', 'shop-2']) await namespacesAt(cluster, 'us-1').create(name, {}, optionsOf());
    for (const member of cluster.simulated.members) {
      cluster.crash(member.name);
      member.protocol = PROTOCOL_VERSION;
      await cluster.start(member.name);
      await cluster.settle();
    }
    const { namespaces, upgrade } = cluster.node('eu-1').service;
    ok(await selectAndSet(cluster, 'ap-1', 'shop-1'), 'a database is locked before the upgrade is finished');
    await namespaces.put('shop-2', { databaseOf: null }, optionsOf());
    strictEqual(await codeOf(upgrade.finish(optionsOf())), 'UPGRADE_NOT_READY', 'shop-1 is left behind');
    await namespaces.put('shop-1', { databaseOf: 'shop' }, optionsOf());
    await upgrade.finish(optionsOf());
    ok(await selectAndSet(cluster, 'ap-1', 'shop-1'));
    ok(!(await selectAndSet(cluster, 'ap-1', 'shop-2')));
  };
  return onCluster(THREE_REGIONS, play, ({ simulated }) => {
    for (const member of simulated.members) member.protocol = PROTOCOL_VERSION_MIN;
  });
}

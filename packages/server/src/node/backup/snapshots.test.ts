import { carries } from '@meridian/core/protocol/messages.testing';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import type { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { onCluster, optionsOf, type Regions, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { listBackup } from './listing.ts';
import { unpackSegments } from './pack-file.ts';
import { isSureOf, restored } from './snapshots.testing.ts';

const ACCOUNTS = ['a', 'b', 'c', 'd', 'e', 'f'];

const scheduled = ({ simulated }: TestCluster): void => {
  simulated.backupSchedules = [{ name: 'main', everyMs: 2_000, keepMs: 3_600_000 }];
  simulated.packPeriods = { shortMs: 10_000, longMs: 40_000 };
};

/** Runs a story in a cluster with the strong namespace `bank`, and returns the target of its backups. */
async function targetAfter(regions: Regions, story: (cluster: TestCluster) => Promise<void>, prepare = scheduled) {
  let target!: SimulatedTarget;
  const play = async (cluster: TestCluster) => {
    target = cluster.simulated.backups;
    await cluster.node('us-1').service.namespaces.put('bank', { mode: 'strong' }, optionsOf());
    await story(cluster);
  };
  await onCluster(regions, play, prepare);
  return target;
}

function transfer(cluster: TestCluster, node: string, from: string, to: string, amount: number) {
  const add = (key: string, by: number) =>
    ({ key, action: { kind: 'edit', edit: { kind: 'increment', by } } }) as const;
  const operations = [add(from, -amount), add(to, amount)];
  return cluster.node(node).service.transactions.run('bank', { operations }, optionsOf());
}

/** The time at which each cut was complete, in order. */
async function cutTimesIn(target: SimulatedTarget): Promise<readonly number[]> {
  const times = new Map<string, number>();
  for (const one of (await listBackup(target)).segments)
    for (const { cut, atMs } of one.pack
      ? unpackSegments({ ...one, stored: await target.read(one.object.name) })
      : [one])
      if (cut) times.set(cut, Math.max(atMs, times.get(cut) ?? 0));
  return [...times.values()].sort((a, b) => a - b);
}

it('restores the same total at every moment, although messages are lost', { tags: 'ci' }, async () => {
  // Keys have different replicas, so no store sees all of a transaction. Two nodes share one of the stores.
  const regions = { us: 3, eu: 2, ap: { sharing: 2 } };
  const target = await targetAfter(regions, async (cluster) => {
    const { time, simulated } = cluster;
    const random = new SeededRandom(1);
    await transfer(cluster, 'us-1', 'a', 'b', 1);
    await cluster.settle();
    cluster.passes = () => !random.chance(0.01);
    // A slow target makes the cuts meet the copies at all their steps.
    const has = simulated.backups.has.bind(simulated.backups);
    simulated.backups.has = (name) => time.sleep(random.pick([0, 0, 0, 1_000])).then(() => has(name));
    const untilMs = time.nowMs + 45_000;
    const client = async (node: string) => {
      while (time.nowMs < untilMs) {
        const from = random.pick(ACCOUNTS);
        const to = random.pick(ACCOUNTS.filter((account) => account !== from));
        await transfer(cluster, node, from, to, random.pick([1, 10, 100])).catch(() => undefined);
        await time.sleep(50);
      }
    };
    await Promise.all(['us-1', 'ap-2'].map(client));
  });
  const times = await cutTimesIn(target);
  const states = new Set<string>();
  for (const atMs of times.flatMap((cutMs) => [cutMs, cutMs + 1_000])) {
    const { balances, warnings } = await restored(target, atMs);
    const total = Object.values(balances).reduce((sum, balance) => sum + balance, 0);
    expect({ atMs, total, warnings }).toEqual({ atMs, total: 0, warnings: [] });
    states.add(JSON.stringify(balances));
  }
  expect(states.size).toBeGreaterThan(5);
});

it('ends a requested backup with a cut, and warns if the cut is lost', async () => {
  const story = async (cluster: TestCluster) => {
    const { backups } = cluster.node('eu-1').service;
    await transfer(cluster, 'us-1', 'a', 'b', 5);
    let { stores } = await backups.start({ target: 'file:///backups' }, optionsOf());
    while (stores.some(({ state }) => state === 'running')) ({ stores } = await backups.status(optionsOf()));
    for (const { name } of cluster.simulated.members) cluster.crash(name);
  };
  const target = await targetAfter(THREE_REGIONS, story, () => undefined);
  expect(await restored(target)).toEqual({ balances: { a: -5, b: 5 }, warnings: [] });
  expect(await restored(target, undefined, 'b')).toEqual({ balances: { b: 5 }, warnings: [] });
  for (const name of [...target.objects.keys()]) if (name.includes('-cut.')) target.objects.delete(name);
  expect((await restored(target)).warnings).toContain('no-cut');
});

it('reports a requested backup whose cut has too few stores', async () => {
  const story = async (cluster: TestCluster) => {
    const { backups } = cluster.node('eu-1').service;
    const problemsWithout = async (...nodes: readonly string[]) => {
      cluster.passes = (_from, to, message) =>
        !(nodes.includes(to) && carries(message, 'cut') && message.call.step === 'hold');
      await transfer(cluster, 'us-1', 'a', 'b', 5);
      let { stores } = await backups.start({ target: 'file:///backups' }, optionsOf());
      while (stores.some(({ state }) => state === 'running')) ({ stores } = await backups.status(optionsOf()));
      return stores.map(({ state, problem }) => `${state}: ${problem}`);
    };
    expect(await problemsWithout('us-1', 'eu-1')).toEqual(
      Array(3).fill('done: too few stores have ended their copies together'),
    );
    expect(await problemsWithout('us-1')).toEqual(Array(3).fill('done: null'));
  };
  await targetAfter(THREE_REGIONS, story, () => undefined);
});

it('rejects the keys that have changed since an old cut, unless the user accepts that', { tags: 'ci' }, async () => {
  const story = async (cluster: TestCluster) => {
    const { backups } = cluster.node('eu-1').service;
    const backUp = async () => {
      let { stores } = await backups.start({ target: 'file:///backups' }, optionsOf());
      while (stores.some(({ state }) => state === 'running')) ({ stores } = await backups.status(optionsOf()));
    };
    await transfer(cluster, 'us-1', 'changed', 'old:same', 5);
    await transfer(cluster, 'us-1', 'changed', 'old:deleted', 1);
    await backUp();
    await transfer(cluster, 'us-1', 'changed', 'new', 2);
    await cluster.node('us-1').service.keyValues.delete('bank', 'old:deleted', undefined, optionsOf());
    await cluster.time.sleep(61_000);
    cluster.passes = (_from, _to, message) => !(carries(message, 'cut') && message.call.step === 'hold');
    await backUp();
  };
  const target = await targetAfter(THREE_REGIONS, story, () => undefined);
  for (const prefix of ['changed', 'new', 'old:'])
    await expect(isSureOf(target, prefix), prefix).rejects.toMatchObject({
      rejection: { kind: 'in-doubt', doubts: [{ reason: 'cut-behind' }] },
    });
  expect([await isSureOf(target, 'old:same'), await isSureOf(target, '', true)]).toEqual([true, false]);
  expect(await restored(target)).toEqual({
    balances: { changed: -6, 'old:same': 5, 'old:deleted': 1 },
    warnings: ['cut-behind'],
  });
});

it('lets writes go on if a hold is never released', async () => {
  const target = await targetAfter(THREE_REGIONS, async (cluster) => {
    await transfer(cluster, 'us-1', 'a', 'b', 1);
    await cluster.settle();
    cluster.passes = (_from, _to, message) => {
      const isRelease = carries(message, 'cut') && message.call.step === 'release';
      if (isRelease) cluster.passes = (_one, _other, later) => !carries(later, 'cut');
      return !isRelease;
    };
    await transfer(cluster, 'us-1', 'a', 'b', 1);
    await cluster.settle();
    for (let more = 0; more < 3; more++) await transfer(cluster, 'us-1', 'a', 'b', 1);
    cluster.passes = () => true;
    await cluster.settle();
  });
  expect(await restored(target)).toEqual({ balances: { a: -5, b: 5 }, warnings: [] });
});

it('makes no cut in a cluster that has had no transaction', async () => {
  let calls = 0;
  await targetAfter(THREE_REGIONS, async (cluster) => {
    cluster.passes = (_from, _to, message) => {
      if (carries(message, 'cut')) calls += 1;
      return true;
    };
    await cluster.put('us-1', 'a', '1', { in: 'bank' });
    await cluster.settle();
  });
  expect(calls).toBe(0);
});

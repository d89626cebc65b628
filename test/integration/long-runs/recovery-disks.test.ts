// @module-tag release/runbooks

// The recoveries of disks and databases in docs/operations/runbooks.md.

import { describe, expect, it } from 'vitest';
import { zeroSector } from '../../support/disks/zero-sector.ts';
import { eventually } from '../../support/eventually.ts';
import { Section } from '../../support/manual.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import { NAMESPACES, ONE_NODE, Rehearsal } from './rehearsal.testing.ts';
import { acceptLoss, forEachNamespace, replaceDisks, restoreEverything } from './runbooks.testing.ts';

const section = (heading: string) => new Section('operations/runbooks.md', heading);

/** Fills a table of eu-1 with keys of `carts`, and destroys some of them while the node is stopped. Returns when the node has noticed. */
async function damage(play: Rehearsal): Promise<void> {
  const keys = Array.from({ length: 60 }, (_none, at) => `large:${at}`);
  for (const key of keys) play.data.set(key, Array.from({ length: 50 }, () => crypto.randomUUID()).join());
  const puts = keys.map((key) => ({ op: 'put', key, value: play.data.get(key) }) as const);
  for (const name of NAMESPACES) await play.client(play.node, name).batch(puts, { consistency: 'quorum' });
  await play.backedUp();
  await play.stop('eu-1');
  await zeroSector(play.path('data/eu-1'), 0.3);
  const node = play.cluster.spawn('eu-1');
  // Other replicas may have repaired the store already. The node then only blames its disk.
  const hasNoticed = async () =>
    node.end !== undefined || /damage|other bytes/.test(String((await play.client('eu-1').health()).problems));
  await eventually(hasNoticed, { what: 'the damage' });
  // The only node of a cluster may refuse to start.
  if (node.end) expect([node.end.code, node.tail()]).toEqual([1, expect.stringContaining('damage')]);
}

async function moveToNewDisk(play: Rehearsal): Promise<void> {
  await play.stop('eu-1');
  await play.run('mv data/eu-1 former', 'cp -a former data/eu-1');
  await play.start('eu-1');
}

describe.each([1, 3])('with %i replicas', (replicas) => {
  it('a lost disk is replaced', async (test) => {
    requireSystemPackage('curl');
    const play = await Rehearsal.begin({ replicas }, test);
    await play.loseDisks('eu-1');
    if (replicas > 1) await play.work();
    else {
      const [retire = ''] = section('Retiring a lost store').commands();
      await eventually(async () => /only/.test((await play.attempt(retire)).err), { what: 'a refusal to retire it' });
    }
    await replaceDisks(play, ['eu-1'], replicas === 1);
    await play.filled();
    const lines = section('A lost disk')
      .commands()
      .map((line) => line.replace(/http:\/\/[^/]+/, play.cluster.url('us-1')));
    expect(await play.run(...lines)).toContain('partitionsCompared');
    await play.expectRecovered();
  });

  it('two lost disks are replaced', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    await play.loseDisks('eu-1', 'ap-1');
    await replaceDisks(play, ['eu-1', 'ap-1'], replicas === 1);
    await play.expectRecovered();
  });

  it('the old disks turn up before the loss is accepted', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    await play.kill('eu-1', 'ap-1');
    await play.run('mkdir found', 'mv data/eu-1 data/ap-1 found');
    await play.start('eu-1', 'ap-1');
    await play.filled();
    await play.backedUp();
    await play.loseDisks('eu-1', 'ap-1');
    await play.run('mv found/* data');
    await play.start('eu-1', 'ap-1');
    await play.filled();
    await acceptLoss(play);
    await play.expectRecovered();
  });

  it('a store whose disk is full moves to a larger one', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    await play.stop('eu-1');
    await play.cluster.start('eu-1', { args: [section('A full disk').quoted('--disk-reserve'), String(2 ** 40)] });
    await expect(play.client('eu-1').put('more', 1)).rejects.toMatchObject({ code: 'STORE_FULL' });
    if (replicas > 1) await play.work();
    await moveToNewDisk(play);
    await play.expectRecovered();
  });

  it.for(['all', 'most'])('%s disks are rolled back to snapshots', async (which, test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    const [{ nodes }, earlier] = [play.cluster, play.data];
    await play.stop(...nodes);
    await play.run('cp -a data copies');
    await play.start(...nodes);
    await play.until('meridian status --check');
    await play.work();
    await play.backedUp();
    const token = async () => Number((await play.client(play.node, 'orders').read('cart:7')).head.version);
    const [lost, older] = [await token(), which === 'all' ? nodes : ['eu-1', 'ap-1']];
    await play.loseDisks(...older);
    await play.run(...older.map((node) => `cp -a copies/${node} data`));
    await play.start(...older);
    if (which === 'all') {
      const runbook = section('All disks were rolled back');
      await play.until(runbook.quoted('meridian status'));
      expect(await play.run(...runbook.commands())).toMatch(/orders.*revoked/s);
    } else await acceptLoss(play);
    if (which === 'all' || replicas === 1) play.data = earlier;
    await play.expectRecovered();
    expect(await token()).toBeGreaterThan(lost);
  });

  it('corrupt files are repaired', async (test) => {
    const play = await Rehearsal.begin({ replicas }, test);
    await damage(play);
    await play.filled();
    if (replicas === 1)
      await play.run(...forEachNamespace(section('Corruption of the only replica').commands().slice(0, 1)));
    await play.expectData();
    await play.run(`rm -r data/eu-1/${section('Corrupted files').quoted('leveldb-')}`);
    await moveToNewDisk(play);
    await play.expectRecovered();
  });

  it('a lost database is replaced by an empty one', async (test) => {
    const server = await PostgresServer.start();
    test.onTestFinished(() => server.remove());
    const name = await server.newDatabase();
    const play = await Rehearsal.begin({ replicas, database: server.url(name) }, test);
    await play.kill('eu-1');
    await server.query(`DROP DATABASE ${name} WITH (FORCE)`);
    await server.query(`CREATE DATABASE ${name}`);
    await replaceDisks(play, ['eu-1'], replicas === 1);
    await play.expectRecovered();
  });

  it('a database fails over to a standby that has lagged', async (test) => {
    const server = await PostgresServer.start();
    test.onTestFinished(() => server.remove());
    const name = await server.newDatabase();
    const play = await Rehearsal.begin({ replicas, database: server.url(name) }, test);
    const onStandby = play.data;
    await play.stop('eu-1');
    await server.query(`CREATE DATABASE standby TEMPLATE ${name}`);
    await play.start('eu-1');
    await play.until('meridian status --check');
    await play.work();
    await play.backedUp();
    await server.query(`DROP DATABASE ${name} WITH (FORCE)`);
    await server.query(`ALTER DATABASE standby RENAME TO ${name}`);
    if (replicas === 1) {
      play.data = onStandby;
      await acceptLoss(play);
    }
    await play.expectRecovered();
  });
});

it('the only node is restored after corruption', async (test) => {
  const play = await Rehearsal.begin({ replicas: 1, regions: ONE_NODE }, test);
  await damage(play);
  await play.loseDisks('eu-1');
  await restoreEverything(play);
  await play.expectRecovered();
});

it.for([{ regions: ONE_NODE }, {}])('the only replica goes on with what is intact (%#)', async (shape, test) => {
  const play = await Rehearsal.begin({ replicas: 1, ...shape }, test);
  await damage(play);
  await play.stop('eu-1');
  await play.run(...section('Corruption of the only replica').commands().slice(1));
  await play.start('eu-1');
  await play.filled();
  const left = await eventually(() => play.shown('carts'), { what: 'the keys that are left' });
  expect(left.size).toBeLessThan(play.data.size);
  expect(left.size).toBeGreaterThan(play.data.size / 2);
  for (const key of play.data.keys()) if (!left.has(key)) await play.client(play.node, 'orders').delete(key);
  play.data = new Map([...play.data].filter(([key]) => left.has(key)));
  await moveToNewDisk(play);
  await play.expectRecovered();
});

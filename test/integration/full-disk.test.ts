// @module-tag ci

import { mkdir } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { onSmallDisk, SMALL_DISK_BYTES, SmallDisk } from '../support/disks/small-disk.ts';
import { eventually } from '../support/eventually.ts';
import { ask } from '../support/http.ts';

const RESERVE_BYTES = SMALL_DISK_BYTES / 8;

describe('a region whose disk is full', () => {
  let cluster: Cluster;
  let disk: SmallDisk;

  beforeAll(async () => {
    cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'] });
    const directory = cluster.storeDirectory('us-1');
    await mkdir(directory);
    const args = ['--disk-reserve-bytes', String(RESERVE_BYTES)];
    await Promise.all([cluster.start('us-1', { args, under: onSmallDisk(directory) }), cluster.start('eu-1')]);
    disk = new SmallDisk(cluster.process('us-1').pid, directory);
    await cluster.waitUntilConnected();
  });

  afterAll(() => cluster?.remove());

  const put = (node: string, key: string) =>
    ask(`${cluster.url(node)}/kv/${key}`, { method: 'PUT', body: { value: key } });
  const get = (node: string, key: string) => ask(`${cluster.url(node)}/kv/${key}`);

  const lagOfUs = async () => (await cluster.client('eu-1').health()).peers[0]?.lagMs ?? 0;

  it('rejects writes with 507 but serves reads, and recovers when there is space', async () => {
    expect((await put('us-1', 'before')).status).toBe(201);
    disk.fill(RESERVE_BYTES / 2);
    const rejected = await put('us-1', 'during');
    expect(rejected.body).toMatchObject({ status: 507, code: 'STORE_FULL' });
    expect((await get('us-1', 'before')).status).toBe(200);
    expect((await get('us-1', 'during')).status).toBe(404);
    expect(await cluster.client('us-1').health()).toMatchObject({ status: 'degraded', store: { isWritable: false } });
    // The other region still works, and this one gets its writes later.
    expect((await put('eu-1', 'elsewhere')).status).toBe(201);
    for (let at = 0; at < 20; at++) await put('eu-1', `more-${at}`);
    // Each of them fails to arrive, and the log has that once.
    await eventually(async () => (await lagOfUs()) > 3_000, { what: 'a lag of the region' });
    expect(
      cluster
        .process('us-1')
        .events()
        .filter(({ level }) => level === 'warn').length,
    ).toBeLessThan(15);

    disk.empty();
    await eventually(async () => (await put('us-1', 'after')).status === 201, { what: 'writes once there is room' });
    await eventually(async () => (await get('us-1', 'elsewhere')).status === 200, {
      what: 'catching up with what came meanwhile',
    });
    await eventually(async () => (await get('eu-1', 'after')).status === 200, {
      what: 'replication after the disk was full',
    });
    expect((await cluster.client('us-1').health()).store.isWritable).toBe(true);
  });
});

// @module-tag release/operations

import { mkdir } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type AlertReceivers, receiveAlerts } from '../../support/alert-receiver.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { onSmallDisk, SMALL_DISK_BYTES, SmallDisk } from '../../support/disks/small-disk.ts';
import { eventually } from '../../support/eventually.ts';

const RESERVE_BYTES = SMALL_DISK_BYTES / 8;

let cluster: Cluster;
let receivers: AlertReceivers;
beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'] });
  receivers = await receiveAlerts(cluster);
});
afterAll(async () => {
  await cluster?.remove();
  receivers?.close();
});

/** Both take a minute, in real time. */
it('a full disk raises an alert, and room ends it', async () => {
  const directory = cluster.storeDirectory('us-1');
  await mkdir(directory);
  const args = ['--disk-reserve-bytes', String(RESERVE_BYTES)];
  await Promise.all([cluster.start('us-1', { args, under: onSmallDisk(directory) }), cluster.start('eu-1')]);
  await cluster.waitUntilConnected();
  const disk = new SmallDisk(cluster.process('us-1').pid, directory);
  disk.fill(RESERVE_BYTES / 2);
  await expect(cluster.client('us-1').put('key', 1)).rejects.toThrow();
  const text = 'us-1 rejects writes: its disk is full, failing or stalled, or its database does not respond';
  const isTold = (line: string) => async () => receivers.messages.some((message) => message.split('\n').includes(line));
  await eventually(isTold(`test: ${text}`), { what: 'the alert' });
  disk.empty();
  await eventually(isTold(`test: over: ${text}`), { what: 'the end of the alert' });
  expect(receivers.messages.filter((message) => message.startsWith(`test: ${text}`))).toHaveLength(1);
});

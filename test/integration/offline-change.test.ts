// @module-tag ci

import { expect, it, onTestFinished } from 'vitest';
import { embeddedStores } from '../released/stores.ts';
import { rowsIn } from '../support/expect-updates.ts';

// The capacity of eu-2 was raised in the cluster file, and eu-1 was then started and stopped alone.
it('a store that 0.11.0 left in the middle of an offline change is rejected, and keeps its rows', async () => {
  const cluster = await embeddedStores('0.11.0', 'offline-change.tar.gz');
  onTestFinished(() => cluster.remove());
  const rows = await rowsIn(cluster.directory, 'eu-1');
  expect(rows.length).toBeGreaterThan(20);
  const rejected = cluster.spawn('eu-1');
  expect((await rejected.ended).code).not.toBe(0);
  expect(rejected.tail()).toContain('Start all nodes on release 0.11.0');
  expect(await rowsIn(cluster.directory, 'eu-1')).toEqual(rows);
});

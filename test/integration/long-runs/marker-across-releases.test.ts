// @module-tag release/recovery

import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { newCluster } from '../../support/cluster.ts';
import { storeIn } from '../../support/postgres/databases.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';

/** More than lie between two markers. */
const WRITES = 70;

it('going back to 0.10.0 and forward again is no mismatch, and its nodes can refill a store that has one', async () => {
  const executable = await releasedProgram('0.10.0');
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  const cluster = await newCluster({ us: [{ name: 'us-1', store: storeIn(server, 'us') }], eu: ['eu-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll({ executable });
  const [us, eu] = [cluster.client('us-1'), cluster.client('eu-1', { timeoutMs: 30_000 })];
  const expectState = (state: string) => expect.poll(async () => (await us.health()).state).toBe(state);
  let count = 0;
  const writeAndCheck = async (): Promise<void> => {
    await expectState('serving');
    for (let at = 0; at < WRITES; at++) await us.increment('n', 1);
    count += WRITES;
    await expect.poll(async () => (await eu.get('n'))?.value).toBe(count);
    await expectState('serving');
  };
  const switchTo = async (program: string | undefined): Promise<void> => {
    await cluster.process('us-1').stop();
    await cluster.start('us-1', { executable: program });
    await cluster.waitUntilConnected();
  };
  const truncateAndRefill = async (): Promise<void> => {
    await server.query('TRUNCATE us.records');
    await eu.sync({}).catch(() => undefined);
    await expectState('incomplete');
    await eu.refillStore('us-1');
    await writeAndCheck();
  };

  for (const program of [undefined, executable, undefined]) {
    await switchTo(program);
    await writeAndCheck();
  }
  await truncateAndRefill();
  // This refill leaves the marker in `notes` without its counterpart.
  await switchTo(executable);
  await truncateAndRefill();
  await switchTo(undefined);
  await writeAndCheck();
});

// @module-tag ci

import { readFile, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { button, useChromium } from '../../support/console-browser.ts';
import { SeaweedServer } from '../../support/seaweedfs.ts';

const { open } = useChromium();

it("shows a backup to S3 with its age by the node's clock, a target that fails, and the end of the node", async () => {
  const server = await SeaweedServer.start();
  onTestFinished(() => server.stop());
  await server.createBucket('backups');
  const cluster = await newCluster({ us: ['us-1'] });
  onTestFinished(() => cluster.remove());
  const { endpoint, environment } = server;
  const targets = ['backups', 'missing'].map((name) => ({ name, url: `s3://${name}/shop`, endpoint, every: '1s' }));
  const file = JSON.parse(await readFile(cluster.file, 'utf8')) as object;
  await writeFile(cluster.file, JSON.stringify({ ...file, backup: { targets } }));
  await cluster.start('us-1', { env: environment as Record<string, string> });
  await cluster.client('us-1').put('cart', 1);

  const page = await open(cluster.url('us-1'));
  await page.addInitScript('{ const { now } = Date; Date.now = () => now() + 7_200_000; }');
  await page.reload();
  await button(page, 'Backups').click();
  await page.getByRole('row', { name: /^us-1 .*backups.* [1-9]\d* \(.*\) [\d.]+ s ago$/ }).waitFor();
  const failing = page.getByRole('row', { name: /NoSuchBucket/ });
  expect(await failing.innerText()).toContain('none since its node started');
  expect(await page.content()).not.toContain(environment.AWS_SECRET_ACCESS_KEY);

  await cluster.process('us-1').stop();
  await page.getByText('This may be out of date. This node is not responding.').waitFor();
});

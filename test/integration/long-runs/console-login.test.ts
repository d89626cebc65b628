// @module-tag ci

import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';
import { button, useChromium } from '../../support/console-browser.ts';
import { eventually } from '../../support/eventually.ts';

const { open } = useChromium();

it('keeps the login form after a mistyped token in an isolated region', async () => {
  const token = 'the-token-of-the-administrator';
  const cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'] });
  onTestFinished(() => cluster.remove());
  const tokens = [{ name: 'admin', sha256: createHash('sha256').update(token).digest('hex'), roles: ['admin'] }];
  const file = JSON.parse(await readFile(cluster.file, 'utf8')) as object;
  await writeFile(cluster.file, JSON.stringify({ ...file, access: { tokens } }));
  await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
  const admin = cluster.client('us-1', { token });
  const created = await eventually(() => admin.createToken('reader', { roles: ['reader'] }), { what: 'a token' });
  const mistyped = created.token.replace(/.$/, (last) => (last === 'a' ? 'b' : 'a'));
  await cluster.process('eu-1').stop();
  const page = await open(cluster.url('us-1'));
  const input = page.getByLabel('API token or JWT');
  await input.fill(mistyped);
  await input.press('Enter');
  await page.getByText('This token could not be checked.').waitFor();
  expect(await input.inputValue()).toBe(mistyped);
  await input.fill(token);
  await input.press('Enter');
  await button(page, 'Backups').waitFor();
});

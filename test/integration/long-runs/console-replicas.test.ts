// @module-tag ci

import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Demo, startDemo } from '../../support/demo.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

let browser: Browser;
let demo: Demo;

beforeAll(async () => {
  requireSystemPackage('chromium');
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
  demo = await startDemo({ wan: { rttMs: 10 } });
  await demo.waitUntilConnected();
});
afterAll(() => Promise.all([browser?.close(), demo?.remove()]));

async function open(fragment: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1100, height: 890 } });
  onTestFinished(() => page.close());
  page.setDefaultTimeout(120_000);
  await page.goto(`${demo.urls['us-east']}/console/${fragment}`);
  return page;
}

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const replica = (page: Page, store: string) => page.getByRole('listitem', { name: store, exact: true });

// With PICTURE=docs/images/conflict.png, this takes the manual's picture.
it('lets a user cause a conflict, see both clocks, and resolve it', async () => {
  const page = await open('');
  await button(page, 'Isolate ap-northeast').press('Enter');
  await button(page, 'Reconnect ap-northeast').waitFor();
  await button(page, 'Keys').click();
  await button(page, 'New key').click();
  await page.getByLabel('Key', { exact: true }).fill('cart:7');
  await page.getByLabel('Value').fill('{"tea":1}');
  await button(page, 'Create').click();
  await replica(page, 'ap-northeast-1').getByText('behind').waitFor();

  await page.getByRole('link', { name: 'ap-northeast' }).click();
  await page.getByText('This key has no value.').waitFor();
  await page.getByLabel('Value').fill('{"tea":2}');
  await button(page, 'Create').click();
  await page.getByText('The vector clocks are concurrent').waitFor();
  expect(await replica(page, 'us-east-1').innerText()).toMatch(
    /concurrent.*ap-northeast-1\s0.*us-east-1\s[1-9].*"tea":1/s,
  );
  expect(await replica(page, 'ap-northeast-1').innerText()).toMatch(
    /concurrent.*ap-northeast-1\s[1-9].*us-east-1\s0.*"tea":2/s,
  );
  if (process.env.PICTURE) await page.screenshot({ path: process.env.PICTURE });

  await button(page, 'Overview').click();
  await button(page, 'Reconnect ap-northeast').press('Enter');
  await button(page, 'Keys').click();
  await page.locator('section', { hasText: '"tea": 1' }).getByRole('button', { name: 'Keep this' }).click();
  await page.getByText('All replicas are current.').waitFor();
  expect(await demo.client('ap-northeast').get('cart:7')).toMatchObject({ value: { tea: 1 }, conflict: false });
});

it('creates a key with a TTL, lists its size and TTL, and finds it by a pattern', async () => {
  await demo.client('us-east').put('order:1:total', 1);
  const page = await open('#Keys?prefix=order:*:items');
  await button(page, 'New key').click();
  await page.getByLabel('Key', { exact: true }).fill('order:1:items');
  await page.getByLabel('Value').fill('"<b>tea</b>"');
  await page.getByLabel('TTL in seconds').fill('18000');
  await button(page, 'Create').click();
  await replica(page, 'eu-central-1').getByText('"<b>tea</b>"').waitFor();
  const rows = () => page.locator('.list a').allInnerTexts();
  await expect.poll(rows).toEqual([expect.stringMatching(/^order:1:items\sTTL [45].*\s12 B$/)]);
  expect(await page.getByRole('button', { name: /^Delete all/ }).count()).toBe(0);
  await page.getByLabel('Prefix').fill('order:*');
  await expect.poll(rows).toHaveLength(2);
  await page.getByRole('button', { name: /^Delete all/ }).waitFor();
});

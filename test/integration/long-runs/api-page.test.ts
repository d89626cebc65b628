// @module-tag ci

import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Demo, startDemo } from '../../support/demo.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import { WAIT_MS_MAX } from '../../support/timeouts.ts';

/** The endpoints of the README, each with the status and a part of the answer that the page must show. */
const BASIC_ENDPOINTS = [
  ['GET', '/health/', '200', '"status": "ok"'],
  ['POST', '/kv/', '201', '"key": "example:user:ada"'],
  ['PUT', '/kv/{key}', '201', '"key": "example:cart:ada"'],
  ['GET', '/kv/{key}', '200', '"tea": 2'],
  ['DELETE', '/kv/{key}', '204', 'meridian-session'],
  ['POST', '/replicate/', '200', '"applied": 0'],
  ['POST', '/replicate/sync', '200', '"partitionsCompared"'],
  ['GET', '/admin/metrics', '200', '"operationsPerSecond"'],
  ['POST', '/admin/rebalance', '200', 'No data would move'],
  ['GET', '/admin/regions', '200', '"ap-northeast"'],
] as const;

let browser: Browser;
let demo: Demo;

beforeAll(async () => {
  requireSystemPackage('chromium');
  // Chromium has no sandbox for root.
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] });
  demo = await startDemo();
  await demo.waitUntilConnected();
});
afterAll(async () => {
  await browser?.close();
  await demo?.remove();
});

/** Clicks "Try it out" and "Execute" without typing anything, and returns what the page shows of the answer. */
async function execute(page: Page, method: string, path: string): Promise<{ status: string; shown: string }> {
  const call = page.locator(`.opblock-${method.toLowerCase()}`, { has: page.locator(`[data-path="${path}"]`) });
  await call.locator('.opblock-summary-control').click();
  await call.getByRole('button', { name: 'Try it out' }).click();
  await call.getByRole('button', { name: 'Execute' }).click();
  const answer = call.locator('.live-responses-table .response');
  const status = await answer.locator('.response-col_status').innerText();
  const shown = await answer.locator('.response-col_description').innerText();
  await call.locator('.opblock-summary-control').click();
  return { status, shown };
}

it('leads a newcomer from / to the page of the API, where the ten basic endpoints work as they are shown', async () => {
  const page = await browser.newPage();
  page.setDefaultTimeout(WAIT_MS_MAX);
  await page.goto(demo.urls['us-east']);
  await page.getByRole('link', { name: 'API', exact: true }).click();
  for (const [method, path, status, part] of BASIC_ENDPOINTS)
    expect(await execute(page, method, path), `${method} ${path}`).toEqual({
      status,
      shown: expect.stringContaining(part),
    });
});

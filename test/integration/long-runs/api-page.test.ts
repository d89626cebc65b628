// @module-tag release/operations

import { type Browser, chromium, type Locator, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Demo, startDemo } from '../../support/demo.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import { WAIT_MS_MAX } from '../../support/timeouts.ts';

/** The endpoints of the README, each with the status and a part of the response that the page must show. */
const BASIC_ENDPOINTS = [
  ['GET', '/health/', '200', '"status": "ok"'],
  ['POST', '/kv/', '201', '"key": "example:cart:ada"'],
  ['GET', '/kv/{key}', '200', '"tea": 1'],
  ['PUT', '/kv/{key}', '200', '"key": "example:cart:ada"'],
  ['DELETE', '/kv/{key}', '204', 'meridian-session'],
  ['POST', '/replicate/', '200', '"applied": 1'],
  ['POST', '/replicate/sync', '200', '"partitionsCompared"'],
  ['GET', '/admin/metrics', '200', '"operationsPerSecond"'],
  ['POST', '/admin/rebalance', '200', 'No data would move'],
  ['GET', '/admin/regions', '200', '"ap-northeast"'],
] as const;

const SCREEN = { width: 1_440, height: 900 };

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

async function openPage(): Promise<Page> {
  const page = await browser.newPage({ viewport: SCREEN });
  page.setDefaultTimeout(WAIT_MS_MAX);
  await page.goto(demo.urls['us-east']);
  await page.getByRole('link', { name: 'API', exact: true }).click();
  return page;
}

async function tryOut(page: Page, method: string, path: string): Promise<Locator> {
  const call = page.locator(`.opblock-${method.toLowerCase()}`, { has: page.locator(`[data-path="${path}"]`) }).first();
  await call.locator('.opblock-summary-control').click();
  await call.getByRole('button', { name: 'Try it out' }).click();
  return call;
}

/** Clicks "Execute", and returns what the page shows of the response. */
async function execute(call: Locator): Promise<{ status: string; shown: string }> {
  await call.getByRole('button', { name: 'Execute' }).click();
  const response = call.locator('.live-responses-table .response');
  const status = await response.locator('.response-col_status').innerText();
  return { status, shown: await response.locator('.response-col_description').innerText() };
}

it('leads from / to the API page, where the ten basic examples work in order, and each fits two screens', async () => {
  const page = await openPage();
  const firstGroup = page.locator('.opblock-tag-section').first();
  await firstGroup.waitFor();
  expect(await firstGroup.locator('.opblock').count()).toBe(BASIC_ENDPOINTS.length);
  for (const [method, path, status, part] of BASIC_ENDPOINTS) {
    const call = await tryOut(page, method, path);
    expect(await execute(call), `${method} ${path}`).toEqual({ status, shown: expect.stringContaining(part) });
    expect.soft((await call.boundingBox())?.height, `${method} ${path}`).toBeLessThan(2 * SCREEN.height);
    await call.locator('.opblock-summary-control').click();
  }
  expect((await fetch(`${demo.urls['us-east']}/kv/example:cart:ada`)).status).toBe(404);
});

it('shows optional headers and possible responses on request, and never hides a header that it sends', async () => {
  const call = await tryOut(await openPage(), 'PUT', '/namespaces/{ns}/kv/{key}');
  const headers = call.locator('[data-param-in=header]:visible');
  expect(await headers.count()).toBe(0);
  await call.getByLabel('Show optional headers').check();
  await call.getByPlaceholder('X-Request-Id').fill('from-the-page');
  await call.locator('[data-param-name=Meridian-Receipt] select').selectOption('1');
  await call.getByLabel('Show optional headers').uncheck();
  expect(await headers.count()).toBe(2);
  expect((await execute(call)).shown).toMatch(/meridian-receipt.*x-request-id: from-the-page/s);

  const storeFull = call.locator('[data-code="507"]');
  expect(await storeFull.isVisible()).toBe(false);
  await call.getByLabel('Show all possible responses').check();
  expect(await storeFull.isVisible()).toBe(true);
});

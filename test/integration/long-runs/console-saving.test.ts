// @module-tag ci

import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { answerDialog, button, link, useChromium } from '../../support/console-browser.ts';
import { type Demo, startDemo } from '../../support/demo.ts';
import { eventually } from '../../support/eventually.ts';

const chromium = useChromium(() => Object.values(demo.urls));
let demo: Demo;
beforeAll(async () => {
  demo = await startDemo({ wan: { rttMs: 10 } });
  await demo.waitUntilConnected();
  await client().putNamespace('lww', { conflict: 'lww' });
  await client().putNamespace('exact', { mode: 'strong' });
});
afterAll(() => demo?.remove());

const client = (namespace = 'default') => demo.client('us-east', { namespace });
const editor = (page: Page) => page.getByLabel('Value', { exact: true });
const openKey = (key: string, namespace?: string) => chromium.openKey(demo.urls['us-east'], key, namespace);
const storedText = async (key: string) => Buffer.from((await client().getRaw(key))?.bytes ?? []).toString();

async function save(page: Page): Promise<void> {
  await button(page, 'Save').click();
  await button(page, 'Cancel').waitFor({ state: 'detached' });
}

/** Holds the page's writes back until `release` is called, and counts them. */
async function holdWrites(page: Page) {
  const { promise, resolve } = Promise.withResolvers<void>();
  const writes = { count: 0, release: resolve };
  await page.route(/\/kv\b/, async (route) => {
    if (route.request().method() !== 'GET') {
      writes.count++;
      await promise;
    }
    await route.continue();
  });
  return writes;
}

async function writeConflict(key: string, here: string, there: string): Promise<void> {
  await demo.isolate('eu-central');
  await client().putText(key, here);
  await demo.client('eu-central').putText(key, there);
  await demo.heal();
  await eventually(async () => (await client().get(key))?.conflict, { what: 'the conflict' });
}

it.each(['default', 'lww', 'exact'])('keeps a TTL that is set while a save is on its way, in %s', async (namespace) => {
  await client(namespace).put('ttl', 1);
  const page = await openKey('ttl', namespace);
  await editor(page).fill('2');
  const writes = await holdWrites(page);
  await button(page, 'Save').click();
  await client(namespace).touch('ttl', 600);
  writes.release();
  await page.getByText('Another client changed this key').waitFor();
  expect(await client(namespace).get('ttl')).toMatchObject({ value: 1, expiresAt: expect.any(String) });
  expect(await editor(page).inputValue()).toBe('2');
});

it.each(['Save', 'Delete'])("keeps another region's newer value under lww, after %s", async (action) => {
  await client('lww').put(action, 1);
  const page = await openKey(action, 'lww');
  await (action === 'Save' ? editor(page).fill('2') : button(page, 'Delete this key').click());
  const writes = await holdWrites(page);
  await button(page, action).click();
  await demo.client('eu-central', { namespace: 'lww' }).put(action, 3);
  await eventually(async () => (await client('lww').get(action))?.value === 3, { what: 'the newer value' });
  writes.release();
  await page.getByText('Another client changed this key').waitFor();
  expect((await client('lww').get(action))?.value).toBe(3);
});

it.each(['default', 'lww', 'exact'])('writes once, and keeps what is typed meanwhile, in %s', async (namespace) => {
  await client(namespace).put('typing', 1);
  const page = await openKey('typing', namespace);
  await editor(page).fill('2');
  const writes = await holdWrites(page);
  await button(page, 'Save').dblclick();
  await editor(page).fill('23');
  writes.release();
  await button(page, 'Save').click({ trial: true });
  expect([writes.count, await editor(page).inputValue()]).toEqual([1, '23']);
  expect(await page.locator('article .failure').allInnerTexts()).toEqual([]);
  await save(page);
  expect(await client(namespace).get('typing')).toMatchObject({ value: 23, conflict: false });
});

it('keeps a sibling once, with its exact text', async () => {
  await writeConflict('kept', '{"z":1,"2":"\\u00e9"}', '{"y":2}');
  const page = await openKey('kept');
  const writes = await holdWrites(page);
  const keep = page.locator('section', { hasText: '"z"' }).getByRole('button', { name: 'Keep this' });
  await keep.dblclick();
  await keep.press('Enter');
  writes.release();
  await editor(page).waitFor();
  expect([writes.count, await storedText('kept')]).toEqual([1, '{"z":1,"2":"\\u00e9"}']);
  const entry = await client().get('kept');
  expect([entry?.conflict, entry?.contentType]).toEqual([false, undefined]);
});

it('does not offer to combine values that have no parts', async () => {
  await writeConflict('colour', '"red"', '"blue"');
  const page = await openKey('colour');
  await button(page, 'Keep this').first().waitFor();
  expect(await button(page, 'Combine them').count()).toBe(0);
});

it.each([
  ['text/plain', '\ufeffone\r\nOLD\r\n'],
  ['application/json', '{"z":1.0,"20":"\\u00e9\\/","3":"OLD","z":2}'],
  ['application/json', '{\r\n\t"z": 1, "20": "OLD"\r\n}'],
  ['application/ld+json', '{"b": 1, "1": "OLD"}\n'],
])('changes only the typed word in the %s %j', async (contentType, text) => {
  await client().putRaw('exact', Buffer.from(text), contentType);
  const before = await client().getRaw('exact');
  const page = await openKey('exact');
  await editor(page).fill((await editor(page).inputValue()).replace('OLD', 'NEW'));
  await save(page);
  expect(await storedText('exact')).toBe(text.replace('OLD', 'NEW'));
  expect((await client().getRaw('exact'))?.contentType).toBe(before?.contentType);
});

it('does not offer to edit a text with mixed line breaks', async () => {
  await client().put('mixed', 'one\r\ntwo\n', { contentType: 'text/plain' });
  const page = await openKey('mixed');
  await page.getByText('a browser would change its line breaks').waitFor();
  expect(await editor(page).count()).toBe(0);
});

it('asks before it discards a draft, but not for a new search', async () => {
  for (const key of ['draft', 'drawn']) await client().put(key, key);
  const page = await openKey('draft');
  await editor(page).fill('"typed"');
  await page.getByLabel('Prefix', { exact: true }).fill('dra');
  await page.waitForURL(/=dra(&|$)/);
  const url = page.url();
  for (const leave of [
    () => link(page, 'drawn').click(),
    () => link(page, 'eu-central').click(),
    () => button(page, 'Overview').click(),
    () => button(page, 'New key').click(),
    () => page.getByLabel('Namespace').selectOption('lww'),
    () => page.evaluate('history.back()'),
    () => page.evaluate('location.reload()'),
  ]) {
    await answerDialog(page, 'dismiss', leave);
    await expect.poll(() => page.url()).toBe(url);
    expect(await editor(page).inputValue()).toBe('"typed"');
    expect(await page.getByLabel('Namespace').inputValue()).toBe('default');
  }
  await answerDialog(page, 'accept', () => link(page, 'drawn').click());
  await expect.poll(() => editor(page).inputValue()).toBe('"drawn"');
});

it('keeps the text for a new key when another client creates it first', async () => {
  const page = await openKey('raced');
  await editor(page).fill('typed');
  await client().put('raced', 1);
  await page.getByText('Never expires.').waitFor();
  expect(await editor(page).first().inputValue()).toBe('typed');
});

it('does not take the second click of a double click for a confirmation', async () => {
  await client().put('double:1', 1);
  const page = await openKey('double:1');
  await page.getByLabel('Prefix', { exact: true }).fill('double:');
  await button(page, 'Delete all keys with this prefix').click();
  const writes = await holdWrites(page);
  await button(page, 'Delete').hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await button(page, 'Cancel').click();
  expect([writes.count, (await client().get('double:1'))?.value]).toEqual([0, 1]);
});

it('keeps a value that arrives while a delete awaits its confirmation', async () => {
  await client().put('confirming', 1);
  const page = await openKey('confirming');
  await button(page, 'Delete this key').click();
  await client().put('confirming', 2);
  await expect.poll(() => editor(page).inputValue(), { timeout: 10_000 }).toBe('2');
  await button(page, 'Delete').click();
  await page.getByText('Another client changed this key').waitFor();
  expect((await client().get('confirming'))?.value).toBe(2);
});

it('shows that a delete has lost to a write in another region', async () => {
  await client().put('lost', 1, { consistency: 'quorum' });
  await eventually(() => demo.client('eu-central').get('lost'), { what: 'the key in eu-central' });
  const page = await openKey('lost');
  await button(page, 'Delete this key').click();
  await demo.isolate('eu-central');
  await demo.client('eu-central').put('lost', 2);
  await button(page, 'Delete').click();
  await page.getByText('This key has no value.').waitFor();
  await demo.heal();
  await page.locator('article .warning', { hasText: /delete/i }).waitFor();
  expect(await editor(page).inputValue()).toBe('2');
});

// @module-tag ci

import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Demo, startDemo } from '../../support/demo.ts';
import { type Firefox, startFirefox } from '../../support/firefox.ts';

/** WebDriver's code for the Enter key. */
const ENTER = '\uE007';

let demo: Demo;
let firefox: Firefox;
beforeAll(async () => {
  firefox = await startFirefox();
  demo = await startDemo({ wan: { rttMs: 10 } });
  await demo.waitUntilConnected();
});
afterAll(() => Promise.all([firefox?.stop(), demo?.remove()]));
afterEach(() => expect(firefox.errors).toEqual([]));

const button = (name: string): string => `//button[.="${name}" and not(@disabled)]`;
const text = (part: string): string => `//main//*[contains(., "${part}")]`;
const open = (fragment: string): Promise<void> => firefox.goto(`${demo.urls['us-east']}/console/${fragment}`);

it('draws every view', async () => {
  await open('');
  await firefox.waitFor(text('3 regions are connected.'));
  await firefox.waitFor(text('us-east-1 holds all keys'));
  await firefox.click(button('Requests'));
  await firefox.waitFor(text('Slowest requests'));
  await firefox.click(button('Backups'));
  await firefox.waitFor(text('No store has been backed up'));
  await firefox.click(button('Keys'));
  await firefox.waitFor('//*[@role="status" and .="Live"]');
});

it('follows a change, and saves only what was typed, once', async () => {
  const client = demo.client('us-east');
  await open('#Keys?key=note');
  await firefox.waitFor(text('This key has no value.'));
  await demo.client('eu-central').put('note', 'one\r\ntwo', { contentType: 'text/plain' });
  await firefox.waitFor(text('Never expires.'));
  await firefox.click('//textarea');
  await firefox.type(`${ENTER}three`);
  await firefox.click(button('Save'), 2);
  await firefox.waitFor('//article[not(.//button[.="Cancel"])]');
  expect(await client.get('note')).toMatchObject({ value: 'one\r\ntwo\r\nthree', conflict: false });
});

it('deletes a prefix after a confirmation', async () => {
  const client = demo.client('us-east');
  await client.put('old:1', 1);
  await open('#Keys?prefix=old:');
  await firefox.click(button('Delete all keys with this prefix'), 2);
  await firefox.waitFor(text('Delete 1 key with the prefix old: in all regions?'));
  expect(await client.get('old:1')).toBeDefined();
  await firefox.click(button('Delete'));
  await firefox.waitFor(text('No matching keys.'));
  expect(await client.get('old:1')).toBeUndefined();
});

// @module-tag ci

import { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest({ regions: { 'us-east': 1, 'eu-central': 2 } });
const client = () => new MeridianClient({ endpoint: node.endpoint });
const run = async (...args: string[]) =>
  (await runCommand(['inspect', ...args], { env: { MERIDIAN_ENDPOINT: node.endpoint } })).out;

it('shows the clock and the value of each replica, as text', async () => {
  await client().putRaw('a\u001b[2J', Buffer.from('one\n\u001b[31mtwo'), 'text/plain');
  const out = await run('a\u001b[2J');
  expect(out).toMatch(/current +\S+:\d+ +none +"one\\n/);
  expect(out).not.toContain('\u001b');
  expect(await run('missing')).toContain('no record');
});

it('cuts a large value between characters, and encodes binary values', async () => {
  await client().putRaw('large', Buffer.from('€'.repeat(100_000)), 'text/plain');
  await client().putRaw('binary', Uint8Array.of(255, 0), 'image/png');
  const firstValue = async (key: string) =>
    JSON.parse(await run(key, '--json')).replicas.find(({ state }: { state: string }) => state === 'current').copy
      .values[0];
  expect(await firstValue('large')).toMatchObject({ preview: '€'.repeat(341), isTruncated: true, bytes: 300_000 });
  expect(await firstValue('binary')).toMatchObject({ preview: '/wA=', encoding: 'base64', isTruncated: false });
  const { items } = await client().listPage({ start: 'b', values: false, sizes: true });
  expect(items.map(({ bytes }) => bytes)).toEqual([2, 300_000]);
});

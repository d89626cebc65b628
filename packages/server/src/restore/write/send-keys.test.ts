import { Readable } from 'node:stream';
import { MeridianRequestError } from '@meridian/client/api/errors';
import { encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';
import { applied, value } from '@meridian/core/consensus/paxos/register.testing';
import { dot, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import type { BackupKey } from '../merge/merged-rows.ts';
import { sendKeys } from './send-keys.ts';

async function send(keys: readonly BackupKey[]) {
  const chunks: (readonly object[])[] = [];
  const write = async (records: readonly object[]) => {
    chunks.push(records);
    return { written: 1, kept: 2, expired: 3, postponed: 4, keptKeys: [`of chunk ${chunks.length}`] };
  };
  return { chunks, counts: await sendKeys(Readable.from(keys), write, () => {}) };
}

it.each([
  [501, 1, [500, 1]],
  [4, 512 * 1024, [2, 2]],
])('sends %i values of %i bytes in chunks of %j, and adds up the results', async (length, bytes, sizes) => {
  const values = [sibling(dot('us.a', 1), 1, { body: new Uint8Array(bytes) })];
  const { chunks, counts } = await send(Array.from({ length }, (_none, at) => ({ key: `${at}`, values })));
  expect(chunks.map((chunk) => chunk.length)).toEqual(sizes);
  const keptKeys = ['of chunk 1', 'of chunk 2'];
  expect(counts).toEqual({ written: 2, kept: 4, expired: 6, postponed: 8, keptKeys });
});

it('splits a chunk that a proxy rejects as too large', async () => {
  const keys = Array.from({ length: 7 }, (_none, at) => ({ key: `${at}`, values: [sibling(dot('us.a', 1), 1)] }));
  const write = async ({ length }: readonly object[]) => {
    if (length > 2) throw new MeridianRequestError(413, 'HTTP_413', 'Too large.');
    return { written: length, kept: 0, expired: 0 };
  };
  expect(await sendKeys(Readable.from(keys), write, () => {})).toEqual({ written: 7, kept: 0, expired: 0 });
});

it('sends a value with its type, its expiry and the writes that it includes', async () => {
  const { chunks } = await send([
    { key: 'a', values: [sibling(dot('us.a', 1), 1, { expiresAtMs: 9 })], includes: vector({ 'us.a': 3 }) },
  ]);
  expect(chunks).toEqual([
    [{ key: 'a', values: [{ body: 'AQ==', contentType: 'text/plain', expiresAtMs: 9 }], includes: { 'us.a': 3 } }],
  ]);
});

it('sends the idempotency keys of a deleted strong key', async () => {
  const past = value(9, { requests: [applied('order', 1)] });
  const { chunks } = await send([{ key: 'a', values: [], past }]);
  expect(chunks).toEqual([[{ key: 'a', values: [], past: Buffer.from(encodeRegisterValue(past)).toString('base64') }]]);
});

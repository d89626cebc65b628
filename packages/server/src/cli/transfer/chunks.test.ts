import { Readable } from 'node:stream';
import type { BatchResult } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import { CHUNK_BYTES_MAX, groupIntoChunks } from './chunks.ts';
import { Failures } from './failures.ts';
import { sendChunk } from './send-chunk.ts';

const rowsOf = (sizes: readonly number[]) =>
  sizes.map((size, line) => ({ line, key: `k${line}`, operation: 'x'.repeat(size) }));

/** Sends two rows to a node that gives these responses, and the last one from then on. */
async function sent(...responses: (readonly BatchResult[])[]) {
  const client = { batchTexts: async () => (responses.length > 1 ? responses.shift() : responses[0]) };
  const sending = {
    written: 0,
    replaced: 0,
    expired: 0,
    inFlightMax: 1,
    pause: async () => {},
    onRateLimited: () => {},
  };
  const failed = await sendChunk(client as unknown as MeridianClient, rowsOf([1, 1]), sending);
  return { ...sending, failed };
}

const UNAVAILABLE = { status: 503, code: 'QUORUM_UNAVAILABLE' };

it('fills a chunk up to its size, and gives a larger row its own', async () => {
  const rows = Readable.from(rowsOf([CHUNK_BYTES_MAX + 1, CHUNK_BYTES_MAX - 1, 1, 1]));
  const chunks = await Readable.from(
    groupIntoChunks(
      rows,
      () => 0,
      () => undefined,
    ),
  ).toArray();
  expect(chunks.map((chunk) => chunk.rows.length)).toEqual([1, 2, 1]);
});

it('hands back a row that never gets through, and does not count a retry as a replacement', async () => {
  const first = [{ status: 200 }, UNAVAILABLE];
  expect(await sent(first, [UNAVAILABLE])).toMatchObject({
    written: 1,
    failed: [{ row: { key: 'k1' }, isTemporary: true }],
  });
  expect(await sent(first, [{ status: 200 }])).toMatchObject({ written: 2, replaced: 1, failed: [] });
});

it('tells an expired row from an invalid one', async () => {
  const invalid = { status: 400, code: 'INVALID_BODY', detail: 'No.' };
  const rejections = [{ ...invalid, reason: 'expired' }, invalid];
  expect(await sent(rejections)).toMatchObject({ written: 0, expired: 1, failed: [{ detail: 'No.' }] });
});

it('does not trust a response that lacks results', async () => {
  await expect(sent([{ status: 201 }])).rejects.toThrow('NOT_MERIDIAN');
});

it('prints the first five rows that fail, and counts all', async () => {
  const said: string[] = [];
  const failures = new Failures(
    undefined,
    async () => undefined,
    async (line) => void said.push(line),
  );
  for (let line = 1; line <= 7; line++) await failures.saveAndReport({ line }, 'BAD', 'no', '');
  expect([failures.count, ...said.slice(4)]).toEqual([7, 'line 5: no (BAD)', expect.stringContaining('add --errors')]);
});

import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import type { Observer } from '../contract/dependencies.ts';
import type { ReturnedValue } from '../contract/live-key.ts';
import { planRestore } from '../plan/plan-restore.ts';
import { writeSegment } from '../segments.testing.ts';
import { batchesOf, haveSameValues, verifyRestoredKeys } from './compare-reads.ts';

const AT_MS = 1_767_225_600_000;
const observer: Observer = { warn: async () => {}, progress: () => ({ update: () => {}, stop: () => {} }) };
const stored = (store: string, timeMs: number, text: string) =>
  sibling(dot(store, 1), timeMs, { body: Buffer.from(text), contentType: 'application/json' });
const [PAID, OPEN] = [
  { value: { is: 'paid' }, expiresAtMs: null },
  { value: 'open', expiresAtMs: null },
];

it.each<[string, readonly ReturnedValue[], boolean]>([
  ['the same values', [PAID, OPEN], true],
  ['another winner', [OPEN, PAID], false],
  ['a value less', [PAID], false],
  ['a value more', [PAID, OPEN, { ...OPEN, value: 1 }], false],
  ['no value', [], false],
  ['a TTL', [PAID, { ...OPEN, expiresAtMs: 2 * AT_MS }], false],
  ['another type', [PAID, { ...OPEN, contentType: 'text/plain' }], false],
])('compares a backup with reads that return %s', async (_what, answered, isEqual) => {
  const backup = new SimulatedTarget();
  const order = record([stored('eu.abc', 1, '"open"'), stored('us.abc', 2, '{ "is": "paid" }')]);
  await writeSegment(backup, { atMs: AT_MS }, { order });
  const source = { backup, nowMs: AT_MS, scratchDirectory: tmpdir() };
  const plan = await planRestore(source, { kind: 'all' }, { cluster: undefined, observer });
  const found = await verifyRestoredKeys(plan, { read: async () => [answered], nowMs: () => AT_MS }, observer);
  await plan.rows.close();
  expect(found).toMatchObject({ isEqual });
});

it('compares bytes exactly, and takes no text for them', () => {
  const contentType = 'text/plain';
  const bytes = sibling(dot('us.a', 1), 1, { body: Uint8Array.of(255), contentType });
  const responses = [
    { value: '/w==', encoding: 'base64' },
    { value: '/g==', encoding: 'base64' },
    { value: '\ufffd' },
  ] as const;
  expect(responses.map((one) => haveSameValues([{ ...one, contentType, expiresAtMs: null }], [bytes]))).toEqual([
    true,
    false,
    false,
  ]);
});

it.each([
  [501, 1, [500, 1]],
  [4, 512 * 1024, [2, 2]],
  [1, 2_000_000, [1]],
])('reads %i values of %i bytes in batches of %j', async (length, bytes, sizes) => {
  const batches = await Readable.from(batchesOf(Array.from({ length }), () => bytes)).toArray();
  expect(batches.map((batch: readonly unknown[]) => batch.length)).toEqual(sizes);
});

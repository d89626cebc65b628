import type { Checkpoint } from '@meridian/core/replication/watch/checkpoint';
import { expect, it } from 'vitest';
import { createKeyedSeal } from '../../adapters/system/keyed-seal.ts';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { Cursors } from './cursors.ts';

const cursorsWith = (secret: number) => new Cursors(createKeyedSeal(new Uint8Array(32).fill(secret)), xxh3Hashes);
const cursors = cursorsWith(1);
const TAG = cursors.computeScopeTag('shop', { text: 'a/', isPrefix: true });
const INVALID = expect.objectContaining({ code: 'INVALID_CURSOR' });
const CHECKPOINT = {
  namespace: 'shop.1',
  isLww: true,
  clusterFileFingerprint: 1,
  epoch: 2,
  assignmentHash: 3,
  ids: ['ap-1.a', 'eu-1.a', 'us-1.a'],
  offsets: new Map([
    ['eu-1.a', { sequence: 0, timeMs: 4, expiredUpTo: 5, untracedRemovalTimeSum: 0, initialScanFrom: 'a/é' }],
    ['us-1.a', { sequence: 6, timeMs: 7, expiredUpTo: 8, untracedRemovalTimeSum: null, initialScanFrom: null }],
  ]),
  watermark: { epoch: 0, sequences: new Map([['ap-1.a', 0]]) },
  lastPartialExpiryMs: 9,
} as unknown as Checkpoint;

it.each([CHECKPOINT, { ...CHECKPOINT, isLww: false, watermark: undefined, lastPartialExpiryMs: undefined }])(
  'gives another node the whole checkpoint, if that has the same secret (%#)',
  (checkpoint) => {
    const text = cursors.encodeCursor(checkpoint, TAG);
    expect(cursorsWith(1).decodeCursor(text, TAG)).toEqual(checkpoint);
    expect(cursorsWith(2).decodeCursor(text, TAG)).toBeUndefined();
  },
);

it.each([
  ['namespace', 'bank', 'a/', true],
  ['prefix', 'shop', 'b/', true],
  ['kind of scope', 'shop', 'a/', false],
])('rejects the cursor of another %s', (_what, namespace, text, isPrefix) => {
  expect(() =>
    cursors.decodeCursor(cursors.encodeCursor(CHECKPOINT, TAG), cursors.computeScopeTag(namespace, { text, isPrefix })),
  ).toThrow(INVALID);
});

it("fits into nginx's default of 8 KiB for a header or a URL, with 99 stores of which two regions are read", () => {
  const ids = ['us-east', 'eu-central', 'ap-northeast'].flatMap((region) =>
    Array.from({ length: 33 }, (_none, at) => `${region}-${at + 1}.${'x'.repeat(16)}`),
  );
  const sequence = 10 ** 12;
  const offset = { sequence, timeMs: 2 * 10 ** 12, expiredUpTo: 0, untracedRemovalTimeSum: 0, initialScanFrom: null };
  const large = {
    ...CHECKPOINT,
    ids,
    offsets: new Map(ids.slice(0, 66).map((id) => [id, offset])),
    watermark: { epoch: 0, sequences: new Map(ids.map((id) => [id, sequence])) },
  };
  expect(cursors.encodeCursor(large as never, TAG).length).toBeLessThan(7_000);
});

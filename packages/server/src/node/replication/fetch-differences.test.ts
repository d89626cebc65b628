import { sameBytes } from '@meridian/core/base/bytes';
import type { NodeName } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { LARGE_BYTES } from '../runtime/limits.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import { buildDeltaResponse, fetchDifferences } from './fetch-differences.ts';

const [near, far, absent] = [storedKey('near'), storedKey('far'), storedKey('absent')];

it.each([
  ['a stream gets all rows, even without a base', 0, [near, far, absent]],
  ['any other caller gets only rows that differ little from its own', null, [near]],
])('%s', async (_title, stream, expected) => {
  const hashes = xxh3Hashes;
  const rows = new Map([
    [near, Uint8Array.of(1, 2)],
    [far, new Uint8Array(LARGE_BYTES)],
    [absent, Uint8Array.of(3)],
  ]);
  const call = vi.fn().mockImplementation(async (_node, _id, _timeout, { keys, heldRows }) =>
    buildDeltaResponse(
      { hashes },
      keys,
      heldRows,
      [...rows].filter(([key]) => keys.includes(key)),
    ),
  );
  const readAllBytes = vi.fn().mockResolvedValue([Uint8Array.of(1), Uint8Array.of(1), undefined]);
  const fetched = await fetchDifferences(
    stub({ hashes, calls: { call }, localStore: { readAllBytes }, peers: { get: () => undefined } }),
    'eu-1' as NodeName,
    [...rows.keys()],
    stream,
  );
  expect(fetched.map(([key, row]) => [key, sameBytes(row, rows.get(key)!)])).toEqual(
    expected.map((key) => [key, true]),
  );
});

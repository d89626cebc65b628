import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { storedKey } from '../store/context.testing.ts';
import { StreamBases } from './stream-bases.ts';

const EU = { node: 'eu-1' as NodeName, stream: 1 };
const AP = { node: 'ap-1' as NodeName, stream: 1 };

it('keeps the newest base of a key, for the stream that it has crossed', () => {
  const [bases, key] = [new StreamBases(), storedKey('a')];
  for (const sequence of [1, 3, 2]) bases.keepIfNewer(EU, key, { row: Uint8Array.of(sequence), sequence });
  expect([EU, AP, { ...EU, stream: 2 }].map((name) => bases.get(name, key)?.sequence)).toEqual([
    3,
    undefined,
    undefined,
  ]);
});

it('keeps the latest 32 MiB, and counts a row once for all followers', () => {
  const [bases, row] = [new StreamBases(), new Uint8Array(15 * 1024 * 1024)];
  for (const key of 'abc') for (const name of [EU, AP]) bases.keep(name, storedKey(key), { row, sequence: 1 });
  expect('abc'.split('').filter((key) => bases.get(EU, storedKey(key)))).toEqual(['b', 'c']);
});

import { describe, expect, it } from 'vitest';
import type { PartitionBy } from '../../base/hash-tag.ts';
import { endOfNamespace, type NamespaceId, recordKey } from '../../base/ids.ts';
import { testHash } from './hash.testing.ts';
import { isInOnePartition, PARTITIONS, partitionOf } from './partition.ts';

const key = recordKey('carts.1' as NamespaceId, 'k');

describe('partitionOf', () => {
  it('is the top 10 bits of the hash', () => {
    expect(partitionOf(() => 0n, key, 'key')).toBe(0);
    expect(partitionOf(() => (1n << 54n) - 1n, key, 'key')).toBe(0);
    expect(partitionOf(() => 1n << 54n, key, 'key')).toBe(1);
    expect(partitionOf(() => (1n << 64n) - 1n, key, 'key')).toBe(PARTITIONS - 1);
  });

  it('hashes the namespace with the key', () => {
    const seen: string[] = [];
    partitionOf(
      (text) => {
        seen.push(text);
        return 0n;
      },
      key,
      'key',
    );
    expect(seen).toEqual(['carts.1\0k']);
  });

  it('spreads keys over all partitions', () => {
    const counts = new Array<number>(PARTITIONS).fill(0);
    for (let at = 0; at < 20_480; at++) {
      counts[partitionOf(testHash, recordKey('carts.1' as NamespaceId, `user/${at}`), 'key')]! += 1;
    }
    expect(Math.min(...counts)).toBeGreaterThan(0);
    expect(Math.max(...counts)).toBeLessThan(60);
  });
});

it.each<[PartitionBy, string, string | undefined, boolean]>([
  ['tag', '{a}', '{a~', true],
  ['tag', 'cart:{a}:5', 'cart:{a};', true],
  ['tag', '}{a}{b}', '}{a}{c}', true],
  ['tag', '{a}', '{b}', false],
  ['tag', '{a}', undefined, false],
  ['tag', '{a', '{b', false],
  ['tag', '{}{a}', '{}{a~', false],
  ['key', '{a}', '{a~', false],
  ['namespace', '', undefined, true],
])('by %s, whether the keys from "%s" to %j are in one partition is %s', (partitionBy, from, to, expected) => {
  const id = 'carts.1' as NamespaceId;
  const end = to === undefined ? endOfNamespace(id) : recordKey(id, to);
  expect(isInOnePartition(recordKey(id, from), end, partitionBy)).toBe(expected);
});

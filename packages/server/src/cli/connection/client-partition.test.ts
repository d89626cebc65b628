import { partitionOf } from '@meridian/client/sending/partition';
import { type NamespaceId, recordKey } from '@meridian/core/base/ids';
import { partitionOf as partitionAtNode } from '@meridian/core/cluster/placement/partition';
import { expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';

it('the client computes the partitions that nodes do', () => {
  for (let length = 1; length <= 236; length++)
    for (const seed of [1, 2, 3]) {
      const key = Array.from({ length }, (_none, at) =>
        String.fromCharCode(33 + ((at * at * seed + length) % 90)),
      ).join('');
      expect(partitionOf('a.1', key), key).toBe(
        partitionAtNode(xxh3Hashes.text, recordKey('a.1' as NamespaceId, key), 'key'),
      );
    }
  expect(partitionOf('a.1', 'k'.repeat(237))).toBeUndefined();
});

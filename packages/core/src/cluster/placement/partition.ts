// Maps keys to partitions. A namespace's `partitionBy` selects what is hashed: the whole `key`, only its hash `tag`
// (the `7` in `cart:{7}:items`), or only the `namespace`. `undefined` means `key`.

import { hashedPartOf, type PartitionBy, partitioningPrefixOf } from '../../base/hash-tag.ts';
import { compareKeys, namespaceIdOf, plainKeyOf, type RecordKey, recordKey } from '../../base/ids.ts';
import { endOfPrefix } from './key-range.ts';

declare const brand: unique symbol;

/** A fixed slice of the hash space: 0 to 1,023. */
export type Partition = number & { readonly [brand]: 'Partition' };

/**
 * The number of partitions, which can never change in an existing cluster. 1,024 is large enough to balance 16 stores to within 5% of their
 * shares, and small enough that one digest per partition fits into one message.
 */
export const PARTITIONS = 1024;

export const ALL_PARTITIONS: readonly Partition[] = Array.from({ length: PARTITIONS }, (_none, at) => at as Partition);

/** An unsigned 64-bit hash, equal on every node (xxh3-64). Passed as an argument, because the core imports nothing. */
export type Hash64 = (text: string) => bigint;

const BITS_BELOW_PARTITION = 54n;

/** The partition of a key: the top 10 bits of a hash of its namespace and of the part of the key that `partitionBy` selects. */
export function partitionOf(hash: Hash64, key: RecordKey, partitionBy: PartitionBy | undefined): Partition {
  const hashesWholeKey =
    partitionBy === undefined || partitionBy === 'key' || (partitionBy === 'tag' && !key.includes('{'));
  const hashed = hashesWholeKey ? key : recordKey(namespaceIdOf(key), hashedPartOf(plainKeyOf(key), partitionBy));
  return Number(hash(hashed) >> BITS_BELOW_PARTITION) as Partition;
}

/** Whether all keys of a namespace from `from` up to, but not including, `to` have the same partition as `from`. */
export function isInOnePartition(from: RecordKey, to: RecordKey, partitionBy: PartitionBy | undefined): boolean {
  // The prefix that alone determines the partition, such as `cart:{7}` if keys are partitioned by hash tag.
  const prefix = partitioningPrefixOf(plainKeyOf(from), partitionBy);
  if (prefix === undefined) return false;
  const end = endOfPrefix(prefix);
  return end === undefined || compareKeys(to, recordKey(namespaceIdOf(from), end)) <= 0;
}

/** Which keys of a namespace are guaranteed to share a partition, and thus their replicas: none, those with the same hash tag, or all. */
export const PARTITION_BY = ['key', 'tag', 'namespace'] as const;
export type PartitionBy = (typeof PARTITION_BY)[number];

/**
 * The part of a key that determines its partition. A *hash tag* is the text between the first "{" and the next
 * "}", as in Redis Cluster. A key with no hash tag, or an empty one, is hashed whole.
 */
export function hashedPartOf(key: string, partitionBy: PartitionBy): string {
  if (partitionBy !== 'tag') return partitionBy === 'key' ? key : '';
  const open = key.indexOf('{');
  const close = open < 0 ? -1 : key.indexOf('}', open + 1);
  return close > open + 1 ? key.slice(open + 1, close) : key;
}

/**
 * The shortest prefix of a key that gives all keys with that prefix the same partition. `undefined` if there is none.
 * With `tag`, this is `cart:{7}` for the key `cart:{7}:items`.
 */
export function partitioningPrefixOf(key: string, partitionBy: PartitionBy | undefined): string | undefined {
  if (partitionBy === 'namespace') return '';
  const hasTag = partitionBy === 'tag' && hashedPartOf(key, partitionBy) !== key;
  return hasTag ? key.slice(0, key.indexOf('}', key.indexOf('{')) + 1) : undefined;
}

import type { RecordKey } from '../../base/ids.ts';

declare const brand: unique symbol;

/** A fixed slice of the hash space: 0 to 1,023. */
export type Partition = number & { readonly [brand]: 'Partition' };

/**
 * The number of partitions, which can never change in an existing cluster. 1,024 is large enough to balance 16 stores to within 5% of their
 * shares, and small enough that one digest per partition fits into one message.
 */
export const PARTITIONS = 1024;

/** An unsigned 64-bit hash, equal on every node (xxh3-64). Passed as an argument, because the core imports nothing. */
export type Hash64 = (text: string) => bigint;

const BITS_BELOW_PARTITION = 54n;

/** The partition of a key, which is the top 10 bits of its hash. */
export function partitionOf(hash: Hash64, key: RecordKey): Partition {
  return Number(hash(key) >> BITS_BELOW_PARTITION) as Partition;
}

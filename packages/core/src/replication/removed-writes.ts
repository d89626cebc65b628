import { PARTITION_BY, type PartitionBy } from '../base/hash-tag.ts';
import type { StoreId } from '../base/ids.ts';
import { PARTITIONS, type Partition } from '../cluster/placement/partition.ts';
import { join, type VersionVector } from '../record/causality/version-vector.ts';

/**
 * Summarizes the writes of the records that a store has garbage-collected from one namespace. The version vector of a
 * new record starts from this summary (`baseRecordForNewKey`), so that it supersedes tombstones that other replicas
 * still have. Invariant: `removedWritesInPartition(summary, partition)` covers the version vector of every record that
 * was removed from that partition.
 *
 * The *scope* keeps new vectors small: if store A occurs only in records removed from partition 7, a new record in
 * partition 8 needs no entry for A. Filtering by the key's replicas would be simpler, but would miss the writes of
 * former replicas and of imported records, and so resurrect deleted values.
 */
export interface RemovedWrites {
  /** The join of the version vectors of all removed records. */
  readonly seen: VersionVector;
  /** Without a scope, all of `seen` applies to every partition. Releases up to 0.8.0 stored no scope. */
  readonly scope?: RemovalScope | undefined;
}

export interface RemovalScope {
  /** The method by which keys were mapped to partitions: by the whole key, by its hash tag, or by its namespace. */
  readonly by: PartitionBy;
  /** Per store id, a bitmap of the partitions in which the id has occurred. An id without an entry applies to every partition. */
  readonly partitions: ReadonlyMap<StoreId, bigint>;
}

/** The summary of one removed record, whose version vector is `seen`. */
export function summarizeRemovedRecord(seen: VersionVector, by: PartitionBy, partition: Partition): RemovedWrites {
  const bit = 1n << BigInt(partition);
  return { seen, scope: { by, partitions: new Map([...seen.keys()].map((id) => [id, bit])) } };
}

/** The writes that a new record in this partition must supersede. `partition` must be computed by the method in `scope.by`. */
export function removedWritesInPartition({ seen, scope }: RemovedWrites, partition: Partition): VersionVector {
  const bit = 1n << BigInt(partition);
  return new Map([...seen].filter(([id]) => ((scope?.partitions.get(id) ?? bit) & bit) !== 0n));
}

/** Combines `summaries` into one summary that covers all their records. */
export function mergeRemovedWrites(summaries: readonly RemovedWrites[]): RemovedWrites {
  const seen = summaries.reduce<VersionVector>((all, one) => join(all, one.seen), new Map());
  const by = summaries.findLast(({ scope }) => scope)?.scope?.by;
  if (by === undefined) return { seen };
  const partitions = new Map([...seen.keys()].map((id) => [id, 0n]));
  for (const one of summaries)
    for (const id of one.seen.keys()) {
      // Partitions that were computed by a different method are not comparable.
      // `before` and `more` are the id's bitmaps so far and in this summary. `undefined` means every partition.
      const [before, more] = [partitions.get(id), one.scope?.by === by ? one.scope.partitions.get(id) : undefined];
      if (before === undefined || more === undefined) partitions.delete(id);
      else partitions.set(id, before | more);
    }
  return partitions.size === 0 ? { seen } : { seen, scope: { by, partitions } };
}

/** A hexadecimal bitmap starts with this character. The alternative form, a list of partitions, has two base-32 digits per partition. */
const BITMAP_MARK = '#';
export const ENCODED_PARTITIONS_LENGTH_MAX = BITMAP_MARK.length + PARTITIONS / 4;

/** A scope as it is stored in a store's metadata, and sent between nodes. */
export type EncodedScope = readonly [by: PartitionBy, partitions: readonly (readonly [StoreId, string])[]];

export function encodeScope({ by, partitions }: RemovalScope): EncodedScope {
  return [by, [...partitions].map(([id, bits]) => [id, encodePartitions(bits)] as const)];
}

/**
 * Returns `undefined` for a scope that a later release has computed by an unknown method. Having no scope is always
 * safe, because every removed write then applies to every partition.
 */
export function decodeScope(encoded: EncodedScope | undefined): RemovalScope | undefined {
  if (!encoded) return undefined;
  const [by, entries] = encoded;
  if (!PARTITION_BY.includes(by)) return undefined;
  return { by, partitions: new Map(entries.map(([id, partitions]) => [id, decodePartitions(partitions)])) };
}

/** Encodes partitions as a bitmap or a list, whichever is shorter. In a large cluster, two stores share only a few partitions. */
function encodePartitions(bits: bigint): string {
  const bitmap = BITMAP_MARK + bits.toString(16);
  const digits = bits.toString(2);
  let listText = '';
  for (let at = digits.indexOf('1'); at >= 0 && listText.length < bitmap.length; at = digits.indexOf('1', at + 1))
    listText += (digits.length - 1 - at).toString(32).padStart(2, '0');
  return listText.length < bitmap.length ? listText : bitmap;
}

function decodePartitions(encoded: string): bigint {
  if (encoded.startsWith(BITMAP_MARK)) return BigInt(`0x${encoded.slice(BITMAP_MARK.length)}`);
  let bits = 0n;
  for (let at = 0; at < encoded.length; at += 2) bits |= 1n << BigInt(Number.parseInt(encoded.slice(at, at + 2), 32));
  return bits;
}

// The calls that compare stores, and that deal with removed, lost and restored rows.

import type { PartitionBy } from '../../base/hash-tag.ts';
import { ENCODED_PARTITIONS_LENGTH_MAX, type EncodedScope } from '../../replication/removed-writes.ts';
import {
  bytes,
  type Codec,
  constant,
  entry,
  type Fields,
  flag,
  list,
  nullable,
  optional,
  struct,
  text,
  unused,
  type ValueOf,
  wholeNumber,
} from '../codec.ts';
import { call, extra, marker } from '../declaration.ts';
import { floor, namespaceIds, recordKey, recordKeys, STORES_MAX, storeId, vector } from '../fields.ts';

export const INCOMPLETE_IDS_MAX = 1_000;
/** How many keys a report for operators names as examples. */
export const SAMPLE_KEYS_MAX = 5;
const sampleKeys = list(recordKey, SAMPLE_KEYS_MAX);

const scope: Codec<EncodedScope> = entry(
  text<PartitionBy>(16),
  list(entry(storeId, text(ENCODED_PARTITIONS_LENGTH_MAX)), STORES_MAX),
);

/** What a store has garbage-collected in one namespace. */
const removalSummary = struct({
  // Covers all removed registers.
  floor,
  // Covers all removed records.
  vector,
  // Limits entries of the vector to the partitions whose removed records had them.
  scope: optional(scope),
});
export type RemovalSummary = ValueOf<typeof removalSummary>;

/** A store's evidence that the store `accused` is incomplete: how many live keys that store lacks, and some of them. */
const accusation = struct({ accused: storeId, keys: wholeNumber, sampleKeys });
export type ReportedAccusation = ValueOf<typeof accusation>;

/** `next` is the key at which the count continues, if it has not reached the end of the store. */
const dropPreview = struct({ erased: wholeNumber, kept: wholeNumber, sampleKeys, next: nullable(recordKey) });
export type ReportedDropPreview = ValueOf<typeof dropPreview>;

/** Several calls share this number, and so begin like `absent`, as do their results. A marker tells them apart. */
const ABSENT = 10;
const NO_ABSENCES = { storeId: unused(''), claims: unused([]), areAbsent: unused([]) };

/** A call about the receiver's whole store. */
function storeCall<Of extends Fields, Result extends Fields>(fields: Of, result: Result) {
  return call(ABSENT, { keys: unused([]), ...fields }, struct({ ...NO_ABSENCES, ...result }));
}

export const REPAIR_CALLS = {
  /** Asks for the digests of a range of keys (replication/digests/range-digests.ts), to compare two stores. */
  digests: call(
    11,
    {
      after: recordKey,
      upTo: recordKey,
      keysPerDigest: wholeNumber,
      // A shared store first rereads some key ranges that it last scanned at least this long ago.
      spotCheckAgeMs: extra(113, wholeNumber),
    },
    // `upTo` is the last key that the digests cover.
    struct({ storeId, upTo: recordKey, digests: bytes }),
  ),
  /** Asks for a summary of what the store has garbage-collected in these namespaces. */
  removed: call(13, { namespaces: namespaceIds }, struct({ storeId, summaries: list(removalSummary, 100_000) })),
  /** Asks which of these keys the store has deleted and garbage-collected. */
  absent: call(
    ABSENT,
    { keys: recordKeys },
    struct({
      storeId,
      // A missing record proves a deletion only if the store had merged the write. These are the store's claims from
      // before it looked up the keys, or none if it cannot guarantee that its data is complete.
      claims: vector,
      // For each key, whether the store is a replica of the key but has no record of it.
      areAbsent: list(flag, 10_000),
    }),
  ),
  /** The sender lacks these keys. The receiver, which has them, finds out whether they were deleted or lost. */
  reportLacked: call(ABSENT, { keys: recordKeys, marker: marker(111, constant(true)) }, struct(NO_ABSENCES)),
  /** Starts a *refill*, in which a store that has lost rows bootstraps again. */
  startRefill: storeCall({ marker: marker(112, constant(true)) }, {}),
  /** Fails unless the receiver can vote. The sender is about to refill its own store, and cannot vote meanwhile. */
  ensureVoting: storeCall({ marker: marker(112, constant(false)) }, {}),
  /** Refills a store that may have got old rows back, and keeps the rows that its peers have deleted. */
  keepOldRows: storeCall({ marker: marker(150, constant(true)) }, {}),
  /** Like `keepOldRows`, but removes those rows. */
  dropOldRows: storeCall({ marker: marker(150, constant(false)) }, {}),
  /** Counts the rows, from this key on, that `dropOldRows` would remove. */
  previewDrop: storeCall({ from: marker(152, recordKey) }, { preview: dropPreview }),
  /** Asks for the receiver's evidence against incomplete stores. */
  accusations: storeCall(
    { marker: marker(151, constant(true)) },
    { accusations: list(accusation, INCOMPLETE_IDS_MAX) },
  ),
  /** The receiver was wrongly listed as incomplete under this id, and takes an id that is not listed. */
  clearAccusation: storeCall({ accused: marker(153, storeId) }, {}),
};

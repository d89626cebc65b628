// The calls that send, fetch and scan stored rows outside the replication streams.

import { KEY_BYTES_MAX } from '../../base/request-limits.ts';
import type { ResetReason } from '../../replication/watch/checkpoint.ts';
import { EXISTING, EXPIRED, type SourceOffset, WRITTEN } from '../../replication/watch/offset.ts';
import {
  bytes,
  type Codec,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  orUndefined,
  struct,
  text,
  type ValueOf,
  wholeNumber,
} from '../codec.ts';
import { call, extra, extraFlag, extraList } from '../declaration.ts';
import {
  key,
  namespaceId,
  recordKey,
  recordKeys,
  rows,
  sequence,
  stalenessMs,
  storeId,
  storeNames,
  timeline,
  transactionName,
  unusedTimeline,
  vector,
} from '../fields.ts';

export const CHANGED_KEYS_MAX = 16;
/** The maximum number of keys and prefixes in one `watch` call. */
export const WATCH_SCOPES_MAX = 64;

const heldRows = struct({
  // The number of the replication stream that is waiting for the rows. `null` if none is, as after `changedKeys`: the
  // response then omits rows whose deltas are large, and the stream delivers them later.
  stream: nullable(wholeNumber),
  // The block checksums of each key's row.
  sums: list(bytes, 1_000),
});
export type HeldRows = ValueOf<typeof heldRows>;

const RANGE_FIELDS = {
  from: recordKey,
  to: recordKey,
  rowsMax: wholeNumber,
  bytesMax: wholeNumber,
  // The store first waits for the writes of this session token.
  session: orUndefined(vector),
  // For a listing below the level `quorum`: the receiver may return `referrals`.
  takesReferrals: extraFlag(120),
};

const page = struct({
  storeId,
  rows,
  // Whether these are the last rows of the range.
  isComplete: flag,
  // Whether this response counts toward a read quorum.
  isCounted: flag,
  stalenessMs,
  // Set if and only if the page is for a listing, where it may cover more keys than it has rows.
  coverage: optional(
    struct({
      // `null` if the store has scanned the whole range.
      scannedUpTo: nullable(recordKey),
      // The writes of the deleted keys that were left out. The client's session token must cover them too.
      seen: vector,
    }),
  ),
  // The stores that have writes in the page's key range which the responding store has missed.
  referrals: optional(storeNames),
});

const watchOffset: Codec<SourceOffset> = struct({
  sequence,
  timeMs: wholeNumber,
  expiredUpTo: sequence,
  untracedRemovalTimeSum: nullable(wholeNumber),
  initialScanFrom: nullable(text(KEY_BYTES_MAX + 1)),
});

export const ROW_CALLS = {
  /** Asks a replica to merge rows durably. */
  merge: call(
    1,
    {
      rows,
      // In place of rows: the keys of changed records that are too large to send ahead of a blocked replication stream.
      // The receiver fetches each record as a delta against its own row, if that delta is small.
      changedKeys: extra(59, list(recordKey, CHANGED_KEYS_MAX)),
    },
    // How many rows changed something, and how many of those have conflicts after the merge.
    struct({ storeId, changed: wholeNumber, conflicts: wholeNumber }),
  ),
  /** Fetches the stored rows of a list of keys. */
  fetch: call(
    5,
    {
      keys: recordKeys,
      // The sender is about to commit an update of these keys as their decider.
      isDeciding: extraFlag(36),
      // Checksums of the sender's own rows for these keys, so that the response can send deltas.
      heldRows: extra(58, heldRows),
      // The sender's claims. It needs no row whose writes they cover.
      knownWrites: extra(173, vector),
    },
    rows,
  ),
  /** Reads a page of a range of keys. */
  scan: call(
    3,
    {
      ...RANGE_FIELDS,
      // Asks for hashes of the records instead of the records, for anti-entropy.
      isFingerprints: flag,
      // Set if and only if the page is for a listing: whether to leave out deleted keys.
      isWithoutDeleted: extra(11, flag),
    },
    page,
  ),
  /** Reads a page of a listing from the end of its range, in reverse order. */
  scanBack: call(15, { ...RANGE_FIELDS, isWithoutDeleted: flag }, page),
  /** Reads a page of changes for watchers. */
  watch: call(
    20,
    {
      namespace: namespaceId,
      // The expected id of the store.
      store: storeId,
      scopes: list(struct({ text: key, isPrefix: flag }), WATCH_SCOPES_MAX),
      // `null` requests the current offset.
      from: nullable(watchOffset),
      // How long to wait for a change.
      waitMs: wholeNumber,
      // Unavailable stores that hold none of the watched keys.
      unrelated: extraList(97, storeNames),
    },
    // A `WatchPage`.
    struct({
      reset: nullable(text<ResetReason>(16)),
      rows: list(
        struct({
          list: oneOf([WRITTEN, EXPIRED, EXISTING]),
          key: recordKey,
          sequence,
          timeMs: wholeNumber,
          record: bytes,
        }),
        100_000,
      ),
      to: watchOffset,
      isComplete: flag,
      clockMs: wholeNumber,
      watermark: vector,
      epoch: wholeNumber,
      waitedMs: wholeNumber,
      stalenessMs,
    }),
  ),
  /**
   * Asks a node of the same shared store for the serial number (`version`) and the name of the latest transaction that it
   * has seen there. This reveals a database that has lost commits.
   */
  latest: call(
    9,
    { timeline: extra(98, timeline), unusedTimeline: extra(101, unusedTimeline) },
    struct({ id: storeId, version: wholeNumber, transaction: transactionName }),
  ),
};

import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import type { KeySpan } from '../../../ports/store.ts';
import type { RunningRequest } from '../../runtime/deadline.ts';
import { LIST_BYTES_MAX } from '../../runtime/limits.ts';
import type { Hop, ListItem, ReturnedValue } from '../../service/key-values.ts';
import { remainingSpanFrom } from './direction.ts';
import type { ListingPageRequest } from './listing-pages.ts';
import type { ReferredStores } from './referred-pages.ts';

/** The state of one listing request. It is updated after each *page*: a run of rows that is read from the stores. */
export interface ListingProgress {
  readonly namespace: Namespace;
  readonly span: KeySpan;
  readonly isReverse: boolean;
  /** The position at which the first page starts. */
  readonly start: RecordKey;
  readonly limit: number;
  readonly withBodies: boolean;
  /** Whether an item includes all of its key's concurrent values, instead of only the winner. */
  readonly withConflicts: boolean;
  /** Whether to list only the keys that have a conflict. */
  readonly isOnlyConflicts: boolean;
  readonly options: RunningRequest;
  /**
   * Whether the listing is served at level `strong`. `options.level` is then `quorum`, because the pages are read from
   * a majority at both levels.
   */
  readonly isStrong: boolean;
  /** The client's session token. */
  readonly token: SessionToken;
  readonly items: ListItem[];
  /** The messages to other nodes so far, which the response reports. */
  readonly hops: Hop[];
  /** The stores that have failed during this listing. */
  readonly failedStores: Set<StoreName>;
  /** A store that has missed writes names the stores that have them. These were queried for that reason alone. */
  readonly referredStores: ReferredStores;
  /** The stores that have returned a page. */
  readonly respondedStores: Set<StoreName>;
  /**
   * Whether stores may omit the tombstones of a strong namespace from their pages. That is safe because a replica omits
   * only a tombstone that Paxos has chosen (`replication/quorums/listing-proof.ts`).
   */
  mayOmitDeleted: boolean;
  /** The position at which the next page starts. */
  edge: RecordKey;
  /** Whether the whole of `span` has been read. */
  isComplete: boolean;
  /** The size of the values in `items`. */
  bytes: number;
  /** The rounds of messages to other nodes so far. */
  rounds: number;
  /** The session token for the result: the client's token, plus the writes in the records of all keys listed so far. */
  resultToken: SessionToken;
  /** How far the pages read so far may lag behind the latest writes. `null` if that is unknown. */
  stalenessMs: number | null;
}

export function isFull({ items, limit, bytes }: ListingProgress): boolean {
  return items.length >= limit || bytes >= LIST_BYTES_MAX;
}

/**
 * Whether a key with these values belongs in the result. A key has a conflict if it has several values, or if a delete
 * or field removal was `overruled` by a concurrent write.
 */
export function belongsInResult({ isOnlyConflicts }: ListingProgress, values: readonly ReturnedValue[]): boolean {
  return isOnlyConflicts ? values.length > 1 || values[0]?.overruled !== undefined : values.length > 0;
}

export function buildPageRequest(
  progress: ListingProgress,
  rowsMax: number,
  stores: readonly StoreName[],
): ListingPageRequest {
  const { namespace, span, edge, isReverse, bytes, token, options, mayOmitDeleted } = progress;
  const { hops, failedStores, referredStores, rounds } = progress;
  return {
    namespace,
    span,
    ...remainingSpanFrom(span, edge, isReverse),
    isReverse,
    rowsMax,
    bytesMax: LIST_BYTES_MAX - bytes,
    token,
    options,
    // In an eventual namespace, a store may skip deleted records only if no other store is queried. With
    // several stores, one store's tombstone may be needed to hide another's stale value.
    mayOmitDeleted: mayOmitDeleted || (namespace.mode === 'eventual' && stores.length === 1),
    hops,
    failedStores,
    referredStores,
    round: rounds + 1,
  };
}

// The internal results of a read or write of one key, from which `node/kv/` builds the client's result.

import type { NodeName, RegionName, Sequence, StoreId } from '@meridian/core/base/ids';
import type { Context } from '@meridian/core/record/causality/context';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import type { Hop } from '../service/key-values.ts';

/** How a request was served: by which node, and with how many replicas and messages. */
export interface ServedBy {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly store: StoreId;
  /** How many replicas were asked, including this store. */
  readonly asked: number;
  /** How many of them responded. */
  readonly answered: number;
  /** The calls to other nodes. */
  readonly hops: readonly Hop[];
  /** How many sequential rounds of messages to other replicas the request took. */
  readonly rounds: number;
  /** Set if this store served a strong read alone, under a read lease. */
  readonly isByLease?: true | undefined;
  /** Set if this was an optimistic read. See `RequestOptions.allowsOptimisticRead`. */
  readonly isOptimistic?: true | undefined;
  /** Set if the read would have needed no messages at the key's decider. */
  readonly isDecidedElsewhere?: boolean | undefined;
}

export interface ReadOutcome extends ServedBy {
  readonly record: VersionedRecord | undefined;
  /**
   * The responding replica's claims from before the read. Set only if that replica is bootstrapped and has no record
   * of the key. While this store is bootstrapping, it uses the claims to find out which of its own values are deleted.
   * Say that this store holds write 70 of store A. If the replica had merged A's writes up to 90, yet has no record,
   * then that value was deleted.
   */
  readonly claimsBeforeRead?: VersionVector | undefined;
  /** An upper bound on how stale the result is. `null` if unknown. */
  readonly stalenessMs: number | null;
}

export interface WriteOutcome {
  readonly served: ServedBy;
  /** The key's record after the write, if this store applied the write. */
  readonly record?: VersionedRecord | undefined;
  /** The sequence of the write at the store that applied it. 0 if nothing was written. */
  readonly sequence: Sequence;
  /** The context to return to the client: the versions of the key that it has seen, including this write. */
  readonly context: Context;
  /** The counter's value after an increment, as a decimal string. */
  readonly counter?: string | undefined;
  /**
   * If nothing was written, as when a create found a value: the earlier writes in the key's record, which the client's
   * session token must now cover. Otherwise empty.
   */
  readonly seen: SessionToken;
  /** The timestamp of the key's latest write. */
  readonly timeMs: number;
  readonly expiresAtMs: number | null;
  /** Whether the key had a live value before. */
  readonly existed: boolean;
}

// The request and result types for a *page*: a batch of the changes that a store has after a watcher's *offset* (its
// read position in that store).

import type { NamespaceId, StoreId, StoreName } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { ResetReason } from '@meridian/core/replication/watch/checkpoint';
import type { RowOffset, SourceOffset } from '@meridian/core/replication/watch/offset';
import { ScopeIndex, type WatchScope } from '@meridian/core/replication/watch/scope';

/** The keys that a page is read for. `scopes` (watched keys and prefixes) may cover more keys than `has` accepts. */
export interface WantedKeys {
  readonly scopes: readonly WatchScope[];
  readonly has: (key: string) => boolean;
}

export interface PageRequest {
  readonly namespace: NamespaceId;
  readonly store: StoreId;
  readonly keys: WantedKeys;
  /** `null` requests only the store's current offset, without rows. */
  readonly from: SourceOffset | null;
  /** How long to wait if there is nothing new. */
  readonly waitMs: number;
  /** Stores that hold none of the keys. The page's watermark and staleness need not cover their writes. */
  readonly unrelated?: readonly StoreName[] | undefined;
}

/**
 * A stored row. Its `list` says why it is in the page: it was written, it has expired (at `timeMs`), or the initial
 * scan of all keys has found it.
 */
export interface PageRow extends RowOffset {
  readonly record: Uint8Array;
}

/** A store's changes after a given offset, for watchers. */
export interface WatchPage {
  /** Set if the store cannot report every change since that offset, so the watcher must start over. `rows` is empty. */
  readonly reset: ResetReason | null;
  readonly rows: readonly PageRow[];
  /** The offset after this page. */
  readonly to: SourceOffset;
  /** Whether a watcher at `to` has everything that is visible in the store. */
  readonly isComplete: boolean;
  /** The store's clock. It may be behind `to.timeMs`, if the watcher brought that time from another store. */
  readonly clockMs: number;
  /**
   * A sequence for each other store. 90 for store B means that this store had B's rows up to sequence 90 before it read
   * the page. After a complete page, the watcher could therefore switch to B, and resume there at 90.
   */
  readonly watermark: VersionVector;
  /** The store's layout epoch (the layout's version number) before it read the page. */
  readonly epoch: number;
  /** How long the store waited before it read the page. */
  readonly waitedMs: number;
  /** How stale the store was after the wait. `null` if unknown. */
  readonly stalenessMs: number | null;
}

export function toWantedKeys(scopes: readonly WatchScope[]): WantedKeys {
  const index = new ScopeIndex<true>();
  for (const scope of scopes) index.add(scope, true);
  return { scopes, has: (key) => index.has(key) };
}

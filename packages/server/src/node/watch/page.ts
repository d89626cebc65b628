// The request and result types for a *page*, and their wire encoding. A page is a batch of the changes that a store has
// after a watcher's *offset* (its read position in that store).

import type { NamespaceId, StoreId, StoreName } from '@meridian/core/base/ids';
import { WATCH, type WatchCall, type WatchOffset, type WatchResult } from '@meridian/core/protocol/calls';
import { EXTRA, type Extras, readExtraField, unrelatedStores } from '@meridian/core/protocol/extra-fields';
import type { Request } from '@meridian/core/protocol/messages';
import { vectorFromWire, vectorToWire } from '@meridian/core/protocol/vector-entries';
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

export function encodePageCall({ namespace, store, keys, from, waitMs }: PageRequest): WatchCall {
  const scopes = keys.scopes.map(({ text, isPrefix }) => [text, isPrefix] as const);
  return [WATCH, namespace, store, scopes, from && encodeOffset(from), waitMs];
}

/** Fields that are sent next to the call, and not in its tuple. */
export function encodePageExtras({ unrelated }: PageRequest): Extras {
  return unrelated?.length ? [[EXTRA.unrelatedStores, unrelated]] : [];
}

export function decodePageRequest(
  [, namespace, store, scopes, from, waitMs]: WatchCall,
  request: Request,
): PageRequest {
  const keys = toWantedKeys(scopes.map(([text, isPrefix]) => ({ text, isPrefix })));
  const unrelated = readExtraField(request, EXTRA.unrelatedStores, unrelatedStores);
  return { namespace, store, keys, from: from && decodeOffset(from), waitMs, unrelated };
}

export function encodePage({
  reset,
  rows,
  to,
  isComplete,
  clockMs,
  watermark,
  epoch,
  waitedMs,
  stalenessMs,
}: WatchPage): WatchResult {
  const wireRows = rows.map(
    ({ list, key, sequence, timeMs, record }) => [list, key, sequence, timeMs, record] as const,
  );
  return [
    reset,
    wireRows,
    encodeOffset(to),
    isComplete,
    clockMs,
    vectorToWire(watermark),
    epoch,
    waitedMs,
    stalenessMs,
  ];
}

export function decodePage([
  reset,
  wireRows,
  to,
  isComplete,
  clockMs,
  watermark,
  epoch,
  waitedMs,
  stalenessMs,
]: WatchResult): WatchPage {
  const rows = wireRows.map(([list, key, sequence, timeMs, record]) => ({
    list: list as RowOffset['list'],
    key,
    sequence,
    timeMs,
    record,
  }));
  return {
    reset,
    rows,
    to: decodeOffset(to),
    isComplete,
    clockMs,
    watermark: vectorFromWire(watermark),
    epoch,
    waitedMs,
    stalenessMs,
  };
}

/**
 * A watcher at an offset has the writes up to `sequence`, the expiries before `timeMs`, and those at exactly `timeMs`
 * up to the sequence `expiredUpTo`. Its initial key scan continues at `initialScanFrom`, unless that is `null`.
 * `untracedRemovalTimeSum` is a checksum that changes when the store removes a value without leaving a tombstone.
 */
function encodeOffset({
  sequence,
  timeMs,
  expiredUpTo,
  untracedRemovalTimeSum,
  initialScanFrom,
}: SourceOffset): WatchOffset {
  return [sequence, timeMs, expiredUpTo, untracedRemovalTimeSum, initialScanFrom];
}

function decodeOffset([
  sequence,
  timeMs,
  expiredUpTo,
  untracedRemovalTimeSum,
  initialScanFrom,
]: WatchOffset): SourceOffset {
  return { sequence, timeMs, expiredUpTo, untracedRemovalTimeSum, initialScanFrom };
}

// The service interfaces for importing records, running anti-entropy, refilling a store and reading the change feed.

import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { type PermissionRules, requiresOnCluster } from './permissions.ts';
import type { Caller, RequestOptions } from './request.ts';

export interface ImportService {
  /** Merges records that were exported from this or another cluster into the stored ones, as replication would. */
  importRecords(records: readonly PortableRecord[], options: RequestOptions): Promise<ReplicateResult>;
}

/**
 * Here and below, `auditAction` names a call in the audit log, and `auditTargetIndex` is the index of the argument
 * logged with it.
 */
export const IMPORT_PERMISSIONS: PermissionRules<ImportService> = {
  importRecords: requiresOnCluster('admin', { auditAction: 'import records' }),
};

export interface ComparisonService {
  /** Runs anti-entropy repair between this store and those of one region or of all regions, for one namespace or for all. */
  compareRegions(
    region: string | undefined,
    namespace: string | undefined,
    options: RequestOptions,
  ): Promise<SyncResult>;
}

export const COMPARISON_PERMISSIONS: PermissionRules<ComparisonService> = {
  compareRegions: requiresOnCluster('admin', { auditAction: 'compare regions', auditTargetIndex: 1 }),
};

export interface RefillService {
  /**
   * Makes a store that has lost rows copy its keys from the other replicas again. The store keeps its
   * existing rows. After a mismatch, it removes those that all other replicas have deleted. Resolves once copying has
   * started.
   * @throws INVALID_BODY for an unknown store; LAYOUT_CONFLICT if any store is down, or another is being bootstrapped
   */
  start(store: string, options: RequestOptions): Promise<StartedRefill>;
  /**
   * Ends a store's mismatch with a refill that removes none of its rows, and needs no other store.
   * @throws INVALID_BODY for an unknown store; LAYOUT_CONFLICT if the store is down, or has no mismatch
   */
  keepRows(store: string, options: RequestOptions): Promise<StartedRefill>;
  /**
   * Refills a store that got old rows back. The refill erases the keys that all other replicas lack. Stores that only
   * this store accuses of having lost rows stop being incomplete. Resolves once copying has started.
   * @throws the errors of `start`
   */
  dropRestored(store: string, options: RequestOptions): Promise<StartedRefill>;
  /**
   * Counts what `dropRestored` would erase, in one part of the store. Repeat it with each result's cursor.
   * @throws INVALID_BODY for an unknown store or an invalid cursor; LAYOUT_CONFLICT if a replica is down or bootstrapping
   */
  previewDrop(store: string, cursor: string | undefined, options: RequestOptions): Promise<DropPreview>;
  /** The open disputes of all serving stores. @throws REPLICA_UNAVAILABLE */
  disputes(options: RequestOptions): Promise<readonly Dispute[]>;
}

export interface SampleKey {
  readonly namespace: string;
  readonly key: string;
}

/** `store` has live keys that `missingAt` once had, and now lacks. They were lost there, or deleted and restored here. */
export interface Dispute {
  readonly store: StoreName;
  readonly missingAt: StoreName;
  /** How many such keys anti-entropy has found so far. */
  readonly keys: number;
  readonly samples: readonly SampleKey[];
}

export interface DropPreview {
  readonly store: StoreName;
  /** The number of keys that all other replicas lack. `samples` names some of them. */
  readonly erased: number;
  /** The number of keys that some replica lacks, but a third has. */
  readonly kept: number;
  readonly samples: readonly SampleKey[];
  /** `null` at the end of the store. */
  readonly cursor: string | null;
}

export interface StartedRefill {
  readonly store: StoreName;
}

export const REFILL_PERMISSIONS: PermissionRules<RefillService> = {
  start: requiresOnCluster('admin', { auditAction: 'refill store', auditTargetIndex: 0 }),
  keepRows: requiresOnCluster('admin', { auditAction: 'keep rows of store', auditTargetIndex: 0 }),
  dropRestored: requiresOnCluster('admin', { auditAction: 'drop restored rows', auditTargetIndex: 0 }),
  previewDrop: requiresOnCluster('admin'),
  disputes: requiresOnCluster('admin'),
};

export interface ChangeService {
  /**
   * The change feed: the records that changed in this store after the sequence `since`.
   * @throws CHANGES_FORGOTTEN if `since` is so old that the feed would miss keys that were garbage-collected
   */
  after(since: number, limit: number, namespace: string | undefined, caller: Caller): Promise<ChangesResult>;
}

export const CHANGE_PERMISSIONS: PermissionRules<ChangeService> = {
  after: requiresOnCluster('admin'),
};

/** A record as JSON, in the form that the change feed returns and an import accepts (the HTTP routes `/replicate/`). */
export interface PortableRecord {
  readonly namespace: string;
  readonly key: string;
  readonly vector: Readonly<Record<string, number>>;
  readonly siblings: readonly PortableSibling[];
  /**
   * The values that lost against a concurrent write under last-writer-wins. Each lost at `hiddenAtMs`, and stays in the
   * ledger until `keepUntilMs`.
   */
  readonly ledger?:
    | readonly (PortableSibling & { readonly hiddenAtMs: number; readonly keepUntilMs: number })[]
    | undefined;
  /**
   * Set if the key has partial updates: the whole record in an internal format, as base64. An import uses this field, and ignores
   * `siblings` and `ledger`. `siblings` has the values with the updates applied, for programs that read the feed.
   */
  readonly stored?: string | undefined;
}

/** One of a key's concurrent values. `store` and `sequence` are the dot of its write. */
export interface PortableSibling {
  readonly store: string;
  readonly sequence: number;
  readonly timeMs: number;
  /** The value in base64, or `null` for a tombstone. */
  readonly body: string | null;
  readonly contentType: string;
  /**
   * Absent for a plain value. If it is set, `body` is in an internal format:
   * - `part`: one store's subtotal of a counter;
   * - `overwrite`: a value or tombstone that was written over a counter, with the subtotals that its writer had seen;
   * - `lifetime`: a new expiry time for other siblings.
   */
  readonly kind?: 'part' | 'overwrite' | 'lifetime' | undefined;
  readonly expiresAtMs: number | null;
  /** The writer's session token: for each store, the highest sequence that the writer had seen. */
  readonly session?: Readonly<Record<string, number>> | undefined;
  /** Metadata that the write recorded for later merges, in an internal format, as base64. */
  readonly notes?: string | undefined;
}

export interface ReplicateResult {
  /** How many of the records changed what was stored. */
  readonly applied: number;
  /** How many of the records were already known. */
  readonly ignored: number;
  /** How many of the applied records left their key with more than one live value. */
  readonly concurrent: number;
}

export interface SyncResult {
  /** The compared stores that have lost rows, if any. A comparison does not copy those rows back. */
  readonly incompleteStores?: readonly string[];
  readonly partitionsCompared: number;
  readonly partitionsDifferent: number;
  readonly recordsSent: number;
  readonly recordsReceived: number;
  readonly tookMs: number;
}

export interface ChangesResult {
  readonly store: StoreId;
  readonly changes: readonly { readonly sequence: number; readonly record: PortableRecord }[];
  /** The sequence to pass as `since` in the next call. If `isComplete` is set, the store had no change after this sequence. */
  readonly upTo: number;
  readonly isComplete: boolean;
}

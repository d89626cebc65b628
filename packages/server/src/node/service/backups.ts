// The service interfaces for backup and restore, and the permissions that their calls require.

import type { NamespaceId, NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { BackedUpNamespace } from '@meridian/core/cluster/definitions/namespace-changes';
import type { RestoredMetadata } from '@meridian/core/consensus/paxos/restored-requests';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { BackupDestination } from '../../ports/backup-target.ts';
import type { NamespaceChange } from './namespaces.ts';
import { type PermissionRules, requiresOnCluster } from './permissions.ts';
import type { RequestOptions } from './request.ts';

/** The target (storage location) to which a backup is written. */
export interface BackupRequest extends BackupDestination {
  /**
   * Set if another cluster of the same name has written backups to this target, and this cluster replaces it.
   * This cluster's backups then count as the latest in the target.
   */
  readonly takeOver?: boolean | undefined;
}

export interface BackupService {
  /**
   * Starts an incremental backup to this target on every store that can be reached, and returns without waiting for it. A backup to the
   * same target that is already running continues.
   * @throws INVALID_BODY if the target cannot be used
   */
  start(target: BackupRequest, options: RequestOptions): Promise<BackupStatus>;
  status(options: RequestOptions): Promise<BackupStatus>;
}

/** Writes the contents of a backup into the cluster. */
export interface RestoreService {
  /**
   * Creates a hidden namespace to restore a backup into, and returns its id for `write`.
   * `DropService.replace` later swaps it with the live namespace of the same name.
   * `inBackup` describes the namespace in the backup. The new namespace gets higher key versions than that one, and a
   * higher generation (a number that grows each time the name is used for a new namespace).
   * @throws INVALID_NAMESPACE
   */
  prepare(
    name: string,
    settings: NamespaceChange,
    inBackup: BackedUpNamespace,
    options: RequestOptions,
  ): Promise<NamespaceId>;
  /**
   * Writes a batch of records from a backup. `namespace` is the id of a prepared namespace, or the name of a live one.
   * Keys that already have a value keep it, unless `writeOptions.replace` is set.
   */
  write(
    namespace: string,
    records: readonly RestoredRecord[],
    writeOptions: RestoreWriteOptions,
    options: RequestOptions,
  ): Promise<RestoreCounts>;
}

/**
 * `auditAction` names a call in the audit log, and `auditTargetIndex` is the index of the argument that is logged with
 * it.
 */
export const RESTORE_PERMISSIONS: PermissionRules<RestoreService> = {
  prepare: requiresOnCluster('admin', { auditAction: 'restore namespace', auditTargetIndex: 0 }),
  write: requiresOnCluster('admin'),
};

export interface RestoreWriteOptions {
  readonly replace: boolean;
  /**
   * Set if this is a retry of a request that may have been interrupted. The earlier attempt may have written only the first of a key's
   * concurrent values. Such a key then gets its remaining values, instead of being skipped because it has a value.
   */
  readonly repeated?: boolean | undefined;
}

export interface RestoredRecord {
  readonly key: string;
  /** Concurrent values, the winner first. */
  readonly values: readonly RestoredValue[];
  /**
   * The history of a strong key: its version in the backup, and the requests with idempotency keys that it had applied.
   * If this is set, `values` may be empty, and `key` may be an internal key that stores a transaction's result for
   * retries.
   */
  readonly past?: RestoredMetadata | undefined;
  /**
   * For an eventual key with partial updates (such as increments): the writes whose effect `values` already include,
   * as the highest sequence per store.
   */
  readonly includes?: VersionVector | undefined;
}

export interface RestoredValue {
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly expiresAtMs?: number | undefined;
}

export interface RestoreCounts {
  /** How many keys were written. */
  readonly written: number;
  /** How many keys were skipped because they already have a value. */
  readonly kept: number;
  /** Those keys. Absent if there are none. */
  readonly keptKeys?: readonly string[];
  /** How many keys were skipped because all their values have expired. */
  readonly expired: number;
  /**
   * How many keys were skipped because their values include partial updates (see `RestoredRecord.includes`) that the
   * key's live replica has not yet received from another store. Absent if there are none.
   */
  readonly postponed?: number;
}

export const BACKUP_PERMISSIONS: PermissionRules<BackupService> = {
  start: requiresOnCluster('admin', { auditAction: 'start backup' }),
  status: requiresOnCluster('admin'),
};

export interface BackupStatus {
  /** The latest backup of each store to each target. */
  readonly stores: readonly StoreBackup[];
  /** Stores that cannot be reached. */
  readonly missing: readonly StoreName[];
  /** The namespaces that no backup target in the cluster file covers. */
  readonly uncovered: readonly string[];
  readonly targets: readonly TargetBackup[];
}

export interface TargetBackup {
  readonly target: string;
  /** The latest time to which all namespaces can be restored. `null` if unknown. */
  readonly restorableAtMs: number | null;
  /** The namespaces for which too few stores are known to have a backup in the target. */
  readonly lacking: readonly string[];
  readonly region?: string | undefined;
  /** The namespaces that the target does not receive, because of where it is. */
  readonly omitted: readonly string[];
}

export interface StoreBackup {
  readonly store: StoreName;
  readonly region: RegionName;
  readonly node: NodeName;
  /** `none` means that no backup has run since the node started. */
  readonly state: 'none' | 'running' | 'done' | 'failed';
  /** The address of the backup target, without credentials. `null` before the first backup. */
  readonly target: string | null;
  readonly startedAtMs: number | null;
  /** The time, by the cluster's clock, up to which all of the store's changes can be restored. `null` if that is not known. */
  readonly completeAtMs: number | null;
  /** How many records this backup has written: those that changed since the previous one. */
  readonly records: number;
  readonly bytes: number;
  /** The progress of the backup, from 0 to 1. */
  readonly share: number;
  /**
   * A message for the operator, depending on `state`:
   * - `failed`: why the backup failed.
   * - `running`: why the previous attempt failed, until the target accepts a write.
   * - `done`: set if too few stores took part in the backup's snapshot for a consistent restore point.
   */
  readonly problem: string | null;
}

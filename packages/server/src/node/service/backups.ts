import type { NamespaceId, NodeName, RegionName, StoreName } from '@meridian/core/ids';
import type { BackupPlace } from '../../ports/backup-target.ts';
import type { NamespaceChange } from './namespaces.ts';
import type { RequestOptions } from './request.ts';
import { onCluster, type Rights } from './rights.ts';

export interface BackupService {
  /**
   * Has every store that can be reached copy to this target what it lacks there, and does not wait for the end. A copy to the same target that is
   * under way goes on. @throws INVALID_BODY if the target cannot be used
   */
  start(place: BackupPlace, options: RequestOptions): Promise<BackupStatus>;
  status(options: RequestOptions): Promise<BackupStatus>;
}

/** Takes in what a backup has. */
export interface RestoreService {
  /**
   * Prepares a namespace of this name that nobody sees yet. Returns its id for `write`. `DropService.restore` puts it in the place of the live one.
   * Its generation is above `formerGeneration`, that of the backup. @throws INVALID_NAMESPACE, UPGRADE_NOT_READY
   */
  prepare(
    name: string,
    settings: NamespaceChange,
    formerGeneration: number,
    options: RequestOptions,
  ): Promise<NamespaceId>;
  /** `into`: the id of a prepared namespace, or the name of a live one. There, only keys without a value are written, unless `how.replace`. */
  write(
    into: string,
    records: readonly RestoredRecord[],
    how: RestoreWay,
    options: RequestOptions,
  ): Promise<RestoreCounts>;
}

export const RESTORE_RIGHTS: Rights<RestoreService> = {
  prepare: onCluster('admin', { act: 'restore namespace', target: 0 }),
  write: onCluster('admin'),
};

export interface RestoreWay {
  readonly replace: boolean;
  /** An earlier try of this request may have been cut off. A key that has only the first of its concurrent values gets the others. */
  readonly repeated?: boolean | undefined;
}

export interface RestoredRecord {
  readonly key: string;
  /** Concurrent values, the winner first. */
  readonly values: readonly RestoredValue[];
}

export interface RestoredValue {
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly expiresAtMs?: number | undefined;
}

export interface RestoreCounts {
  /** Keys. */
  readonly written: number;
  /** Keys that have a value, and keep it. */
  readonly kept: number;
  /** Keys whose values have expired. */
  readonly expired: number;
}

export const BACKUP_RIGHTS: Rights<BackupService> = {
  start: onCluster('admin', { act: 'start backup' }),
  status: onCluster('admin'),
};

export interface BackupStatus {
  /** The last copy of each store to each target. */
  readonly stores: readonly StoreBackup[];
  /** Stores that cannot be reached, or whose nodes run the previous release. */
  readonly missing: readonly StoreName[];
  /** Namespaces that no target of the cluster file gets. */
  readonly uncovered: readonly string[];
}

export interface StoreBackup {
  readonly store: StoreName;
  readonly region: RegionName;
  readonly node: NodeName;
  /** `none`: no copy has begun since the node started. */
  readonly state: 'none' | 'running' | 'done' | 'failed';
  /** Without credentials. `null` before the first copy. */
  readonly target: string | null;
  readonly startedAtMs: number | null;
  /** The target has the state of the store at this time of the cluster's clock. `null` if that is not known. */
  readonly completeAtMs: number | null;
  /** Written by this copy: what had changed since the one before. */
  readonly records: number;
  readonly bytes: number;
  /** How far the copy is, from 0 to 1. */
  readonly share: number;
  /** Why it failed, for the operator. */
  readonly problem: string | null;
}

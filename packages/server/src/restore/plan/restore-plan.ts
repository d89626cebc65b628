// The types of a restore's request and plan. `plan-restore.ts` builds the plan, the command line shows it, and
// `write/restore.ts` executes it. *Live* means in the running cluster, as opposed to in the backup.

import type { AccessDefinition } from '@meridian/core/cluster/definitions/access-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import type { Residency } from '@meridian/core/cluster/placement/residency';
import type { Observer, RestoreCluster } from '../contract/dependencies.ts';
import type { BackupNamespace, MergedRows, NamespaceSize } from '../merge/merged-rows.ts';
import type { OccupiedPolicy } from './occupied-namespaces.ts';
import type { SettingChange } from './restored-settings.ts';
import type { Uncertainty } from './state-at-time.ts';

/** What to restore, and into which namespace. */
export type WantedRestore =
  /** No keys, because only roles and tokens are wanted. */
  | { readonly kind: 'none' }
  /** All namespaces, by default only into a cluster without keys. */
  | ({ readonly kind: 'all' } & OccupiedPolicy)
  /** One namespace, replacing the live namespace if there is one. */
  | { readonly kind: 'namespace'; readonly namespace: string }
  /** The keys with this prefix, into a new namespace with the name `as`. */
  | { readonly kind: 'copy'; readonly namespace: string; readonly prefix: string; readonly as: string }
  /** The keys with this prefix, into the live namespace. A key that has a value keeps it, unless `replace` is set. */
  | { readonly kind: 'keys'; readonly namespace: string; readonly prefix: string; readonly replace: boolean };

export interface PlannedNamespace extends NamespaceSize {
  readonly from: BackupNamespace;
  /** The namespace's name in the cluster. */
  readonly into: string;
  /** Whether each of its keys was in a store whose backup was fully readable, and no key may be restored wrongly. */
  readonly hasEveryKey: boolean;
  /**
   * The placement that the namespace gets, which may differ from the one in its definition. Restoring
   * keys into a live namespace changes no placement.
   */
  readonly placement: Placement;
  readonly residency: Residency;
  /** The regions that will receive its data, although its placement had excluded them. */
  readonly newRegions: readonly string[];
  /** Whether the placement is that of the live namespace. */
  readonly keepsPlacement: boolean;
  /** The settings of the live namespace that change when the restored namespace replaces it. */
  readonly changes: readonly SettingChange[];
  /** Whether a full restore has found keys in the live namespace. */
  readonly replacesKeys: boolean;
  /** Whether the cluster is known to have no keys under the name `into`. */
  readonly isIntoEmpty: boolean;
}

/** A namespace that a full restore does not write. */
export interface SkippedNamespace {
  readonly namespace: string;
  /** `restored`: an earlier attempt restored it. `never-held`: the backup target does not receive it, because of where it is. */
  readonly reason: 'restored' | 'never-held' | 'not-in-backup';
  /** How many keys a restored namespace has besides the backup's. They are kept. */
  readonly otherKeys?: number;
}

export interface RestorePlan {
  readonly wanted: WantedRestore;
  /** Every store that was read is covered up to this time. */
  readonly atMs: number;
  readonly namespaces: readonly PlannedNamespace[];
  readonly skipped: readonly SkippedNamespace[];
  /** The roles, and the tokens that have not expired. They are restored only if `withAccess` is set. */
  readonly access: AccessDefinition;
  /** The names of the tokens that are left out of `access`, because they were revoked after the restore point. */
  readonly revokedTokens: readonly string[];
  readonly withAccess: boolean;
  /** The unreachable regions and nodes. */
  readonly unreachable: readonly string[];
  /** Set for a restore of keys to a given time. */
  readonly uncertainty?: Uncertainty | undefined;
  /**
   * The rows that were read. They do not change when nodes add to the backup. The caller that requested the plan closes
   * them.
   */
  readonly rows: MergedRows;
}

export interface PlanContext {
  /** Without a cluster, the plan has only what follows from the backup alone. */
  readonly cluster: RestoreCluster | undefined;
  readonly observer: Observer;
  /** Replaces the placement of each namespace that is restored. */
  readonly placement?: Placement | undefined;
  /** Replaces the residency in the backup. `null` removes it. */
  readonly residency?: Residency;
  /** Whether roles and tokens are restored too. */
  readonly withAccess?: boolean | undefined;
}

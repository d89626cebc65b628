import type { AccessDefinition } from '@meridian/core/cluster/definitions/access-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import type { Observer, RestoreCluster } from '../contract/dependencies.ts';
import type { BackupNamespace, MergedRows, NamespaceSize } from '../merge/merged-rows.ts';
import type { OccupiedPolicy } from './occupied-namespaces.ts';
import type { SettingChange } from './restored-settings.ts';

/** What is to be restored, and where to. */
export type WantedRestore =
  /** No keys, because only roles and tokens are wanted. */
  | { readonly kind: 'none' }
  /** All namespaces, by default only into a cluster without keys. */
  | ({ readonly kind: 'all' } & OccupiedPolicy)
  /** One namespace, in the place of the live one if there is one. */
  | { readonly kind: 'namespace'; readonly namespace: string }
  /** The keys with this prefix, into a new namespace with the name `as`. */
  | { readonly kind: 'copy'; readonly namespace: string; readonly prefix: string; readonly as: string }
  /** The keys with this prefix, into the live namespace. A key that has a value keeps it, unless `replace` is set. */
  | { readonly kind: 'keys'; readonly namespace: string; readonly prefix: string; readonly replace: boolean };

export interface PlannedNamespace extends NamespaceSize {
  readonly from: BackupNamespace;
  /** The name that it has in the cluster. */
  readonly into: string;
  /** Whether each of its keys was in a store that could be read whole, and none is in doubt. */
  readonly hasEveryKey: boolean;
  /** The placement that it gets, which may differ from the one in its definition. Keys for a live namespace change none. */
  readonly placement: Placement;
  /** The regions that get its data now, although its placement had kept it out of them. */
  readonly newRegions: readonly string[];
  /** Whether the placement is that of the live namespace. */
  readonly keepsPlacement: boolean;
  /** The settings of the live namespace that change when this one takes its place. */
  readonly changes: readonly SettingChange[];
  /** Whether a restore of everything has found keys in the live namespace. */
  readonly replacesKeys: boolean;
  /** Whether the cluster is known to have no keys under the name `into`. */
  readonly isIntoEmpty: boolean;
}

/** A namespace that a restore of everything does not write. */
export interface Skipped {
  readonly namespace: string;
  readonly reason: 'restored' | 'never-held' | 'not-in-backup';
  /** How many keys a restored namespace has besides those of the backup. They stay. */
  readonly otherKeys?: number;
}

export interface RestorePlan {
  readonly wanted: WantedRestore;
  /** Every store that was read is covered up to this time. */
  readonly atMs: number;
  readonly namespaces: readonly PlannedNamespace[];
  readonly skipped: readonly Skipped[];
  /** The roles, and the tokens that have not expired. They are restored only if `withAccess` is set. */
  readonly access: AccessDefinition;
  readonly withAccess: boolean;
  /** The regions and nodes that could not be reached. */
  readonly away: readonly string[];
  /** What was read. It no longer changes when nodes copy more to the backup. Whoever asked for the plan closes it. */
  readonly rows: MergedRows;
}

export interface PlanContext {
  /** Without a cluster, the plan has only what the backup can tell. */
  readonly cluster: RestoreCluster | undefined;
  readonly observer: Observer;
  /** Replaces the placement of each namespace that is restored. */
  readonly placement?: Placement | undefined;
  /** Whether roles and tokens are restored too. */
  readonly withAccess?: boolean | undefined;
}

import type {
  DroppedNamespace,
  NamespaceSettings,
  RestoreCounts,
  RestoredAccess,
  RestoredRecord,
} from '@meridian/client/types';
import type { StoreId, StoreName } from '@meridian/core/base/ids';
import type { Pause } from '../../bulk/retry-policy.ts';
import type { LiveKey } from './live-key.ts';
import type { CandidateRestorePoints, RestoreAlternative } from './restore-errors.ts';
import type { RestoreRisk } from './restore-risk.ts';

/*
 * What the code in `restore/` needs from its caller. It opens no connection, reads no clock and prints nothing itself,
 * so the command line and a test on simulated time run the same code.
 */

/** The settings of a namespace, the last generation that its name had in the cluster that was backed up, and where its versions began. */
export type RestoredSettings = NamespaceSettings & {
  readonly formerGeneration: number;
  readonly formerVersionBase?: number;
  readonly formerIds?: readonly string[];
};

/** What a restore has to reckon with, as the node that is asked sees it. */
export interface ClusterCondition {
  /** The regions that cannot be reached, and such nodes of the other regions. */
  readonly away: readonly string[];
  /** The nodes whose release restores only values. */
  readonly earlierNodes: readonly string[];
}

export interface QuickListing {
  readonly prefix: string;
  readonly signal: AbortSignal;
}

/**
 * The calls of the cluster that a restore makes. They fail with the errors of the client package, which tell whether a
 * retry can help. `cli/backup/backup-cluster.ts` makes them over HTTP.
 */
export interface RestoreCluster {
  namespaceNames(): Promise<readonly string[]>;
  /** `undefined` if there is no such namespace. */
  settingsOf(name: string): Promise<NamespaceSettings | undefined>;
  namespaceId(name: string): Promise<string>;
  hasKeys(namespace: string): Promise<boolean>;
  hasKeysWithTtl(namespace: string, prefix: string): Promise<boolean>;
  /** Lists the keys in order, as a quorum shows them. With `quickly`, it fails at the first error, or when the signal aborts. */
  list(namespace: string, quickly?: QuickListing): AsyncIterable<LiveKey>;
  /** How many stores each region has. */
  regions(): Promise<ReadonlyMap<string, number>>;
  condition(): Promise<ClusterCondition>;
  /** Whether an upgrade has brought `localReads: home`, or none was needed. */
  canReadAtHome(): Promise<boolean>;
  /** The store of the node that is asked. `bytesFree` is unknown if that store is a database. */
  store(): Promise<{ readonly name: string; readonly bytesFree: number | undefined }>;
  /** Creates a namespace that no client sees yet, and returns its id. */
  prepare(name: string, settings: RestoredSettings): Promise<string>;
  /**
   * Writes keys into the live namespace with this name, or the prepared one with this id. A key that has a value keeps
   * it, unless `replace` is set. `repeated` tells the node that an earlier attempt may have written some of the values.
   */
  write(
    into: string,
    records: readonly RestoredRecord[],
    how: { readonly replace: boolean; readonly repeated: boolean },
  ): Promise<RestoreCounts>;
  /** Makes a prepared namespace the live one of this name. If there was a live one, it is dropped in the same step. */
  swap(name: string, id: string): Promise<void>;
  droppedNamespaces(): Promise<readonly Pick<DroppedNamespace, 'name' | 'id' | 'droppedAt' | 'restorableUntil'>[]>;
  /** The names of all roles. `undefined` if the cluster has no access control. */
  roleNames(): Promise<readonly string[] | undefined>;
  /** Adds roles and tokens, and returns how many were new. */
  addAccess(access: RestoredAccess): Promise<{ readonly roles: number; readonly tokens: number }>;
  /** Has each store check its backups for a second writer, and record one there. It never fails. */
  checkWriters?(): Promise<void>;
  /** Asks the cluster to go on with each backup of its cluster file. Returns what has kept it from that. */
  continueBackups(): Promise<readonly string[]>;
}

export interface Time {
  /** Milliseconds since some start. They never go back. */
  monotonicMs(): number;
  readonly pause: Pause;
}

/** What a loss has done to a namespace that is restored all the same. */
export type Caveat =
  /** The namespace has had transactions, and is restored with what a loss has left of them. */
  | { readonly kind: 'went-on'; readonly namespace: string }
  /** The backup has writes that do not belong to the restored state. `plan/alternatives.ts` follows the `leads` to the `ways` that give them. */
  | {
      readonly kind: 'left-out';
      readonly namespace: string;
      readonly doubts: readonly RestoreRisk[];
      readonly leads: CandidateRestorePoints;
      ways?: readonly RestoreAlternative[];
    };

/** Something that the operator should know, but that does not stop the work. */
export type Warning =
  | Caveat
  /** The store has no complete copy from the day before `atMs`, so it is left out. */
  | { readonly kind: 'store-absent'; readonly store: StoreName; readonly atMs: number }
  /** The copy of the store is older than the newest copy of another store. */
  | { readonly kind: 'store-behind'; readonly store: StoreName; readonly behindMs: number }
  /** A disk had damaged these records before they were copied, so they are left out. */
  | { readonly kind: 'records-damaged'; readonly records: number }
  /** An object of the store is missing or damaged. Its other objects were read. */
  | { readonly kind: 'store-broken'; readonly store: StoreName }
  /** The store has silently lost rows, so a key that its copy lacks does not count as deleted. */
  | { readonly kind: 'store-incomplete'; readonly store: StoreId }
  /** These stores have lost rows, and the other copies do not have every key of the namespace. */
  | { readonly kind: 'rows-lost'; readonly namespace: string; readonly stores: readonly StoreName[] }
  /** The cluster had retired the store, so it is left out. */
  | { readonly kind: 'store-retired'; readonly store: StoreName }
  /** The store was last copied before the cluster was put back to an earlier time, so it is left out. */
  | { readonly kind: 'store-undone'; readonly store: StoreName }
  /** Writes that the cluster lost with these disks are taken from their last copies. */
  | { readonly kind: 'disks-lost'; readonly stores: readonly StoreId[] }
  /** The last copy of this replaced disk needs another key, so it was not searched for unreplicated writes. */
  | { readonly kind: 'disk-locked'; readonly store: StoreId }
  /** The credentials may not list the log of writers. */
  | { readonly kind: 'writers-denied' }
  /** An operator has excluded these second writers, so their copies are left out. */
  | { readonly kind: 'writers-excluded'; readonly writers: readonly string[] }
  /** Only some keys are restored of a namespace that has had transactions. */
  /** With `isOnlyLater`, the namespace had had no transaction at the restored moment. */
  | { readonly kind: 'may-split'; readonly namespace: string; readonly isOnlyLater?: boolean }
  /** The restore is refused, and the backup is read again to find one that works. */
  | { readonly kind: 'searching' }
  /** The user has accepted these doubts. */
  | { readonly kind: 'in-doubt'; readonly namespace: string; readonly doubts: readonly RestoreRisk[] }
  /** The store has an object that is dated in the future. */
  | { readonly kind: 'dated-ahead'; readonly store: StoreName; readonly atMs: number }
  /** The namespace has had transactions, and no cut has enough of its stores. So a transaction may show in part. */
  | { readonly kind: 'no-cut'; readonly namespace: string }
  /** The namespace has had transactions, and its latest cut is much older than the copies of the stores. */
  | { readonly kind: 'cut-behind'; readonly namespace: string; readonly atMs: number }
  /** The backup has no key with this prefix at the wanted moment. */
  | { readonly kind: 'no-match'; readonly namespace: string; readonly prefix: string }
  /** Several clusters have written to the place, and the one with this number is read. */
  | { readonly kind: 'one-of-several'; readonly number: number }
  /** These regions or nodes go on with what they have, and learn of the restore when they are back. */
  | {
      readonly kind: 'away';
      readonly away: readonly string[];
      readonly namespaces: readonly string[];
      readonly isReplaced: boolean;
    }
  /** These strong namespaces have keys with a TTL, as locks are. Those that are `held` now are replaced, and `former` ones come back. */
  | { readonly kind: 'locks'; readonly which: 'held' | 'former'; readonly namespaces: readonly string[] }
  /** These nodes neither bring idempotency keys back, nor wait for the increments that a value includes. */
  | { readonly kind: 'earlier-nodes'; readonly nodes: readonly string[] }
  /** The restored cluster could not go on with a backup of its cluster file. */
  | { readonly kind: 'not-continued'; readonly problem: string };

export interface RestoreProgress {
  /** `done` is in the unit of the total, and `rows` counts the rows so far. */
  update(done: number, rows: number): void;
  /** Is called once, whether the work has succeeded or failed. */
  stop(): void;
}

/** Learns how the work is going. It decides nothing. */
export interface Observer {
  warn(warning: Warning): Promise<void>;
  /** Is called when long work begins. The total is in bytes for `read`, thousandths for `backed up`, and else keys or objects. */
  progress(work: 'read' | 'restored' | 'compared' | 'backed up' | 'removed', total: number): RestoreProgress;
}

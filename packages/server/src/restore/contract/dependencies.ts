import type {
  DroppedNamespace,
  NamespaceSettings,
  RestoreCounts,
  RestoredAccess,
  RestoredRecord,
} from '@meridian/client/api/types';
import type { StoreId, StoreName } from '@meridian/core/base/ids';
import type { Pause } from '../../bulk/retry-policy.ts';
import type { LiveKey } from './live-key.ts';
import type { CandidateRestorePoints, RestoreAlternative } from './restore-errors.ts';
import type { RestoreRisk } from './restore-risk.ts';

/*
 * What `restore/` needs from its caller: a cluster, a clock, and an observer for progress and warnings. It opens no
 * connection, reads no clock and prints nothing itself, so the command line and simulated tests run the same code.
 * - A *copy* is the backup of one store.
 * - A *cut* is a snapshot across stores that has each transaction completely or not at all.
 * - A *loss* means that a majority of some keys' replicas lost their disks, so acknowledged writes may be gone.
 * - A *writer* is a machine that backs up a store. If the machine is cloned, the store has a *second writer*.
 */

/**
 * A namespace's settings, and what the restored namespace inherits from the backed-up one:
 * - `formerGeneration`: its highest generation, a number that rises each time that the name is reused;
 * - `formerVersionBase`: a lower bound on new versions of its keys, so that versions never go back.
 */
export type RestoredSettings = NamespaceSettings & {
  readonly formerGeneration: number;
  readonly formerVersionBase?: number;
};

export interface ListingOptions {
  readonly prefix: string;
  /** With a signal, a listing fails at the first error instead of retrying. */
  readonly signal?: AbortSignal;
}

/**
 * The cluster calls that a restore makes. They fail with the client package's errors, which indicate
 * whether a retry can help. `cli/backup/backup-cluster.ts` implements them over HTTP.
 */
export interface RestoreCluster {
  namespaceNames(): Promise<readonly string[]>;
  /** `undefined` if there is no such namespace. */
  settingsOf(name: string): Promise<NamespaceSettings | undefined>;
  namespaceId(name: string): Promise<string>;
  hasKeys(namespace: string): Promise<boolean>;
  hasKeysWithTtl(namespace: string, prefix: string): Promise<boolean>;
  /** Lists the keys in order, at level `quorum`. */
  list(namespace: string, options?: ListingOptions): AsyncIterable<LiveKey>;
  /** The number of stores per region. */
  regions(): Promise<ReadonlyMap<string, number>>;
  /** The regions that the queried node cannot reach, and the unreachable nodes of the other regions. */
  unreachable(): Promise<readonly string[]>;
  /** The region of the queried node. */
  region(): Promise<string>;
  /** The store of the queried node. `bytesFree` is unknown if that store is an external database. */
  store(): Promise<{ readonly name: string; readonly bytesFree: number | undefined }>;
  /** Creates a namespace that no client sees yet, and returns its id. */
  prepareNamespace(name: string, settings: RestoredSettings): Promise<string>;
  /**
   * Writes keys into the live namespace with this name, or the prepared one with this id. A key that has a value keeps
   * it, unless `replace` is set. `repeated` tells the node that an earlier attempt may have written some of the values.
   */
  write(
    into: string,
    records: readonly RestoredRecord[],
    how: { readonly replace: boolean; readonly repeated: boolean },
  ): Promise<RestoreCounts>;
  /** Makes a prepared namespace the live namespace of this name. Any previous live namespace is dropped in the same step. */
  swapInNamespace(name: string, id: string): Promise<void>;
  /** Makes a live namespace a numbered Redis database of `owner`, or declares with `null` that it is none. */
  setDatabaseOf(name: string, owner: string | null): Promise<void>;
  droppedNamespaces(): Promise<readonly Pick<DroppedNamespace, 'name' | 'id' | 'droppedAt' | 'restorableUntil'>[]>;
  /** The names of all roles. `undefined` if the cluster has no access control. */
  roleNames(): Promise<readonly string[] | undefined>;
  /** Adds roles and tokens, and returns how many were new. */
  addAccess(access: RestoredAccess): Promise<{ readonly roles: number; readonly tokens: number }>;
  /**
   * Makes each store check whether it has a second writer, and record that in the backup, where the restore will see
   * it. Never fails.
   */
  checkForSecondWriters?(): Promise<void>;
  /** Asks the cluster to resume each backup in its cluster file. Returns the problems that prevented that. */
  resumeBackups(): Promise<readonly string[]>;
}

export interface Time {
  /** Milliseconds since an arbitrary origin. Never decreases. */
  monotonicMs(): number;
  readonly pause: Pause;
}

/** Warns that a namespace is restored without some writes that were acknowledged. */
export type DataLossCaveat =
  /**
   * The cluster went on running after a loss, and the namespace is restored from the data that survived. A transaction
   * that was partly lost stays partial, as it was in the cluster.
   */
  | { readonly kind: 'went-on'; readonly namespace: string }
  /**
   * The backup has writes that the restore omits, and `risks` says which and why. `candidatePoints` are other restore
   * points that may include those writes. `plan/alternatives.ts` tries them, and puts the working ones in
   * `alternatives`.
   */
  | {
      readonly kind: 'left-out';
      readonly namespace: string;
      readonly risks: readonly RestoreRisk[];
      readonly candidatePoints: CandidateRestorePoints;
      alternatives?: readonly RestoreAlternative[];
    };

/** Something that the operator should know, but that does not stop the work. */
export type Warning =
  | DataLossCaveat
  /** The store has no complete copy from the day before `atMs`, so it is omitted. */
  | { readonly kind: 'store-absent'; readonly store: StoreName; readonly atMs: number }
  /** The copy of the store is older than the newest copy of another store. */
  | { readonly kind: 'store-behind'; readonly store: StoreName; readonly behindMs: number }
  /** These records were corrupt on a disk before they were backed up, so they are omitted. */
  | { readonly kind: 'records-damaged'; readonly records: number }
  /** One of the store's backup objects is missing or corrupt. Its other objects were read. */
  | { readonly kind: 'store-broken'; readonly store: StoreName }
  /** The store has silently lost rows, so a key that its copy lacks does not count as deleted. */
  | { readonly kind: 'store-incomplete'; readonly store: StoreId }
  /** These stores have lost rows, and the other copies do not have every key of the namespace. */
  | { readonly kind: 'rows-lost'; readonly namespace: string; readonly stores: readonly StoreName[] }
  /** The cluster had retired the store, so it is omitted. */
  | { readonly kind: 'store-retired'; readonly store: StoreName }
  /** The store was last backed up before the cluster was rolled back to an earlier time, so it is omitted. */
  | { readonly kind: 'store-undone'; readonly store: StoreName }
  /** Writes that the cluster lost with these disks are taken from their last copies. */
  | { readonly kind: 'disks-lost'; readonly stores: readonly StoreId[] }
  /** The last copy of this replaced disk needs a different decryption key, so it was not searched for unreplicated writes. */
  | { readonly kind: 'disk-locked'; readonly store: StoreId }
  /** The credentials do not permit listing the backup's log of writers, so a second writer would go unnoticed. */
  | { readonly kind: 'writers-denied' }
  /** An operator has excluded these second writers, so their copies are omitted. */
  | { readonly kind: 'writers-excluded'; readonly writers: readonly string[] }
  /**
   * Only some keys of a namespace are restored, so a transaction may be restored in part. `isOnlyLater`: the backup
   * shows no transactions, but the live namespace may have had some since, which the restore could partly undo.
   */
  | { readonly kind: 'may-split'; readonly namespace: string; readonly isOnlyLater?: boolean }
  /** The restore is rejected, and the backup is being read again to find a restore that works. */
  | { readonly kind: 'searching' }
  /** The restored namespace may be wrong for these reasons. The operator has allowed that with `--allow-missing`. */
  | { readonly kind: 'in-doubt'; readonly namespace: string; readonly risks: readonly RestoreRisk[] }
  /** The store has an object that is dated in the future. */
  | { readonly kind: 'dated-ahead'; readonly store: StoreName; readonly atMs: number }
  /** The namespace has had transactions, and no cut covers enough of its stores. So a transaction may be restored only partially. */
  | { readonly kind: 'no-cut'; readonly namespace: string }
  /** The namespace has had transactions, and its latest cut is much older than the copies of the stores. */
  | { readonly kind: 'cut-behind'; readonly namespace: string; readonly atMs: number }
  /** The backup has no key with this prefix at the requested restore point. */
  | { readonly kind: 'no-match'; readonly namespace: string; readonly prefix: string }
  /** Several clusters have written to the backup location, and the cluster with this number is read. */
  | { readonly kind: 'one-of-several'; readonly number: number }
  /**
   * These unreachable regions or nodes continue with their current data, and learn of the restore when they return.
   * `isReplaced`: the restore replaces whole namespaces, instead of writing keys into a live one.
   */
  | {
      readonly kind: 'away';
      readonly away: readonly string[];
      readonly namespaces: readonly string[];
      readonly isReplaced: boolean;
    }
  /**
   * These strong namespaces have keys with a TTL, such as locks. `held`: the restore replaces locks that clients hold
   * now. `former`: it brings back locks that were held at the time of the backup.
   */
  | { readonly kind: 'locks'; readonly which: 'held' | 'former'; readonly namespaces: readonly string[] }
  /** The namespace is named like a numbered Redis database of another, but is not linked to it. */
  | { readonly kind: 'not-adopted'; readonly namespace: string }
  /** The restored cluster could not resume a backup in its cluster file. */
  | { readonly kind: 'not-continued'; readonly problem: string };

export interface RestoreProgress {
  /** `done` is in the unit of the total, and `rows` counts the rows so far. */
  update(done: number, rows: number): void;
  /** Called once, whether the work has succeeded or failed. */
  stop(): void;
}

/** Receives progress and warnings. It makes no decisions. */
export interface Observer {
  warn(warning: Warning): Promise<void>;
  /** Called when long work starts. The total is in bytes for `read`, thousandths for `backed up`, and otherwise keys or objects. */
  progress(work: 'read' | 'restored' | 'compared' | 'backed up' | 'removed', total: number): RestoreProgress;
}

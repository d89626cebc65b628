import type { StoreId, StoreName } from '@meridian/core/base/ids';
import type { RestoreRisk } from './restore-risk.ts';

/** Why a backup cannot be read or restored, with the figures that explain it. */
export type RestoreRejection =
  /** No store has a complete copy from `atMs` or before. `firstMs` is the time of the earliest one, if there is any. */
  | { readonly kind: 'no-complete-copy'; readonly atMs: number; readonly firstMs: number | undefined }
  /** The copy of this store is damaged, and the other stores do not have every key of the namespace. */
  | { readonly kind: 'keys-missing'; readonly store: StoreName; readonly namespace: string }
  /** Some keys are in no complete copy. `stores` have none, and is empty if keys have moved to a store since its last copy. */
  | { readonly kind: 'not-copied'; readonly stores: readonly StoreName[]; readonly namespace: string }
  | { readonly kind: 'in-doubt'; readonly namespace: string; readonly doubts: readonly RestoreRisk[] }
  /** The last changes of roles and tokens may be missing. */
  | { readonly kind: 'access-in-doubt' }
  /** The target has got only namespaces with replicas in this region. */
  | { readonly kind: 'never-held'; readonly namespace: string; readonly region: string }
  | { readonly kind: 'no-such-store'; readonly store: string; readonly found: readonly string[] }
  /** The placement that was asked for wants more replicas in this region than the cluster has stores there. */
  | { readonly kind: 'no-such-placement'; readonly region: string; readonly stores: number }
  /** The backup has only the namespaces in `found`. */
  | {
      readonly kind: 'not-in-backup';
      readonly namespace: string;
      readonly found: readonly string[];
      readonly isDropped?: boolean;
    }
  /** The copies of these stores are damaged, and too few others are there to tell whether the namespace existed. */
  | { readonly kind: 'definition-missing'; readonly namespace: string; readonly stores: readonly StoreName[] }
  /** Two clusters with these numbers were writing to the place at the same time. */
  | { readonly kind: 'two-clusters'; readonly numbers: readonly [number, number] }
  /** Each pair has written as the same store at the same time. The one that began first comes first. */
  | { readonly kind: 'two-writers'; readonly pairs: readonly (readonly RivalWriter[])[] }
  /** This writer is in no conflict. Those that are `found` are. */
  | { readonly kind: 'no-such-writer'; readonly writer: string; readonly found: readonly string[] }
  /** Both writers of one conflict were to be excluded. */
  | { readonly kind: 'both-writers'; readonly writers: readonly string[] }
  | { readonly kind: 'no-such-cluster'; readonly number: number; readonly found: readonly number[] }
  /** Roles and tokens cannot be added to a cluster without access control. */
  | { readonly kind: 'cluster-open' }
  /** A token of the backup has a role that neither the backup nor the cluster has. */
  | { readonly kind: 'no-such-role'; readonly token: string; readonly role: string }
  /** The namespace has `localReads: home`, which the cluster gets only with an upgrade. */
  | { readonly kind: 'needs-upgrade'; readonly namespace: string }
  | { readonly kind: 'name-taken'; readonly namespace: string }
  | { readonly kind: 'no-live-namespace'; readonly namespace: string }
  /** These namespaces have keys. Those in `written` have certainly not got them from a restore. */
  | { readonly kind: 'cluster-not-empty'; readonly namespaces: readonly string[]; readonly written: readonly string[] }
  /** A resumed restore finds keys in these namespaces, but not those of the backup. `empty` ones are still to be restored too. */
  | { readonly kind: 'not-restored'; readonly namespaces: readonly string[]; readonly empty: readonly string[] }
  /** A resumed restore has no fixed time, and the moment that was read is a copy of this live namespace. */
  | { readonly kind: 'moment-needed'; readonly namespace: string }
  | { readonly kind: 'no-room'; readonly store: string; readonly bytesFree: number; readonly bytesNeeded: number };

/** One of two machines that have written as the same store, with the times of its first and last segment. */
export interface RivalWriter {
  readonly name: string;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** What may work where the backup is not sure of a moment. */
export interface CandidateRestorePoints {
  /** The most promising comes first. */
  readonly earlierMs: readonly number[];
  readonly laterMs?: readonly number[];
  /** Times from all over the backup, newest first, in case the other leads fail. */
  readonly sampledMs?: readonly number[];
  readonly lostDisks: readonly StoreId[];
  /** The disks whose copies hide those of replaced ones. */
  readonly newDisks?: readonly StoreId[];
}

/** What was tried in place of a refused restore, and works. */
export type RestoreAlternative =
  | { readonly kind: 'earlier' | 'later' | 'latest'; readonly atMs: number }
  /** A moment before a loss that only `allowsMissing` restores, because no snapshot of transactions has it. */
  | { readonly kind: 'earlier-in-part'; readonly atMs: number }
  | { readonly kind: 'without-lost-disks' | 'without-new-disks'; readonly stores: readonly string[] };

/** The restore has ended before it changed anything. `cli/backup/backup-reports.ts` has a sentence for each reason. */
export class RestoreRejected extends Error {
  override readonly name = 'RestoreRefused';
  readonly rejection: RestoreRejection;
  readonly leads: CandidateRestorePoints | undefined;
  /** `plan/alternatives.ts` finds them. */
  alternatives: readonly RestoreAlternative[] = [];

  constructor(rejection: RestoreRejection, leads?: CandidateRestorePoints) {
    super(`The restore was rejected: ${rejection.kind}`);
    this.rejection = rejection;
    this.leads = leads;
  }
}

/** The keys of a live namespace could not be listed, for the reason in `cause`. Nothing was changed. */
export class NamespaceUnreadable extends Error {
  override readonly name = 'NamespaceUnreadable';
  readonly namespace: string;

  constructor(namespace: string, cause: unknown) {
    super(`The keys of ${namespace} cannot be listed`, { cause });
    this.namespace = namespace;
  }
}

/**
 * A prepared namespace could not be filled, for the reason in `cause`. Clients see no change of this namespace, but the
 * namespaces that were restored before it stay restored.
 */
export class RestoreInterrupted extends Error {
  override readonly name = 'RestoreInterrupted';
  readonly namespace: string;

  constructor(namespace: string, cause: unknown) {
    super(`The restore of ${namespace} was interrupted`, { cause });
    this.namespace = namespace;
  }
}

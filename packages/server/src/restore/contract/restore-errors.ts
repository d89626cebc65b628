// The errors with which a restore fails, and the alternatives that a rejection can suggest. The command line turns them
// into messages.

import type { StoreId, StoreName } from '@meridian/core/base/ids';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import type { Residency } from '@meridian/core/cluster/placement/residency';
import type { RestoreRisk } from './restore-risk.ts';

/** Why a backup cannot be read or restored, with the details. A "copy" is the backup of one store. */
export type RestoreRejection =
  /** No store has a complete copy from `atMs` or before. `firstMs` is the time of the earliest complete copy, if any. */
  | { readonly kind: 'no-complete-copy'; readonly atMs: number; readonly firstMs: number | undefined }
  /** This store's copy is corrupt, and the other stores do not have every key of the namespace. */
  | { readonly kind: 'keys-missing'; readonly store: StoreName; readonly namespace: string }
  /**
   * Some keys are in no complete copy. `stores` lists the stores without a complete copy. It is empty if
   * keys have moved to a store since its last copy.
   */
  | { readonly kind: 'not-copied'; readonly stores: readonly StoreName[]; readonly namespace: string }
  /** The restored namespace may be wrong, for the reasons in `doubts`. */
  | { readonly kind: 'in-doubt'; readonly namespace: string; readonly doubts: readonly RestoreRisk[] }
  /** The last changes of roles and tokens may be missing. */
  | { readonly kind: 'access-in-doubt' }
  /** A backup target in this region, or in an unknown one, does not receive the namespace. */
  | {
      readonly kind: 'never-held';
      readonly namespace: string;
      readonly region: string | undefined;
      readonly residency: Residency;
    }
  /**
   * The restore would break the namespace's residency: it would get the looser residency `wanted`, a `placement`
   * outside, or its data through a node in another `region`. `isLive`: the rule is that of the live namespace.
   */
  | {
      readonly kind: 'outside-residency';
      readonly namespace: string;
      readonly residency: Residency;
      readonly by:
        | { readonly wanted: Residency; readonly isLive: boolean }
        | { readonly placement: Placement | undefined }
        | { readonly region: string };
    }
  | { readonly kind: 'no-such-store'; readonly store: string; readonly found: readonly string[] }
  /** The requested placement needs more replicas in this region than the cluster has stores there. */
  | { readonly kind: 'no-such-placement'; readonly region: string; readonly stores: number }
  /** The backup has only the namespaces in `found`. */
  | {
      readonly kind: 'not-in-backup';
      readonly namespace: string;
      readonly found: readonly string[];
      readonly isDropped?: boolean;
    }
  /** These stores' copies are corrupt, and too few other copies exist to determine whether the namespace existed. */
  | { readonly kind: 'definition-missing'; readonly namespace: string; readonly stores: readonly StoreName[] }
  /** Two clusters were writing to the backup location concurrently. A location numbers its clusters from 1. */
  | { readonly kind: 'two-clusters'; readonly numbers: readonly [number, number] }
  /**
   * Each pair of machines (writers) has backed up as the same store concurrently. The earlier writer is listed first.
   */
  | { readonly kind: 'two-writers'; readonly pairs: readonly (readonly RivalWriter[])[] }
  /** The writer to be excluded is not in such a conflict. `found` lists the writers that are. */
  | { readonly kind: 'no-such-writer'; readonly writer: string; readonly found: readonly string[] }
  /** Both writers of one conflict were to be excluded. */
  | { readonly kind: 'both-writers'; readonly writers: readonly string[] }
  | { readonly kind: 'no-such-cluster'; readonly number: number; readonly found: readonly number[] }
  /** Roles and tokens cannot be added to a cluster without access control. */
  | { readonly kind: 'cluster-open' }
  /** A token of the backup has a role that neither the backup nor the cluster has. */
  | { readonly kind: 'no-such-role'; readonly token: string; readonly role: string }
  | { readonly kind: 'name-taken'; readonly namespace: string }
  | { readonly kind: 'no-live-namespace'; readonly namespace: string }
  /** These namespaces have keys. The keys of those in `written` certainly did not come from a restore. */
  | { readonly kind: 'cluster-not-empty'; readonly namespaces: readonly string[]; readonly written: readonly string[] }
  /**
   * A resumed restore finds keys in these namespaces, but not the backup's keys. The `empty` namespaces also remain to
   * be restored.
   */
  | { readonly kind: 'not-restored'; readonly namespaces: readonly string[]; readonly empty: readonly string[] }
  /**
   * Resuming a restore needs an explicit time here. This live namespace has been backed up since the first attempt, so
   * the restore point that was read may not be the one that the first attempt used.
   */
  | { readonly kind: 'moment-needed'; readonly namespace: string }
  | { readonly kind: 'no-room'; readonly store: string; readonly bytesFree: number; readonly bytesNeeded: number };

/** One of two machines that have written as the same store, with the times of its first and last backup object. */
export interface RivalWriter {
  readonly name: string;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Alternatives that may work when the requested restore point is uncertain. */
export interface CandidateRestorePoints {
  /** Times before the requested one, the most promising first. */
  readonly earlierMs: readonly number[];
  /** Times after the requested one. */
  readonly laterMs?: readonly number[];
  /** Times sampled across the whole backup, newest first, in case the other candidates fail. */
  readonly sampledMs?: readonly number[];
  /** The lost disks whose backups a restore could exclude. */
  readonly lostDisks: readonly StoreId[];
  /** The new disks whose copies hide the copies of the disks that they replaced. */
  readonly newDisks?: readonly StoreId[];
}

/** An alternative to a rejected restore, which was tried and works. */
export type RestoreAlternative =
  | { readonly kind: 'earlier' | 'later' | 'latest'; readonly atMs: number }
  /**
   * A restore point from before disks were lost. It may have partial transactions, so the operator must accept
   * incomplete data (the option `allowsMissing`).
   */
  | { readonly kind: 'earlier-in-part'; readonly atMs: number }
  | { readonly kind: 'without-lost-disks' | 'without-new-disks'; readonly stores: readonly string[] };

/** The restore ended before it changed anything. `cli/backup/backup-reports.ts` has a message for each reason. */
export class RestoreRejected extends Error {
  override readonly name = 'RestoreRejected';
  readonly rejection: RestoreRejection;
  /** Untested candidates for a restore that works. */
  readonly candidatePoints: CandidateRestorePoints | undefined;
  /** Filled in by `plan/alternatives.ts`. */
  alternatives: readonly RestoreAlternative[] = [];

  constructor(rejection: RestoreRejection, leads?: CandidateRestorePoints) {
    super(`The restore was rejected before it changed anything: ${rejection.kind}`);
    this.rejection = rejection;
    this.candidatePoints = leads;
  }
}

/** The keys of a live namespace could not be listed, for the reason in `cause`. Nothing was changed. */
export class NamespaceUnreadable extends Error {
  override readonly name = 'NamespaceUnreadable';
  readonly namespace: string;

  constructor(namespace: string, cause: unknown) {
    super(
      `The restore cannot list the keys of the namespace ${namespace}, and has changed nothing. Check "meridian status", and try again.`,
      { cause },
    );
    this.namespace = namespace;
  }
}

/**
 * The hidden namespace that a restore builds could not be populated, for the reason in `cause`. Clients see no change
 * to this namespace, but the namespaces that were restored before it stay restored.
 */
export class RestoreInterrupted extends Error {
  override readonly name = 'RestoreInterrupted';
  readonly namespace: string;

  constructor(namespace: string, cause: unknown) {
    super(`The restore of the namespace ${namespace} was interrupted. Run the restore again.`, { cause });
    this.namespace = namespace;
  }
}

// The entry file of gc/. Other directories import only this file.
//
// Garbage collection *removes* the rows of deleted and expired keys. A row may go only when no replica can bring the
// old value back, and when backups and watchers no longer need the row. The bytes of a removed row can still be in the
// store's files. An *erasure*, which an operator requests, wipes them from there too.

import type { Sequence } from '@meridian/core/base/ids';
import { KEEP_DELETED_SECONDS_DEFAULT } from '@meridian/core/cluster/placement/namespace';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import type { Purge } from '../namespaces/purge.ts';
import type { Repair } from '../repair/repair.ts';
import type { LinkOwner } from '../replication/link-owner.ts';
import type { BackgroundTask } from '../runtime/background-task.ts';
import { REMOVE_EVERY_MS, TOMBSTONES_KEPT_MS } from '../runtime/limits.ts';
import type { RemoveAbsent } from '../store/bootstrap/bootstrap.ts';
import { mayHaveReadRolledBackPeer } from '../store/bootstrap/sources.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import { ClaimReports } from './claim-reports.ts';
import { Erasure } from './erasure.ts';
import { ExpiryPromises } from './expiry-promises.ts';
import { GarbageCollector } from './garbage-collector.ts';
import { RegisterGc } from './register-gc.ts';
import { adoptPeerRemovals, handleRemovedCall, removeCopiedOldRecords } from './removed-elsewhere.ts';
import { RemovedKeys } from './removed-keys.ts';
import { RowRetention } from './row-retention.ts';
import { TombstoneRemovalProtocol } from './tombstone-removal-protocol.ts';
import { WriteThrottle } from './write-throttle.ts';

export {
  adoptPeerRemovalSummaries,
  removeStaleGainedRegisters,
} from './removed-elsewhere.ts';
export type { KeyEffect } from './throttle-period.ts';

type Dependencies = Pick<
  NodeContext,
  // The store, and the state that tracks which data it may be missing.
  | ('store' | 'localStore' | 'storeChunks' | 'valueCompressor')
  | ('appliedSequences' | 'bootstrap' | 'losses' | 'lostKeys' | 'incompleteStores' | 'status')
  // The other replicas.
  | ('self' | 'catalog' | 'peers' | 'links' | 'calls')
  // The process.
  | ('clock' | 'clusterClock' | 'lifecycle' | 'log')
>;

export interface GcOptions {
  /** How often deleted and expired records are removed. Default: `REMOVE_EVERY_MS`. */
  readonly removeEveryMs?: number;
  /** The minimum time for which tombstones of strong namespaces are kept. Default: `TOMBSTONES_KEPT_MS`. */
  readonly tombstonesKeptMs?: number;
  /** The retention period of deleted and expired keys, for namespaces that set none. Default: `KEEP_DELETED_SECONDS_DEFAULT`. */
  readonly keepDeletedMs?: number;
}

interface Collaborators {
  /**
   * For strong keys. `chosenFlags` records in a row that Paxos chose its value. `markerSweep` clears what transactions
   * leave on keys, such as intents. `knownStores` has the current id of each store.
   */
  readonly strong: Pick<Strong, 'proposer' | 'chosenFlags' | 'markerSweep' | 'knownStores'>;
  /**
   * Anti-entropy, which *compares* two stores. The last writes of a lost disk spread only through comparisons, so
   * removal must know which comparisons are done.
   */
  readonly repair: Pick<Repair, 'pendingComparisons' | 'claimsOfLostStores' | 'unclaimedWrites' | 'compareInBootstrap'>;
  /** Picks the node that collects garbage, if several nodes share the store. */
  readonly absentRecords: AbsentRecords;
  readonly linkOwner: LinkOwner;
  /** The sequence up to which all backups have copied the store. They need the later tombstones. */
  readonly backedUpTo: () => Sequence;
  /** Deletes the rows of dropped namespaces. */
  readonly purge: Purge;
  /** Rewrites the store's files, which still contain the bytes of removed rows. */
  readonly leftoverBytes: { eraseNow(): Promise<void> };
}

export interface Gc {
  readonly erasure: Pick<Erasure, 'begin' | 'status'>;
  readonly collector: Pick<GarbageCollector, 'metrics'>;
  /** Throttles the creation of new keys while garbage collection is behind. Nodes exchange its state in heartbeats. */
  readonly throttle: Pick<
    WriteThrottle,
    'isThrottling' | 'indexesToThrottle' | 'acquireAllowance' | 'refund' | 'report' | 'onReport'
  >;
  /** The recently removed keys, for the change feed. */
  readonly removedKeys: Pick<RemovedKeys, 'nextLogicalTime' | 'listAfter' | 'detectMissedRemovals'>;
  /**
   * Ends a bootstrap: removes this store's copies of the keys that the other replicas have already removed.
   * `mayFinishWithout` says whether that may be done without the given unreachable stores.
   */
  readonly removeAbsent: RemoveAbsent;
  readonly calls: CallHandlers<'tombstones' | 'removed'>;
  /** `wiring/background-tasks.ts` describes and orders these tasks. */
  readonly tasks: Readonly<Record<'claimReports' | 'expiryPromises' | 'removal' | 'erasure', BackgroundTask>>;
}

export function buildGc(context: Dependencies, collaborators: Collaborators, options: GcOptions): Gc {
  const { catalog, clock, peers } = context;
  const { repair, linkOwner, purge, leftoverBytes } = collaborators;
  const { proposer, chosenFlags, markerSweep, knownStores } = collaborators.strong;
  const { removeEveryMs: everyMs = REMOVE_EVERY_MS, tombstonesKeptMs: keptMs = TOMBSTONES_KEPT_MS } = options;
  const throttle = new WriteThrottle(clock);
  // An expired value may be removed only if no replica will extend its TTL. Each store promises that up to some time.
  const promises = new ExpiryPromises(context);
  // Which writes the other stores have merged. A tombstone stays until every replica has it.
  const reports = new ClaimReports(context, {
    comparedAt: repair.claimsOfLostStores.claimsAtLastComparison,
    pendingStores: () => repair.pendingComparisons.pendingStores(),
  });
  const removedKeys = new RemovedKeys(clock);
  // Asks the other replicas of a strong key whether its tombstone may be removed.
  const removalProtocol = new TombstoneRemovalProtocol(context, knownStores);
  const registerGc = new RegisterGc(context, { throttle, proposer, chosenFlags, removalProtocol, removedKeys, keptMs });
  const retention = new RowRetention(context, options.keepDeletedMs ?? KEEP_DELETED_SECONDS_DEFAULT * 1_000);
  const collector = new GarbageCollector(context, {
    throttle,
    reports,
    promises,
    removedKeys,
    retention,
    registerGc,
    linkOwner,
    mayRemoveUpTo: collaborators.backedUpTo,
    onUnclaimedWrites: (writes) => repair.unclaimedWrites.record(writes),
    everyMs,
  });
  const erasure = new Erasure(context, { retention, collector, markerSweep, chosenFlags, purge, leftoverBytes });
  return {
    erasure,
    collector,
    throttle,
    removedKeys,
    async removeAbsent(hadDataBefore, mayFinishWithout) {
      // Anti-entropy finds values that are deleted elsewhere. This store may have such values if it had data before the
      // bootstrap, or has copied from a retired or rolled-back store, which may have missed the deletes.
      const mayHaveCopiedDeleted =
        [...peers.all()].some(({ storeName }) => catalog.layout.wasRetired(storeName)) ||
        mayHaveReadRolledBackPeer(context.store);
      if (hadDataBefore || mayHaveCopiedDeleted) await repair.compareInBootstrap();
      // This comes second, because the comparison may fetch an old copy from a store that is gaining its key.
      await removeCopiedOldRecords(context, collaborators.absentRecords);
      // Learn what the peers have removed, so that this store does not bring those keys back.
      await adoptPeerRemovals(context, mayFinishWithout);
      // This store may replace a lost disk, on whose promise about TTLs the peers have relied.
      await promises.adoptHighestPromise();
    },
    calls: {
      tombstones: (call) => removalProtocol.handleRemovalRequest(call),
      removed: (call) => handleRemovedCall(context, call),
    },
    tasks: { claimReports: reports, expiryPromises: promises.job, removal: collector.job, erasure: erasure.job },
  };
}

// Defines `NodeContext`, the state and components that all subsystems of a node share.

import type { NodeName, RegionName, StoreId, StoreName } from '@meridian/core/base/ids';
import type { NodeStatus } from '@meridian/core/cluster/node-status';
import type { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { AlertGossip } from '../../ports/alerts.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Hashes } from '../../ports/hash.ts';
import type { Log } from '../../ports/log.ts';
import type { ProcessLoad } from '../../ports/machine.ts';
import type { Seal } from '../../ports/seal.ts';
import type { Store } from '../../ports/store.ts';
import type { Calls } from '../cluster/calls.ts';
import type { ClusterClock } from '../cluster/cluster-clock.ts';
import type { Membership } from '../cluster/membership.ts';
import type { Unstreamed } from '../cluster/peer.ts';
import type { Peers } from '../cluster/peers.ts';
import type { Rejections } from '../cluster/rejections.ts';
import type { createSharedCalls } from '../cluster/shared-calls.ts';
import type { Upgrade } from '../cluster/upgrade.ts';
import type { Links } from '../links/links.ts';
import type { RequestLimiter } from '../rate-limits/request-limits.ts';
import type { CacheLimits } from '../runtime/limits.ts';
import type { LoadShedding } from '../runtime/load-window.ts';
import type { Sleeps } from '../runtime/sleeps.ts';
import type { Bootstrap } from './bootstrap/bootstrap.ts';
import type { EmptyStart } from './bootstrap/empty-start.ts';
import type { Catalog } from './catalog/catalog.ts';
import type { NamespaceQuotas } from './chunks/namespace-quotas.ts';
import type { StoreChunks } from './chunks/store-chunks.ts';
import type { AppliedSequences } from './freshness/applied-sequences.ts';
import type { CatchUp } from './freshness/catch-up.ts';
import type { DatabaseMismatchDetector } from './identity/database-mismatch.ts';
import type { LocalStore } from './local-store.ts';
import type { IncompleteStores } from './losses/incomplete-stores.ts';
import type { Losses } from './losses/losses.ts';
import type { LostKeys } from './losses/lost-keys.ts';
import type { MissedDeletes } from './losses/missed-deletes.ts';
import type { OldCopies } from './old-copies.ts';
import type { ValueCompressor } from './writes/value-compressor.ts';

/** This node's name, region and store. */
export interface Self {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly store: StoreName;
  /** Like the fields above, but with the store's current id instead of its name. */
  whoAmI(): { readonly node: NodeName; readonly region: RegionName; readonly store: StoreId };
}

/** The stage of startup or shutdown that this node is in. `MeridianNode` sets it, and the other components only read it. */
export interface Lifecycle {
  /** Set once the node has loaded its state and listens for peers. */
  isStarted: boolean;
  /** The node is about to stop. It still serves, but reports that it is not ready. */
  isDraining: boolean;
  /** When the node started to connect to its peers, on the monotonic clock. */
  startedAtMs?: number;
  /** Set once shutdown has started. The node then starts no new work. */
  isStopping: boolean;
}

/** Counters that the node increments as it works. Monitoring reads them. */
export interface NodeMetrics {
  readsLocal: number;
  readsQuorum: number;
  readsByLease: number;
  readRepairs: number;
  writesAcknowledged: number;
  /** Writes that were forwarded to another node. */
  writesForwarded: number;
  conflicts: number;
  /** Operations that failed with OUTCOME_UNKNOWN. */
  outcomesUnknown: number;
  /** How often a peer came back with a different store id. */
  storesReplaced: number;
  /** Completed anti-entropy comparisons with another store. */
  comparisons: number;
  /** Records that anti-entropy repair has changed, here or in the other store. */
  recordsRepaired: number;
  /** Records that were found corrupted on disk. */
  recordsCorrupt: number;
  /** Corrupted records that were restored from other replicas. */
  recordsReplaced: number;
  /** Like `recordsCorrupt`, but returns to 0 an hour after the last repair. */
  recordsCorruptRecently: number;
  /** Store files that were found corrupted. Returns to 0 an hour after the last repair. */
  filesCorrupt: number;
}

/**
 * What the components of a node share: its identity, store, peers, clocks and metrics. `buildContext` builds it once. Only the
 * wiring uses the whole context. Every other component picks the members that it uses, as its `Dependencies`.
 */
export interface NodeContext {
  readonly self: Self;
  readonly lifecycle: Lifecycle;
  readonly placement: PlacementTable;
  /** A 32-bit hash of the first layout, which is in force until an online change. Nodes that place keys alike have the same. */
  readonly layoutFingerprint: () => number;
  /** Whether the cluster file has other stores than the layout that this node runs. */
  readonly isFileDifferent: () => boolean;
  readonly store: Store;
  readonly localStore: LocalStore;
  /** The cases in which a majority of some keys' replicas lost their data. */
  readonly losses: Losses;
  /** The key ranges that this store lost in corrupt files. */
  readonly lostKeys: LostKeys;
  /** The stores that are known to have lost rows. */
  readonly incompleteStores: IncompleteStores;
  /** Tracks whether this store may still hold values that were deleted elsewhere. */
  readonly missedDeletes: MissedDeletes;
  /** Tracks whether this store may have rows of keys that it no longer holds. */
  readonly oldCopies: OldCopies;
  readonly valueCompressor: ValueCompressor;
  readonly catalog: Catalog;
  /** Digests, key counts and sizes of the store's key ranges, for anti-entropy repair and for quotas. */
  readonly storeChunks: StoreChunks;
  /** This store's claims, and the sessions that wait for them to advance. */
  readonly appliedSequences: AppliedSequences;
  readonly bootstrap: Bootstrap;
  /** Keeps a store that started empty from serving until it has contacted its cluster. */
  readonly emptyStart: EmptyStart;
  /** Detects that the nodes of one shared store use different databases. */
  readonly splitStore: DatabaseMismatchDetector;
  /** Tracks whether this store still lacks writes that were made while its node was down or partitioned. */
  readonly catchUp: CatchUp;
  readonly peers: Peers;
  /** Tracks which cluster this node's store belongs to. */
  readonly membership: Membership;
  /** Tracks whether peers reject this node's connections, and why. */
  readonly rejections: Rejections;
  readonly links: Links;
  /** RPCs to peers. */
  readonly calls: Calls;
  /** Batches the calls of several requests to the same peer into one call. */
  readonly sharedCalls: ReturnType<typeof createSharedCalls>;
  /** Tracks a rolling upgrade, and whether features that the previous release lacks may be used yet. */
  readonly upgrade: Upgrade;
  /** The rate limits on clients. `undefined` if none are configured. */
  readonly requestLimits: RequestLimiter | undefined;
  readonly cacheLimits: CacheLimits;
  /** Whether this node sheds load by rejecting requests, and how many it has rejected. */
  readonly shedding: LoadShedding;
  readonly quotas: NamespaceQuotas;
  readonly clock: Clock;
  /** Measures how long the machine was suspended. The monotonic clock stops then, so age bounds must add that time. */
  readonly sleeps: Sleeps;
  /** For times that several nodes must agree on: when a value was written, and when it expires. */
  readonly clusterClock: ClusterClock;
  /** Signs contexts, session tokens and cursors. */
  readonly seal: Seal;
  readonly hashes: Hashes;
  readonly log: Log;
  readonly metrics: NodeMetrics;
  /** Shares the state of alerts with peers. `undefined` if the cluster file configures no alert receiver. */
  readonly alertGossip: AlertGossip | undefined;
  /** Lists problems of the adapters for operators, such as a certificate that is about to expire. One phrase each. */
  readonly adapterProblems: () => readonly string[];
  readonly backupWarnings: () => readonly string[];
  /** Why the store's cache is not in use, or `undefined` if there is no problem. */
  readonly cacheProblem: (() => string | undefined) | undefined;
  readonly processLoad: (() => ProcessLoad) | undefined;
  /**
   * Whether stores may differ in a way that no replication stream fixes, with one flag for records and one for
   * registers. For example, the flag for records is set during an import, or while anti-entropy repair is pending.
   */
  readonly unstreamedDifferences: () => Unstreamed;
  /** What this node may do, and the reasons for any restriction. Always current, and reading it has no side effects. */
  readonly status: NodeStatus;
  /**
   * Call this before a write, because a disk that was rolled back must not write under its old store id. Returns
   * `undefined` if the write may proceed. Otherwise, the promise resolves once the store is known to have lost no
   * writes, or has a new id. If no peer has responded since the node started, the call makes the store take a new id.
   * To check without that side effect, use `status`.
   */
  readonly waitUntilWritable: () => Promise<void> | undefined;
}

/** The members needed to find the replicas of a key, and to distinguish this node's store from its peers' stores. */
export type ClusterView = Pick<NodeContext, 'catalog' | 'peers' | 'self' | 'store'>;

/** The node's own clock, for timers and durations, and the cluster clock, for the timestamps in records. */
export type Clocks = Pick<NodeContext, 'clock' | 'clusterClock'>;

export function newMetrics(): NodeMetrics {
  return {
    readsLocal: 0,
    readsQuorum: 0,
    readsByLease: 0,
    readRepairs: 0,
    writesAcknowledged: 0,
    writesForwarded: 0,
    conflicts: 0,
    outcomesUnknown: 0,
    storesReplaced: 0,
    comparisons: 0,
    recordsRepaired: 0,
    recordsCorrupt: 0,
    recordsReplaced: 0,
    recordsCorruptRecently: 0,
    filesCorrupt: 0,
  };
}

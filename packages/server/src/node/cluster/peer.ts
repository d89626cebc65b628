import {
  NO_SEQUENCE,
  type NodeName,
  type RegionName,
  type Sequence,
  type StoreId,
  type StoreName,
} from '@meridian/core/base/ids';
import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import { type Size, ZERO_SIZE } from '@meridian/core/cluster/placement/plan/placement-groups';
import type { AnnouncedLinks, AnnouncedRollback } from '@meridian/core/protocol/extra-fields';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { ClaimReport } from '@meridian/core/replication/gc';
import type { Timeline, UnusedTimeline } from '../../ports/store.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import { type Grade, WELL } from './grade.ts';
import { LinkMonitor } from './link-monitor.ts';
import { NoticeCount } from './notice-count.ts';

/** What this node knows about one other node: its connection, its distance, and the state of its store as it last reported it. */
export class Peer {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly storeName: StoreName;
  readonly http: string;
  isUp = false;
  readonly link: LinkMonitor;
  reportedGrades: ReportedGrades = ALL_WELL;
  hasBadNearLink = false;
  /** See `Standing.slowLinks`. */
  slowLinks: readonly NodeName[] = [];
  /** The monotonic time of the last sign that the peer's store may decide any key without announcing it, or is deciding one. */
  decidingAtMs = Number.NEGATIVE_INFINITY;
  /** The state in its last ping. */
  state: string | undefined;
  /** The problems that the peer reports for operators, as `problemsOf` words them. */
  problems: readonly string[] = [];
  warnings: readonly string[] = [];
  troubledLinks: AnnouncedLinks = [];
  /** The reason why the peer refuses connections from this node, if it does. */
  rejection: ConnectionRejection | undefined;
  lastMessageAtMs = Number.NEGATIVE_INFINITY;
  /** When the peer's last message arrived, on a clock that stands still while this process is paused (see `Peers`). */
  receivedAtMs = Number.NEGATIVE_INFINITY;
  /** When the peer last proved that it receives this node's messages, on the same clock as `heardAtMs`. `undefined` before it connected. */
  lastReplyAtMs: number | undefined;
  /** The smoothed round trip; `undefined` until the first answer to a ping. */
  rttMs: number | undefined;
  /** The shortest recent round trip. It measures the network distance, without delays from load at either end. */
  nearestRttMs: number | undefined;
  storeId: StoreId | undefined;
  sequence: Sequence = NO_SEQUENCE;
  isBootstrapped = false;
  /** The id of the peer's store, if the peer reports that the store was retired and is back with a disk that has never been bootstrapped. */
  neverBootstrappedAs: StoreId | undefined;
  /** Whether the peer's last ping said that its store is being bootstrapped onto an empty disk, or after damage. */
  lacksFormerData = false;
  /** `Bootstrap.rollback` of the peer's store, as of its last ping. */
  rollback: AnnouncedRollback | undefined;
  /** How often the peer has reported that its store is being bootstrapped. */
  bootstrappingReports = 0;
  /** Whether the peer can reach its own store. A node may be up, but cut off from its database or waiting for a stalled disk. */
  isServing = true;
  /** Whether it does not serve only because it is stopping. */
  isLeaving = false;
  /** Whether the peer's store is a database, which may have a cache. */
  isStoreShared = false;
  /** What a node of this store last confirmed, with the times on this node's clock. */
  unusedTimeline: (Omit<UnusedTimeline, 'abandon' | 'timeline'> & Pick<Timeline, 'number' | 'system'>) | undefined;
  /** See `StreamSender.deliveredTo`. It refers to `storeId`. */
  deliveredTo = NO_SEQUENCE;
  applied: VersionVector = EMPTY_VECTOR;
  /**
   * The expiry promise of the peer's store: it will not prolong values that had expired by this time (`ExpiryPromise.pastMs`). This field,
   * `sequence` and `applied` are always taken from one message of the peer.
   */
  promisedPastMs = 0;
  /**
   * The monotonic time at which this node sent the latest ping that the peer has answered. Any message that arrives after that answer was
   * sent after this time.
   */
  ackedPingSentAtMs = Number.NEGATIVE_INFINITY;
  /**
   * How recent the peer's last report is: the peer read its `sequence` no earlier than this, on this node's monotonic clock. The time of
   * the report's arrival would be too optimistic, because messages may be delayed.
   */
  reportedAtMs = Number.NEGATIVE_INFINITY;
  /** The monotonic time as of which this store is known to have every write of the peer's store. `undefined` if none is known. */
  freshAtMs: number | undefined;
  /** Since when `freshAtMs` has kept up with the peer's pings. */
  freshSinceMs?: number | undefined;
  /** The monotonic time of the last sign that the peer's store decides keys in place of this one (`node/eventual/handover.ts`). */
  rivalAtMs = Number.NEGATIVE_INFINITY;
  /** The monotonic time at which the peer last connected. */
  upAtMs = Number.NEGATIVE_INFINITY;
  /**
   * The monotonic time as of which this store is known to have every chosen register value of the peer's store. It can lag behind
   * `freshAtMs`, the same time for other writes, because replication may send a value up to `UNFLAGGED_MS` after consensus chose it. So a
   * store that has merged the peer's whole replication stream may still lack the value.
   */
  registersFreshAtMs: number | undefined;
  /** Whether the peer has recently had a value chosen that it could not announce (`Peers.onUntold`), or whose notice was lost. */
  hasUnannounced = false;
  /** Whether this node may have missed a notice of the peer, and the peer has not reported since that it replicates all chosen values. */
  mayLackNotices = false;
  /** Counts the notices of chosen values between the two nodes. Each connection has its own. */
  notices = new NoticeCount();
  unstreamed: Unstreamed = ALL_STREAMED;
  /** The offset of the peer's wall clock from this node's monotonic clock, for `ClusterClock`. `undefined` before its first ping. */
  clockAheadMs: number | undefined;
  /** The protocol version of the connection to the peer. `undefined` until it has connected. */
  protocol: number | undefined;
  /** The versions of the peer's program and store. `undefined` until a ping brings them. */
  versions: PeerVersions | undefined;
  /** What the peer reports about its cluster file and the stores that it reaches. `undefined` until a ping brings it. */
  layout: PeerLayout | undefined;
  /**
   * Whether the peer and this node both place keys by their cluster files, and these differ. They then treat each other as down, because
   * they would count different replicas as a majority, and leave the wrong keys out of their streams.
   */
  hasDifferentPlacement = false;
  /** Whether its disk, or this node's, was given up as lost. The two then exchange nothing but pings. */
  isFenced = false;
  /** How far the peer's store has got in an online change of the layout. */
  progress: LayoutProgress = NO_PROGRESS;
  /** How many keys and bytes the peer's store has received in the current change of the layout. */
  copied: Size = ZERO_SIZE;

  constructor({ name, region, store, http }: LayoutNode, isFar: boolean) {
    this.link = new LinkMonitor(isFar);
    this.node = name;
    this.region = region;
    this.storeName = store;
    this.http = http;
  }
}

/** What a peer has last said of itself (`Standing`), and of its link to this node. */
export interface ReportedGrades {
  readonly commitMs: number;
  readonly disk: Grade;
  readonly links: Grade;
  readonly link: Grade;
  /** Whether the trouble of the link has gone on for a while. */
  readonly isLasting: boolean;
}

export const ALL_WELL: ReportedGrades = { commitMs: 0, disk: WELL, links: WELL, link: WELL, isLasting: false };

/**
 * Whether stores may differ in a way that no replication stream fixes, as far as one node knows. A store's claims then prove too little.
 */
export interface Unstreamed {
  /** A comparison is pending, or an import is under way. */
  readonly records: boolean;
  /** A chosen value has not been flagged in time. */
  readonly registers: boolean;
}

const ALL_STREAMED: Unstreamed = { records: false, registers: false };

/** How far a store has got in an online change of the layout. */
export interface LayoutProgress {
  /** The number of the latest phase that the store has recorded on its disk. */
  readonly epoch: number;
  /** Whether the store has finished its work for that phase. */
  readonly isDone: boolean;
}

export const NO_PROGRESS: LayoutProgress = { epoch: 0, isDone: true };

/** What a node says about the layout. */
export interface PeerLayout {
  /** The fingerprint of the layout in its cluster file. */
  readonly file: number;
  /** The stores that the node cannot reach. */
  readonly unreachable: readonly StoreName[];
}

/** What a node says about its program and its store. `madeBy` and `needed` are versions of the protocol. */
export interface PeerVersions {
  readonly program: string;
  /** The protocol version of the program that created the store. */
  readonly madeBy: number;
  /** The protocol version that a program must speak to open the store. */
  readonly needed: number;
  /** The protocol version that all stores require, as far as the node knows. */
  readonly neededByAll: number;
}

/** The claims of a peer's store as of its last report: how far it had merged the writes of each store, including its own. */
export function claimsOf({ storeId: id, sequence, applied, promisedPastMs }: Peer): ClaimReport | undefined {
  if (id === undefined) return undefined;
  return { id, claims: new Map([...applied, [id, sequence]]), pastMs: promisedPastMs };
}

/** Such a peer still counts as serving, so that requests that need its store wait instead of being rejected. */
export function hasStalledDatabase({ isStoreShared, state }: Peer): boolean {
  return isStoreShared && state === 'stalled';
}

import {
  NO_SEQUENCE,
  type NodeName,
  type RegionName,
  type Sequence,
  type StoreId,
  type StoreName,
} from '@meridian/core/base/ids';
import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import { type DataSize, ZERO_SIZE } from '@meridian/core/cluster/placement/plan/placement-groups';
import type { AnnouncedLinks, AnnouncedRollback } from '@meridian/core/protocol/ping';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { ClaimReport } from '@meridian/core/replication/gc';
import type { Timeline, UnusedTimeline } from '../../ports/store.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import { type Grade, WELL } from './grade.ts';
import { LinkMonitor } from './link-monitor.ts';
import { NoticeCount } from './notice-count.ts';

/**
 * What this node knows about one other node: its connection, its latency, and the last reported state of its store.
 * The fields use these terms:
 * - A *grade* rates a disk or link, from healthy to very slow.
 * - A store *decides* an eventual key if it serializes the key's writes in its region.
 * - A *notice* tells a replica at once which value Paxos has chosen for a strong key. The proposer's replication stream
 *   delivers the value too, but up to `CHOSEN_VALUE_DELAY_MS_MAX` later.
 */
export class Peer {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly storeName: StoreName;
  isUp = false;
  readonly link: LinkMonitor;
  reportedGrades: ReportedGrades = ALL_HEALTHY;
  /** Whether the peer reports a slow link within its region. */
  hasBadLinkInRegion = false;
  /** The nodes at the other end of the links that the peer reports as slow. */
  slowLinks: readonly NodeName[] = [];
  /**
   * The monotonic time of the last sign that the peer's store may be deciding any keys. Either the peer announced a
   * write to this node, or it reported healthy links, with which it may decide keys without announcing it.
   */
  lastSeenDecidingAtMs = Number.NEGATIVE_INFINITY;
  /** The node state in the peer's last ping, such as `serving` or `stalled`. */
  state: string | undefined;
  /** The problems that the peer reports for operators, as formatted by `listNodeProblems`. */
  problems: readonly string[] = [];
  warnings: readonly string[] = [];
  /** The peer's links that are saturated, or relayed through a third node. */
  troubledLinks: AnnouncedLinks = [];
  /** The reason why the peer rejects connections from this node, if it does. */
  rejection: ConnectionRejection | undefined;
  /** When the peer's last message arrived, on the monotonic clock. */
  lastMessageAtMs = Number.NEGATIVE_INFINITY;
  /** The same moment, on a clock that does not advance while this process is paused. `Peers` measures silence by it. */
  receivedAtMs = Number.NEGATIVE_INFINITY;
  /** When the peer last proved that it receives this node's messages, on the same clock as `receivedAtMs`. `undefined` before it connected. */
  lastReplyAtMs: number | undefined;
  /** The smoothed round-trip time. `undefined` until the first response to a ping. */
  rttMs: number | undefined;
  /** The shortest recent round trip. It measures the network distance, without delays from load at either end. */
  nearestRttMs: number | undefined;
  storeId: StoreId | undefined;
  /** The number of the latest write of the peer's store, as last reported. `NO_SEQUENCE` is 0. */
  sequence: Sequence = NO_SEQUENCE;
  isBootstrapped = false;
  /**
   * Set if the peer reports that its store was retired, and is back with a disk that has never been bootstrapped. The
   * report applies only while this id equals `storeId`.
   */
  neverBootstrappedStoreId: StoreId | undefined;
  /** Whether the peer's last ping reported that its store is being bootstrapped onto an empty disk, or after corruption. */
  lacksFormerData = false;
  /** Whether the peer's last ping reported that its store has no old copies. */
  isClean = false;
  /** Set while the peer's store is being bootstrapped because its disk may have been rolled back to a snapshot. */
  rollback: AnnouncedRollback | undefined;
  /**
   * How often the peer has reported that its store is being bootstrapped. A node that copies from the peer compares
   * this count before and after, to detect a bootstrap in between.
   */
  bootstrappingReports = 0;
  /** Whether the peer can reach its own store. A node may be up, but cut off from its database or waiting for a stalled disk. */
  isServing = true;
  /** Whether the only reason that the peer is not serving is that it is stopping. */
  isShuttingDown = false;
  /** Whether the peer's store is a database, which may have a cache. */
  isStoreShared = false;
  /**
   * Only for a peer that shares this node's PostgreSQL store. A failover starts a new timeline. If the new primary then
   * fails and the old one is back, the nodes may return to the old primary, but only if none of them has used the new
   * timeline. This is the peer's report that it has not, with its times (`connectedAtMs`, `learnedAtMs`) converted to
   * this node's monotonic clock.
   */
  unusedTimeline: (Omit<UnusedTimeline, 'abandon' | 'timeline'> & Pick<Timeline, 'number' | 'system'>) | undefined;
  /** The sequence up to which all other stores have acknowledged the writes of the peer's store (`storeId`). */
  deliveredTo = NO_SEQUENCE;
  /** The claims of the peer's store: how far it has merged the writes of each other store. */
  claims: VersionVector = EMPTY_VECTOR;
  /**
   * The peer's store promises not to extend the TTL of values that had expired by this time. 0 means no promise.
   * This field, `sequence` and `claims` always come from the same message of the peer.
   */
  expiryPromiseMs = 0;
  /**
   * The monotonic time at which this node sent the latest ping to which the peer has responded. Any
   * message that arrives after that response was sent after this time.
   */
  ackedPingSentAtMs = Number.NEGATIVE_INFINITY;
  /**
   * How recent the peer's last report is: the peer read its `sequence` no earlier than this, on this node's monotonic
   * clock. The report's arrival time would be too optimistic, because messages may be delayed.
   */
  reportedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * This store has every write that the peer's store had made by this monotonic time. It advances with each report of
   * the peer whose writes this store has all merged. `undefined` if no such time is known.
   */
  caughtUpAsOfMs: number | undefined;
  /**
   * When `caughtUpAsOfMs` began to advance without a long gap. If this store has kept up with the peer from 10 s until
   * now, at 60 s, this is 10 s, while `caughtUpAsOfMs` is almost 60 s.
   */
  caughtUpSinceMs?: number | undefined;
  /**
   * The monotonic time of the last sign that the peer's store is a *rival*: it decides keys that this store would
   * normally decide (`node/eventual/handover.ts`). `lastSeenDecidingAtMs`, in contrast, is about any keys.
   */
  lastSeenAsRivalAtMs = Number.NEGATIVE_INFINITY;
  /** The monotonic time at which the peer last connected. */
  connectedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Like `caughtUpAsOfMs`, for the values that the peer's store has had chosen for strong keys. It lags behind
   * `caughtUpAsOfMs` while notices may have been missed.
   */
  registersCaughtUpAsOfMs: number | undefined;
  /** Whether the peer's last ping showed that a recent notice from it was not sent, or was lost on the way. */
  hasUndeliveredNotices = false;
  /**
   * Whether this node may lack a chosen value because it missed the peer's notice. Set with `hasUndeliveredNotices`,
   * and by each new connection. Cleared once the peer's replication stream is known to have delivered such values.
   */
  mayLackNotices = false;
  /** Counts the notices on the current connection, to detect lost ones. */
  notices = new NoticeCount();
  /** Whether the peer knows of data that replication does not deliver. */
  unstreamed: Unstreamed = ALL_STREAMED;
  /** The offset of the peer's wall clock from this node's monotonic clock, for `ClusterClock`. `undefined` before its first ping. */
  clockAheadMs: number | undefined;
  /** The protocol version of the connection to the peer. `undefined` until it has connected. */
  protocol: number | undefined;
  /** The HTTP address in the peer's latest hello. This node's cluster file may still have that of a replaced machine. */
  httpAddress: string | undefined;
  /** The versions of the peer's program and store. `undefined` until a ping reports them. */
  versions: PeerVersions | undefined;
  /** What the peer reports about its layout and the stores that it reaches. `undefined` until a ping reports it. */
  layout: PeerLayout | undefined;
  /**
   * Whether the peer and this node have different first layouts, and know of no online change. The nodes then treat each other
   * as down, because they would count different replicas as a majority, and omit the wrong keys from their streams.
   */
  hasDifferentPlacement = false;
  /** Whether its cluster file has other stores than the layout that it runs. */
  hasOtherFile = false;
  /** The writes of gone store ids that its dead rows have, beyond its claims. */
  unclaimedWrites: VersionVector = EMPTY_VECTOR;
  /** Whether the peer's disk, or this node's, was declared lost. The two nodes then exchange only pings. */
  isFenced = false;
  /** The progress of the peer's store in an online layout change. */
  layoutProgress: LayoutProgress = NO_PROGRESS;
  /** The keys and bytes that the peer's store has received in the current layout change. */
  copied: DataSize = ZERO_SIZE;

  constructor({ name, region, store }: LayoutNode, isOtherRegion: boolean) {
    this.link = new LinkMonitor(isOtherRegion);
    this.node = name;
    this.region = region;
    this.storeName = store;
  }
}

/** The grades that a peer last reported for itself (`OwnHealth`), and for its link to this node. */
export interface ReportedGrades {
  /** How long a commit takes on the peer's store. */
  readonly commitMs: number;
  readonly disk: Grade;
  /** The grade that most of the peer's links have, or that of its CPU if worse, because CPU delays slow all links. */
  readonly links: Grade;
  /** The grade of the peer's link to this node. */
  readonly link: Grade;
  /** Whether the problem that `link` shows has lasted long enough to be reported to operators. */
  readonly isLasting: boolean;
}

export const ALL_HEALTHY: ReportedGrades = { commitMs: 0, disk: WELL, links: WELL, link: WELL, isLasting: false };

/**
 * Whether, as far as one node knows, stores may differ in a way that no replication stream fixes. A
 * store's claims are then not sufficient proof that it is up to date.
 */
export interface Unstreamed {
  /** An anti-entropy comparison is pending, or an import is in progress. */
  readonly records: boolean;
  /** Paxos has chosen a value, but its row was not flagged as chosen in time. Replication sends only flagged rows. */
  readonly registers: boolean;
}

export const ALL_STREAMED: Unstreamed = { records: false, registers: false };

/** A store's progress in an online layout change. */
export interface LayoutProgress {
  /** The number of the latest phase that the store has recorded on its disk. */
  readonly epoch: number;
  /** Whether the store has finished its work for that phase. */
  readonly isDone: boolean;
}

export const NO_PROGRESS: LayoutProgress = { epoch: 0, isDone: true };

/** What a node reports about the layout. */
export interface PeerLayout {
  /** The fingerprint of its first layout. */
  readonly fingerprint: number;
  /** The stores that the node cannot reach. */
  readonly unreachable: readonly StoreName[];
}

/** What a node reports about its program and its store. `madeBy` and `needed` are protocol versions. */
export interface PeerVersions {
  readonly program: string;
  /** The protocol version of the program that created the store. */
  readonly madeBy: number;
  /** The protocol version that a program must support to open the store. */
  readonly needed: number;
  /** The protocol version that all stores require, as far as the node knows. */
  readonly neededByAll: number;
}

/** The claims of a peer's store as of its last report: how far it had merged the writes of each store, including its own. */
export function lastClaimReport({ storeId: id, sequence, claims, expiryPromiseMs }: Peer): ClaimReport | undefined {
  if (id === undefined) return undefined;
  return { id, claims: new Map([...claims, [id, sequence]]), pastMs: expiryPromiseMs };
}

/**
 * Whether the peer's database is stalled. Such a peer still counts as serving, so that requests that
 * need its store wait instead of being rejected.
 */
export function hasStalledDatabase({ isStoreShared, state }: Peer): boolean {
  return isStoreShared && state === 'stalled';
}

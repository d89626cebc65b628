import {
  NO_SEQUENCE,
  type NodeName,
  type RecordKey,
  type Sequence,
  type StoreId,
  storeNameOf,
} from '@meridian/core/base/ids';
import { placementsOf } from '@meridian/core/cluster/placement/namespace';
import { EXTRA, withExtras } from '@meridian/core/protocol/extra-fields';
import { bytesOfRows } from '@meridian/core/protocol/message-fields';
import {
  APPLIED,
  FOLLOW,
  type Follow,
  REPLICATION_BATCH_FIELD,
  type ReplicationBatch,
  rowsOf,
  UNFOLLOW,
} from '@meridian/core/protocol/messages';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import { inheritedClaims } from '@meridian/core/replication/inherited-claims';
import type { Peer } from '../cluster/peer.ts';
import { FLOW } from '../links/traffic.ts';
import { STREAM_STALL_MS, type StreamLimits } from '../runtime/limits.ts';
import { inBackground } from '../runtime/timing.ts';
import {
  recordSourceBootstrapState,
  resetStreamCursor,
  wasReadWhileBootstrapping,
} from '../store/bootstrap/sources.ts';
import type { NodeContext } from '../store/context.ts';
import type { RowToMerge } from '../store/rows/merge-rows.ts';
import { ClaimDeferral } from './claim-deferral.ts';
import { type ExpandDependencies, hasDeltas, RowExpander } from './expand-rows.ts';
import { learnNamespaces } from './learn-namespaces.ts';
import type { LinkOwner } from './link-owner.ts';
import { type MergedBatches, mergeChanges } from './merge-changes.ts';

type Dependencies = Pick<NodeContext, 'log' | 'metrics' | 'valueCompressor' | 'placement' | 'status' | 'store'> &
  ExpandDependencies;

/** Another store from which this node replicates, and the state of the stream from one of its nodes. */
interface Origin {
  readonly node: NodeName;
  readonly storeId: StoreId;
  inbox: ReplicationBatch[];
  inboxBytes: number;
  isMerging: boolean;
  /**
   * The claims that the sending store had when this node started to replicate from it. This store may adopt them once
   * it has merged all of the sender's records, because it then has the writes that they cover.
   */
  readonly claims: VersionVector;
  /** The number of the last request for a stream. Batches of earlier requests are dropped. */
  stream: number;
  /**
   * The sequence up to which this node has merged the current stream. The cursor on disk may be further ahead, moved by
   * another node that shares the store and has its own stream. Jumping to that cursor could skip a row that neither
   * stream has delivered: the sender lists its rows by their last write, so a row moves when its key is written again.
   */
  mergedTo: Sequence;
  /** Whether the current stream carries all records that the origin holds, and not only the origin's own writes. */
  isBootstrap: boolean;
  /** The monotonic time at which the stream was last requested or last made progress. Used to detect a stalled stream. */
  lastProgressAtMs: number;
}

interface Collaborators {
  readonly limits: StreamLimits;
  readonly linkOwner: LinkOwner;
  /** Whether this node may start to replicate from an origin now. If not, the next tick asks again. */
  mayFollow(): boolean;
  /** Called after changes from `origin` have been merged and are durable. */
  onProgress(origin: StoreId): void;
  /**
   * Called when a merged record refers to a write that this store once made but no longer has on its disk, as after a restore from an old
   * snapshot. See `MergeResult.missingOwnSequence`.
   */
  onOwnWriteMissing(sequence: Sequence): void;
}

/**
 * The receiving side of replication. It requests a stream of changes from each other store (the origin), merges the batches, and requests
 * the stream again after a gap or a stall. To *follow* a store is to receive its stream. The stored position of a
 * stream has `cursor` (how far it was read), `applied` (this store's claim), and `isFilled` (the bootstrap from that
 * origin is done).
 *
 * Invariants:
 * - Batches of one stream are merged in order, and never across a gap.
 * - Records and the position of their stream are committed in one transaction, and acknowledged only after that.
 * - A batch without records may leave its position to a later commit (`ClaimDeferral`). It is then not acknowledged.
 * - Batches of a stream that has since been requested again are dropped on arrival.
 */
export class StreamReceiver {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #origins = new Map<NodeName, Origin>();
  /** Origins whose cursor is being reset on disk, so that they are read again from the beginning. */
  readonly #beingReset = new Set<StoreId>();
  readonly #expander: RowExpander;
  readonly #deferral: ClaimDeferral;
  #wasBootstrapped = false;
  #lastStreamNumber: number;
  #isStopped = false;
  #rowsMerged = 0;
  #gaps = 0;

  /**
   * `firstStreamNumber` is where the numbering of stream requests starts. It is random, so that late batches for a
   * request from before a restart match no new request.
   */
  constructor(context: Dependencies, firstStreamNumber: number, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#expander = new RowExpander(context);
    this.#deferral = new ClaimDeferral(context);
    this.#lastStreamNumber = firstStreamNumber;
  }

  stop(): void {
    this.#isStopped = true;
    this.#origins.clear();
    this.#deferral.save();
  }

  onDown(peer: Peer): void {
    this.#deferral.onDown(peer);
  }

  metrics() {
    let inboxBytes = 0;
    for (const origin of this.#origins.values()) inboxBytes += origin.inboxBytes;
    return { rowsMerged: this.#rowsMerged, gaps: this.#gaps, inboxBytes };
  }

  /**
   * Starts to replicate from a peer, after its hello message. Where several nodes share a store, only one node on each
   * side handles the stream. So this does nothing unless both this node and `peer` are those nodes.
   */
  follow(peer: Peer): void {
    if (
      this.#context.peers.bestNodeOfStore(peer.storeName) !== peer ||
      !this.#collaborators.linkOwner.isFollowedHere(peer.storeName)
    )
      return;
    this.#follow(peer);
  }

  #follow(peer: Peer): void {
    if (!peer.storeId || this.#isStopped || !this.#collaborators.mayFollow()) return;
    for (const other of this.#context.peers.nodesOf(peer.storeName)) if (other !== peer) this.#unfollow(other.node);
    const existingOrigin = this.#origins.get(peer.node);
    if (!existingOrigin || existingOrigin.storeId !== peer.storeId) {
      this.#origins.set(peer.node, {
        node: peer.node,
        stream: 0,
        mergedTo: NO_SEQUENCE,
        isBootstrap: false,
        storeId: peer.storeId,
        inbox: [],
        inboxBytes: 0,
        isMerging: false,
        // A bootstrap adopts the claims that a peer had before its records were read. If this node read the peer and then
        // restarted in mid-bootstrap, those claims are lost. Adopt none then, because the peer's current claims may cover unread
        // writes.
        claims:
          this.#context.store.positions.get(peer.storeId)?.isFilled && !this.#context.bootstrap.isBootstrapped()
            ? EMPTY_VECTOR
            : peer.claims,
        lastProgressAtMs: this.#context.clock.monotonicMs(),
      });
    }
    this.#requestStream(this.#origins.get(peer.node) as Origin);
  }

  /**
   * Stops the replication stream from `node`. This happens where several nodes share a store, when another node takes over either end of
   * the stream.
   */
  #unfollow(node: NodeName): void {
    const origin = this.#origins.get(node);
    if (!origin) return;
    this.#origins.delete(node);
    this.#context.links.send(node, [UNFOLLOW, origin.storeId, this.#context.store.id, origin.stream]);
  }

  /**
   * Starts and stops streams so that this node replicates from exactly the stores that it is responsible
   * for. It runs on every tick, because responsibility changes when nodes that share this store start or
   * stop, and because a peer's hello may have been lost.
   */
  #updateOrigins(): void {
    // If the store's bootstrap was complete at the last tick and no longer is, another node that shares the store has begun a new
    // bootstrap.
    const hasNewBootstrapBegun = this.#wasBootstrapped && !this.#context.bootstrap.isBootstrapped();
    this.#wasBootstrapped = this.#context.bootstrap.isBootstrapped();
    if (hasNewBootstrapBegun) this.followAllAgain();
    for (const [store, nodes] of this.#context.peers.otherStores()) {
      if (this.#collaborators.linkOwner.isFollowedHere(store)) {
        const peer = this.#context.peers.bestNodeOfStore(store);
        if (peer?.isUp && this.#origins.get(peer.node)?.storeId !== peer.storeId) this.#follow(peer);
      } else for (const { node } of nodes) this.#unfollow(node);
    }
  }

  /** Requests all replication streams again. Call it after the replication positions were reset, or after this store got a new id. */
  followAllAgain(): void {
    // Prevent the next tick from detecting the same new bootstrap and restarting the streams a second time. That would lose the
    // claims of the peers that have been read by then, which this store adopts at the end of the bootstrap.
    this.#wasBootstrapped = this.#context.bootstrap.isBootstrapped();
    this.#origins.clear();
    for (const peer of this.#context.peers.all()) if (peer.isUp) this.follow(peer);
  }

  /** The claims that this store may adopt (*inherit*) from the origins that it has read completely. */
  inheritedClaims(): VersionVector {
    const fullyReadOrigins = [...this.#origins.values()]
      .filter(({ storeId }) => this.#context.store.positions.get(storeId)?.isFilled)
      .map(({ storeId, claims }) => ({ store: storeNameOf(storeId), claims }));
    const placements = placementsOf(this.#context.catalog.retainedNamespaces());
    return inheritedClaims(storeNameOf(this.#context.store.id), fullyReadOrigins, placements, this.#context.placement);
  }

  #requestStream(origin: Origin): void {
    const { clock, store, bootstrap, catalog, peers, log } = this.#context;
    // Each request gets a new number, so that late batches of the previous stream can be recognized and dropped.
    const stream = ++this.#lastStreamNumber;
    origin.stream = stream;
    origin.inbox = [];
    origin.inboxBytes = 0;
    origin.lastProgressAtMs = clock.monotonicMs();
    const { node, storeId } = origin;
    const { cursor, applied, isFilled } = store.positions.get(storeId) ?? START_POSITION;
    // `isBootstrap` asks for all of the origin's records, and not only its own writes. A bootstrapped store needs that
    // too if it lacks writes that the origin made under a former id.
    const isBootstrap = !isFilled && (!bootstrap.isBootstrapped() || this.#missingOfFormerIds(origin).length > 0);
    const from = isBootstrap && bootstrap.isBootstrapped() ? resumePointOfFullStream(origin) : cursor;
    origin.mergedTo = from;
    origin.isBootstrap = isBootstrap;
    const send = () => {
      const follow: Follow = [FOLLOW, storeId, store.id, from, applied, isBootstrap, stream];
      // The number of the layout's current phase. It is 0, and omitted, if the layout was never changed online.
      const { epoch } = catalog.layout;
      this.#context.links.send(node, epoch === 0 ? follow : withExtras(follow, [[EXTRA.epoch, epoch]]));
    };
    const isSourceBootstrapped = peers.get(node)?.isBootstrapped ?? false;
    const recorded =
      isBootstrap && !bootstrap.isBootstrapped()
        ? recordSourceBootstrapState(store, storeId, isSourceBootstrapped)
        : undefined;
    if (!recorded) {
      send();
      return;
    }
    // Send the request only once `recordSourceBootstrapState` has recorded on disk whether the origin is itself fully
    // bootstrapped. If that write fails, `onTick` requests the stream again.
    const sent = recorded.then(() => this.#isFollowed(origin) && origin.stream === stream && send());
    inBackground(log, 'recording the source store of a stream', sent);
  }

  /**
   * Reads a peer a second time if this store bootstrapped from it too early, while the peer itself was still bootstrapping. The peer may
   * have gained records since. The second reading starts when the peer has finished, provided that this store is still bootstrapping.
   */
  #readAgainAfterBootstrap(origin: Origin, peer: Peer): void {
    if (this.#context.bootstrap.isBootstrapped() || this.#beingReset.has(origin.storeId)) return;
    if (!peer.isBootstrapped) {
      // Record that the peer is not bootstrapped (`false`), so that it is read again later. The check made when the
      // stream was requested is not enough, because the peer may have begun a new bootstrap since.
      const recorded = recordSourceBootstrapState(this.#context.store, origin.storeId, false);
      if (recorded) inBackground(this.#context.log, 'bootstrapping', recorded);
      return;
    }
    if (!wasReadWhileBootstrapping(this.#context.store, origin.storeId)) return;
    this.#beingReset.add(origin.storeId);
    const reset = resetStreamCursor(this.#context.store, origin.storeId)
      .then(() => {
        if (!this.#isFollowed(origin)) return;
        this.#origins.delete(origin.node);
        this.#follow(peer);
      })
      .finally(() => this.#beingReset.delete(origin.storeId));
    inBackground(this.#context.log, 'bootstrapping', reset);
  }

  /**
   * Finds the writes that the sending store made under earlier store ids and that this store lacks. Returns each such id with its last
   * sequence. Getting them takes a stream of all records, because a normal stream carries only the writes of the sender's current id.
   */
  #missingOfFormerIds(origin: Origin): [StoreId, Sequence][] {
    const name = storeNameOf(origin.storeId);
    return [...origin.claims].filter(
      ([id, sequence]) =>
        id !== origin.storeId &&
        storeNameOf(id) === name &&
        (this.#context.localStore.deferredClaims.positionOf(id)?.applied ?? 0) < sequence,
    );
  }

  /**
   * Recovers from a lost batch that no later batch reveals. If a peer has newer writes and has sent none
   * for `STREAM_STALL_MS`, its stream is requested again.
   * A batch that is merely slow must not count as lost, or it would be requested repeatedly, and dropped
   * each time it arrives. So a stream counts as progressing while its sender reports batches in flight
   * (`links.isArriving`). The silence is measured not up to now, but up to when this node sent the last ping that the
   * sender has responded to (`ackedPingSentAtMs`).
   */
  onTick(): void {
    this.#updateOrigins();
    this.#deferral.onTick();
    for (const origin of this.#origins.values()) {
      const peer = this.#context.peers.get(origin.node);
      if (!peer?.isUp || peer.storeId !== origin.storeId || origin.isMerging) continue;
      this.#readAgainAfterBootstrap(origin, peer);
      if (this.#context.links.isArriving(origin.node, FLOW.stream))
        origin.lastProgressAtMs = this.#context.clock.monotonicMs();
      const position = this.#context.localStore.deferredClaims.positionOf(origin.storeId) ?? START_POSITION;
      const isBehind =
        position.applied < peer.sequence || (!position.isFilled && !this.#context.bootstrap.isBootstrapped());
      if (isBehind && peer.ackedPingSentAtMs - origin.lastProgressAtMs > STREAM_STALL_MS) this.#requestStream(origin);
    }
  }

  onChanges(node: NodeName, changes: ReplicationBatch): void {
    const [, originId, followerId] = changes;
    const stream = changes[REPLICATION_BATCH_FIELD.stream];
    const origin = this.#origins.get(node);
    // This node no longer replicates from the sender, so the sender must have missed the `UNFOLLOW` message. Send it again.
    if (!origin) this.#context.links.send(node, [UNFOLLOW, originId, followerId, stream]);
    if (!origin || originId !== origin.storeId || followerId !== this.#context.store.id || stream !== origin.stream)
      return;
    // An origin never exceeds its flow-control window, so an inbox this large holds duplicates. Dropping a batch is safe, because it can be
    // requested again.
    if (origin.inboxBytes > 2 * this.#collaborators.limits.windowBytesMax) return;
    if (!origin.isMerging && this.#deferral.tryDefer(changes, origin.mergedTo)) {
      origin.mergedTo = changes[REPLICATION_BATCH_FIELD.upTo];
      origin.lastProgressAtMs = this.#context.clock.monotonicMs();
      this.#collaborators.onProgress(origin.storeId);
      return;
    }
    origin.inbox.push(changes);
    origin.inboxBytes += bytesOfRows(rowsOf(changes));
    if (!origin.isMerging) this.#startMerging(origin);
  }

  /**
   * Whether this `Origin` object is still the current one for its node. The object is replaced when the sending store gets a new id, or is
   * read through another of its nodes.
   */
  #isFollowed(origin: Origin): boolean {
    return !this.#isStopped && this.#origins.get(origin.node) === origin;
  }

  #startMerging(origin: Origin): void {
    origin.isMerging = true;
    this.#mergeInbox(origin).then(
      () => {
        origin.isMerging = false;
      },
      (error: unknown) => {
        origin.isMerging = false;
        origin.inbox = [];
        origin.inboxBytes = 0;
        // No retry is needed here: `onTick` requests the stream again, and by then the disk may have room or the peer may respond.
        const { log, status } = this.#context;
        // While the store rejects all writes, every batch fails. That failure has been logged once already, so do not repeat it.
        if (status.isStoreWritable)
          log.warn(
            { event: 'replication.merge_failed', peer: origin.node, reason: (error as Error).message },
            'failed to apply changes replicated from a peer; they will be requested again',
          );
      },
    );
  }

  async #mergeInbox(origin: Origin): Promise<void> {
    while (origin.inbox.length > 0 && this.#isFollowed(origin)) {
      const count = batchesInCommit(origin.inbox, this.#collaborators.limits.batchRowsMax);
      if (origin.inbox.some((batch, at) => at < count && hasDeltas(batch))) {
        await this.#expandInbox(origin);
        continue;
      }
      // Read the stream's state before the first await. If the stream is requested again meanwhile, these fields describe the new one.
      const { stream, mergedTo, isBootstrap } = origin;
      const batches = origin.inbox.splice(0, count);
      for (const batch of batches) origin.inboxBytes -= bytesOfRows(rowsOf(batch));
      const rows = batches.flatMap((batch) => rowsOf(batch).map(([key, bytes]): RowToMerge => ({ key, bytes })));
      this.#context.localStore.recentValues.onReceivedRows(rows);
      await learnNamespaces(this.#context, origin.node, rows, () => this.#isFollowed(origin));
      const merged = await this.#context.localStore.update(
        rows.map((row) => row.key),
        (view) =>
          mergeChanges(view, batches, {
            decompress: this.#context.valueCompressor.synchronous.decompress,
            origin: origin.storeId,
            deferredClaims: this.#context.localStore.deferredClaims,
            stream: { mergedTo, isBootstrap },
            isBootstrapped: this.#context.bootstrap.isBootstrapped(),
            isBootstrapEnding: this.#context.bootstrap.isEnding,
            isHeldHere: (key) => this.#context.catalog.isHeldHere(key) && !this.#isCopiedLater(origin, key),
            isArriving: (key) => this.#context.catalog.mayLackAfterLayoutChange(key),
            missingOfFormerIds: () => this.#missingOfFormerIds(origin),
            missingRecords: this.#context.localStore.missingRecords,
            wallMs: this.#context.clock.wallMs(),
            addChosen: this.#context.localStore.addChosen,
          }),
      );
      if (origin.stream === stream) origin.mergedTo = merged.mergedTo;
      this.#context.metrics.conflicts += merged.newConflicts;
      this.#afterMerge(origin, stream, merged);
    }
  }

  /**
   * Rebuilds the rows that arrived as deltas (differences from another row). It handles all waiting batches together,
   * so that rows which have to be fetched share one round trip.
   */
  async #expandInbox(origin: Origin): Promise<void> {
    const { node, storeId, stream } = origin;
    // Once a stream of all records has been read to its end (`isFilled`), it continues as an ordinary stream.
    const isBootstrap = origin.isBootstrap && !this.#context.store.positions.get(storeId)?.isFilled;
    const isCurrent = (): boolean => this.#isFollowed(origin) && origin.stream === stream;
    const receivedBatches = [...origin.inbox];
    const expandedBatches = await this.#expander.expand(
      { node, stream, storeId, isBootstrap, isCurrent },
      receivedBatches,
    );
    if (!isCurrent()) return;
    if (!expandedBatches) {
      this.#requestStream(origin);
      return;
    }
    origin.inbox = [...expandedBatches, ...origin.inbox.slice(receivedBatches.length)];
    origin.inboxBytes = origin.inbox.reduce((sum, batch) => sum + bytesOfRows(rowsOf(batch)), 0);
  }

  /**
   * Whether to skip a streamed record because it could resurrect a deleted value. That risk exists if a layout change
   * is moving the key to this store (`mayLackAfterLayoutChange`), and the sender is still bootstrapping. The sender may
   * then hold values that the other stores have garbage-collected. This store cannot recognize them as old, because its
   * claims do not cover a key that is new to it. The layout change copies the key later (`GainedKeys`).
   * Nothing is skipped while this store is bootstrapping too. Two such stores may each finish without
   * reading the other again, so a skipped record might never arrive.
   */
  #isCopiedLater({ node }: Origin, key: RecordKey): boolean {
    const { catalog, peers, bootstrap } = this.#context;
    return (
      bootstrap.isBootstrapped() && catalog.mayLackAfterLayoutChange(key) && peers.get(node)?.isBootstrapped === false
    );
  }

  #afterMerge(origin: Origin, stream: number, { position, mergedTo, rows, missingOwnSequence }: MergedBatches): void {
    if (this.#isStopped) return;
    if (!position) {
      // A batch is missing. Request the stream again, unless that has already happened.
      if (this.#origins.get(origin.node) !== origin || origin.stream !== stream) return;
      this.#gaps += 1;
      this.#requestStream(origin);
      return;
    }
    origin.lastProgressAtMs = this.#context.clock.monotonicMs();
    this.#rowsMerged += rows;
    // Acknowledge the batches: how far this stream has been merged, and this store's claim.
    this.#context.links.send(origin.node, [
      APPLIED,
      origin.storeId,
      this.#context.store.id,
      mergedTo,
      position.applied,
    ]);
    this.#collaborators.onProgress(origin.storeId);
    if (missingOwnSequence !== undefined) this.#collaborators.onOwnWriteMissing(missingOwnSequence);
  }
}

/**
 * Where to resume a stream of all records. A fully bootstrapped store needs such a stream to get the writes that the sender
 * made under earlier store ids. The cursor on disk cannot be used here, because it tracks only the writes of the sender's
 * current id. So the progress is kept in memory, and the stream starts over after a restart.
 */
function resumePointOfFullStream({ isBootstrap, mergedTo }: Origin): Sequence {
  return isBootstrap ? mergedTo : NO_SEQUENCE;
}

/** How many batches from the front of the inbox fit into one commit. It is at least one. */
function batchesInCommit(inbox: readonly ReplicationBatch[], rowsMax: number): number {
  let rows = 0;
  let count = 0;
  while (count < inbox.length && (count === 0 || rows + rowsOf(inbox[count] as ReplicationBatch).length <= rowsMax)) {
    rows += rowsOf(inbox[count] as ReplicationBatch).length;
    count += 1;
  }
  return count;
}

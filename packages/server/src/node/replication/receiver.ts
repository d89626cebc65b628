// The receiving side of replication (docs/internals/replication.md). This store *follows* each other store, its
// *origin*: it requests a *stream* of the origin's changes, and merges the stream's batches. An ordinary stream carries
// the origin's own writes. A *full* stream carries all records that the origin holds. A bootstrap needs a full stream,
// and so does a store that lacks writes which the origin made under a former id.
//
// For each origin, the disk has a *position*:
// - `cursor`: the origin's sequence up to which its changes were read;
// - `applied`: this store's claim about the origin;
// - `isFilled`: whether a stream has been read to its end once.

import {
  NO_SEQUENCE,
  type NodeName,
  type RecordKey,
  type Sequence,
  type StoreId,
  storeNameOf,
} from '@meridian/core/base/ids';
import { placementsOf } from '@meridian/core/cluster/placement/namespace';
import { bytesOfRows } from '@meridian/core/protocol/fields';
import type { Message } from '@meridian/core/protocol/messages';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import { inheritedClaims } from '@meridian/core/replication/inherited-claims';
import type { Peer } from '../cluster/peer.ts';
import { FLOW } from '../links/traffic.ts';
import { STREAM_STALL_MS, type StreamLimits } from '../runtime/limits.ts';
import { inBackground } from '../runtime/timing.ts';
import { readSourceClaims } from '../store/bootstrap/source-claims.ts';
import {
  recordSourceBootstrapState,
  resetStreamCursor,
  wasReadWhileBootstrapping,
} from '../store/bootstrap/sources.ts';
import type { NodeContext } from '../store/context.ts';
import type { RowToMerge } from '../store/rows/merge-rows.ts';
import { ClaimDeferral } from './claim-deferral.ts';
import { type ExpandDependencies, RowExpander } from './expand-rows.ts';
import { learnNamespaces } from './learn-namespaces.ts';
import type { LinkOwner } from './link-owner.ts';
import { type MergedBatches, mergeChanges } from './merge-changes.ts';

type Dependencies = Pick<NodeContext, 'log' | 'metrics' | 'valueCompressor' | 'placement' | 'status' | 'store'> &
  ExpandDependencies;

/** An origin, and the state of the stream from one of its nodes. */
interface Origin {
  readonly node: NodeName;
  readonly storeId: StoreId;
  inbox: Message<'replicationBatch'>[];
  inboxBytes: number;
  isMerging: boolean;
  /**
   * The origin's claims when this node began to follow it. Once this store has merged all of the origin's records, it
   * has the writes that these claims cover, and may *inherit* the claims (`inheritedClaims`).
   */
  readonly claims: VersionVector;
  /**
   * The number of the last request for a stream. Batches of earlier requests are dropped, because the late last batch
   * of an earlier stream could raise the claim over rows that have moved since.
   */
  stream: number;
  /**
   * The sequence up to which this node has merged the current stream. The cursor on disk may be further ahead, moved by
   * another node of this store with its own stream. Jumping to that cursor could skip a row that neither stream has
   * delivered, because the origin lists rows by their last write, so a row moves when its key is written again.
   */
  mergedTo: Sequence;
  /** Whether the current stream is a full stream. */
  isBootstrap: boolean;
  /** When the stream was last requested or made progress, by the monotonic clock. */
  lastProgressAtMs: number;
}

interface Collaborators {
  readonly limits: StreamLimits;
  readonly linkOwner: LinkOwner;
  /** Whether this node may start to replicate from an origin now. If not, the next tick asks again. */
  mayFollow(): boolean;
  /** Called after changes from `origin` have been merged and are durable. */
  onProgress(origin: StoreId): void;
  /** Called when a merged record shows a write of this store that its disk lacks, as after a rollback. */
  onOwnWriteMissing(sequence: Sequence): void;
}

/**
 * Requests the streams, merges their batches, and requests a stream again after a gap or a stall.
 *
 * Invariants:
 * - Batches of one stream are merged in order, and never across a gap.
 * - Records and the position of their stream are committed in one transaction, and acknowledged only after that.
 * - A batch without records may advance the position only in memory (`ClaimDeferral`). It is then not acknowledged.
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
   * Starts to follow a peer's store, after the peer's hello message. Where nodes share a store, one node on each side
   * handles the stream, and this does nothing unless this node and `peer` are those two.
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
        claims: peer.claims,
        lastProgressAtMs: this.#context.clock.monotonicMs(),
      });
    }
    this.#requestStream(this.#origins.get(peer.node) as Origin);
  }

  /** Stops the stream from `node`, because another node of a shared store has taken over one of its ends. */
  #unfollow(node: NodeName): void {
    const origin = this.#origins.get(node);
    if (!origin) return;
    this.#origins.delete(node);
    const { links, store } = this.#context;
    links.send(node, { kind: 'unfollow', origin: origin.storeId, follower: store.id, stream: origin.stream });
  }

  /**
   * Starts and stops streams, so that this node follows exactly the origins that `LinkOwner` assigns to it. This runs
   * on every tick, because the assignment changes when nodes of this store start or stop, and a hello may be lost.
   */
  #updateOrigins(): void {
    // Detect a new bootstrap that another node of this store has begun since the last tick.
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

  /** Requests all streams again. Call it after the positions were reset, or after this store got a new id. */
  followAllAgain(): void {
    // Otherwise the next tick would detect the same new bootstrap, and request all streams a second time.
    this.#wasBootstrapped = this.#context.bootstrap.isBootstrapped();
    this.#origins.clear();
    for (const peer of this.#context.peers.all()) if (peer.isUp) this.follow(peer);
  }

  /** The claims that this store may inherit from the origins that it has read completely. */
  inheritedClaims(): VersionVector {
    const { catalog, peers, placement, store } = this.#context;
    const sources = peers.otherStores().flatMap(([name]) => {
      const id = peers.bestNodeOfStore(name)?.storeId;
      const claims = id && store.positions.get(id)?.isFilled && readSourceClaims(store, id);
      return claims ? [{ store: name, claims }] : [];
    });
    return inheritedClaims(storeNameOf(store.id), sources, placementsOf(catalog.retainedNamespaces()), placement);
  }

  #requestStream(origin: Origin): void {
    const { clock, store, bootstrap, catalog, peers, log } = this.#context;
    const stream = ++this.#lastStreamNumber;
    origin.stream = stream;
    origin.inbox = [];
    origin.inboxBytes = 0;
    origin.lastProgressAtMs = clock.monotonicMs();
    const { node, storeId } = origin;
    const { cursor, applied, isFilled } = store.positions.get(storeId) ?? START_POSITION;
    // `isBootstrap` requests a full stream, which even a bootstrapped store needs for the writes of former ids.
    const isBootstrap = !isFilled && (!bootstrap.isBootstrapped() || this.#missingOfFormerIds(origin).length > 0);
    const from = isBootstrap && bootstrap.isBootstrapped() ? resumePointOfFullStream(origin) : cursor;
    origin.mergedTo = from;
    origin.isBootstrap = isBootstrap;
    const send = () => {
      this.#context.links.send(node, {
        kind: 'follow',
        origin: storeId,
        follower: store.id,
        cursor: from,
        claim: applied,
        isBootstrap,
        stream,
        epoch: catalog.layout.epoch,
      });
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
    // Whether the origin is itself bootstrapped must be on disk before its records arrive, because
    // `#readAgainAfterBootstrap` relies on that. If the write fails, `onTick` requests the stream again.
    const sent = recorded.then(() => this.#isFollowed(origin) && origin.stream === stream && send());
    inBackground(log, 'recording the source store of a stream', sent);
  }

  /**
   * Handles an origin that is bootstrapping at the same time as this store, and so may gain records after it was read.
   * When the origin has finished, it is read again from the beginning, provided that this store is still bootstrapping.
   */
  #readAgainAfterBootstrap(origin: Origin, peer: Peer): void {
    if (this.#context.bootstrap.isBootstrapped() || this.#beingReset.has(origin.storeId)) return;
    if (!peer.isBootstrapped) {
      // `#requestStream` records this too, but the origin may have begun a new bootstrap since.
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

  /** The origin's former ids from which this store lacks writes, each with its last sequence. */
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
   * Requests a stalled stream again, in case its last batch was lost. A stream is stalled if this store is behind the
   * origin, and the stream has made no progress for `STREAM_STALL_MS`.
   * A slow batch must not count as lost, or it would be requested repeatedly, and dropped each time it arrives. So the
   * origin's report of batches in transit counts as progress (`links.isArriving`). And the silence is measured only up
   * to when this node sent the last ping that the origin has responded to (`ackedPingSentAtMs`).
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

  onChanges(node: NodeName, changes: Message<'replicationBatch'>): void {
    const { origin: originId, follower: followerId, stream } = changes;
    const origin = this.#origins.get(node);
    // The node has missed the `unfollow` message, so send it again.
    if (!origin) this.#context.links.send(node, { kind: 'unfollow', origin: originId, follower: followerId, stream });
    if (!origin || originId !== origin.storeId || followerId !== this.#context.store.id || stream !== origin.stream)
      return;
    // An origin never exceeds its flow-control window, so an inbox this large holds duplicates. Dropping a batch is
    // safe, because the stream can be requested again.
    if (origin.inboxBytes > 2 * this.#collaborators.limits.windowBytesMax) return;
    if (!origin.isMerging && this.#deferral.tryDefer(changes, origin.mergedTo)) {
      origin.mergedTo = changes.upTo;
      origin.lastProgressAtMs = this.#context.clock.monotonicMs();
      this.#collaborators.onProgress(origin.storeId);
      return;
    }
    origin.inbox.push(changes);
    origin.inboxBytes += bytesOfRows(changes.rows);
    if (!origin.isMerging) this.#startMerging(origin);
  }

  /**
   * Whether this `Origin` object is still current. It is replaced when the origin gets a new id, or is followed through
   * another of its nodes.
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
        // No retry is needed here, because `onTick` requests the stream again.
        const { log, status } = this.#context;
        // While the store rejects all writes, every batch fails, and the cause has been logged already.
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
      if (origin.inbox.some((batch, at) => at < count && batch.deltas)) {
        await this.#expandInbox(origin);
        continue;
      }
      // Read these fields before the first await, during which the stream may be requested again.
      const { stream, mergedTo, isBootstrap } = origin;
      const batches = origin.inbox.splice(0, count);
      for (const batch of batches) origin.inboxBytes -= bytesOfRows(batch.rows);
      const rows = batches.flatMap((batch) => batch.rows.map(([key, bytes]): RowToMerge => ({ key, bytes })));
      this.#context.localStore.recentValues.onReceivedRows(rows);
      await learnNamespaces(this.#context, origin.node, rows, () => this.#isFollowed(origin));
      const merged = await this.#context.localStore.update(
        rows.map((row) => row.key),
        (view) =>
          mergeChanges(view, batches, {
            decompress: this.#context.valueCompressor.synchronous.decompress,
            origin: origin.storeId,
            originClaims: origin.claims,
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
    // Once a full stream has been read to its end, it continues as an ordinary stream.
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
    origin.inboxBytes = origin.inbox.reduce((sum, batch) => sum + bytesOfRows(batch.rows), 0);
  }

  /**
   * Whether to skip a streamed record, because it could resurrect a deleted value. An origin that is still
   * bootstrapping may hold values that the other stores have deleted and garbage-collected. This store normally
   * recognizes such a value as old from its claims, but they do not cover a key that a layout change is still moving
   * here. The layout change copies that key later (`GainedKeys`).
   * Nothing is skipped while this store is bootstrapping too. Two such stores may each finish without reading the other
   * again, so a skipped record might never arrive.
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
      // A bootstrap merges no full stream during its last step. `onTick` requests it again.
      if (origin.isBootstrap && this.#context.bootstrap.isEnding) return;
      this.#gaps += 1;
      this.#requestStream(origin);
      return;
    }
    origin.lastProgressAtMs = this.#context.clock.monotonicMs();
    this.#rowsMerged += rows;
    // Acknowledge the batches: how far this stream has been merged, and this store's claim.
    this.#context.links.send(origin.node, {
      kind: 'applied',
      origin: origin.storeId,
      follower: this.#context.store.id,
      cursor: mergedTo,
      claim: position.applied,
    });
    this.#collaborators.onProgress(origin.storeId);
    if (missingOwnSequence !== undefined) this.#collaborators.onOwnWriteMissing(missingOwnSequence);
  }
}

/**
 * Where a bootstrapped store resumes the full stream that brings it the writes of the origin's former ids. The cursor
 * on disk is of no use, because it may come from an ordinary stream, which skipped those writes. So the progress is
 * kept in memory, and the stream starts over after a restart.
 */
function resumePointOfFullStream({ isBootstrap, mergedTo }: Origin): Sequence {
  return isBootstrap ? mergedTo : NO_SEQUENCE;
}

/** How many batches from the front of the inbox fit into one commit. It is at least one. */
function batchesInCommit(inbox: readonly Message<'replicationBatch'>[], rowsMax: number): number {
  let rows = 0;
  let count = 0;
  for (const batch of inbox) {
    rows += batch.rows.length;
    if (count > 0 && rows > rowsMax) break;
    count += 1;
  }
  return count;
}

import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/causality/version-vector';
import {
  NO_SEQUENCE,
  type NodeName,
  type RecordKey,
  type Sequence,
  type StoreId,
  storeNameOf,
} from '@meridian/core/ids';
import { placementsOf } from '@meridian/core/placement/namespace';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import { inheritedClaims } from '@meridian/core/replication/inherited-claims';
import { EXTRA, withExtras } from '@meridian/core/wire/extra-fields';
import { bytesOfRows } from '@meridian/core/wire/message-fields';
import { APPLIED, type Changes, FOLLOW, type Follow, rowsOf, UNFOLLOW } from '@meridian/core/wire/messages';
import type { Transport } from '../../ports/transport.ts';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';
import { STREAM_STALL_MS, type StreamLimits } from '../limits.ts';
import type { RowToMerge } from '../store/merge-rows.ts';
import { inBackground } from '../timing.ts';
import { noteSource, readAgain, wasReadUnfilled } from './filling.ts';
import { learnNamespaces } from './learn-namespaces.ts';
import type { LinkOwner } from './link-owner.ts';
import { type MergedChanges, mergeChanges } from './merge-changes.ts';

/** A store whose changes this node reads, through one of its nodes. */
interface Origin {
  readonly node: NodeName;
  readonly storeId: StoreId;
  inbox: Changes[];
  inboxBytes: number;
  isMerging: boolean;
  /** What the origin claimed before this node followed it. Once all its records are merged, this store can claim the same. */
  readonly claims: VersionVector;
  /** The number of the last request for a stream. Batches of earlier requests are dropped. */
  stream: number;
  /**
   * How far this node has merged that stream. In a shared store, another node may have moved the cursor further. But rows move
   * meanwhile, and a row between the two streams may be in neither.
   */
  mergedTo: Sequence;
  /** Whether that stream brings all records of the origin, not only the origin's own writes. */
  isFill: boolean;
  /** When a stream was last asked for, or last moved on. */
  movedAtMs: number;
}

interface ReceiverParts {
  readonly transport: Transport;
  readonly limits: StreamLimits;
  readonly linkOwner: LinkOwner;
  /** Asked before an origin is followed. If it says no, the next tick asks again. */
  mayFollow(): boolean;
  /** Changes of this origin were merged, and are durable. */
  onProgress(origin: StoreId): void;
  /** See `MergeResult.missingOwnSequence`. */
  onOwnWriteMissing(sequence: Sequence): void;
}

/** Receives the changes of the other stores: asks each for a stream, merges the batches in order, and asks again after a gap. */
export class StreamReceiver {
  readonly #context: NodeContext;
  readonly #parts: ReceiverParts;
  readonly #origins = new Map<NodeName, Origin>();
  /** Stores that are about to be read again from the start. */
  readonly #beingReset = new Set<StoreId>();
  #wasFilled = false;
  #lastStream: number;
  #isStopped = false;
  #rowsMerged = 0;
  #gaps = 0;

  /** `firstStream` is random, so that batches for a request from before a restart match none of the new ones. */
  constructor(context: NodeContext, firstStream: number, parts: ReceiverParts) {
    this.#context = context;
    this.#parts = parts;
    this.#lastStream = firstStream;
  }

  stop(): void {
    this.#isStopped = true;
    this.#origins.clear();
  }

  figures() {
    let inboxBytes = 0;
    for (const origin of this.#origins.values()) inboxBytes += origin.inboxBytes;
    return { rowsMerged: this.#rowsMerged, gaps: this.#gaps, inboxBytes };
  }

  /** Follows the store of a peer that has sent a greeting, if this node is the one to do so. */
  follow(peer: Peer): void {
    if (this.#context.peers.ofStore(peer.storeName) !== peer || !this.#parts.linkOwner.isFollowedHere(peer.storeName))
      return;
    this.#follow(peer);
  }

  #follow(peer: Peer): void {
    if (!peer.storeId || this.#isStopped || !this.#parts.mayFollow()) return;
    for (const other of this.#context.peers.nodesOf(peer.storeName)) if (other !== peer) this.#unfollow(other.node);
    const known = this.#origins.get(peer.node);
    if (!known || known.storeId !== peer.storeId) {
      this.#origins.set(peer.node, {
        node: peer.node,
        stream: 0,
        mergedTo: NO_SEQUENCE,
        isFill: false,
        storeId: peer.storeId,
        inbox: [],
        inboxBytes: 0,
        isMerging: false,
        // If the origin was read before this process started, its claims may have grown since, beyond what was read.
        claims:
          this.#context.store.positions.get(peer.storeId)?.isFilled && !this.#context.filling.isFilled()
            ? EMPTY_VECTOR
            : peer.applied,
        movedAtMs: this.#context.clock.monotonicMs(),
      });
    }
    this.#ask(this.#origins.get(peer.node) as Origin);
  }

  /** For an origin that another node follows from now on, or that is followed through another of its nodes. */
  #unfollow(node: NodeName): void {
    const origin = this.#origins.get(node);
    if (!origin) return;
    this.#origins.delete(node);
    this.#parts.transport.send(node, [UNFOLLOW, origin.storeId, this.#context.store.id, origin.stream]);
  }

  /** Follows the origins that this node should follow. That changes when nodes start or stop, and a greeting may have been lost. */
  #updateOrigins(): void {
    // Another node of a shared store has begun to fill it again.
    const isFilledAgain = this.#wasFilled && !this.#context.filling.isFilled();
    this.#wasFilled = this.#context.filling.isFilled();
    if (isFilledAgain) this.followAllAgain();
    for (const [store, nodes] of this.#context.peers.otherStores()) {
      if (this.#parts.linkOwner.isFollowedHere(store)) {
        const peer = this.#context.peers.ofStore(store);
        if (peer?.isUp && this.#origins.get(peer.node)?.storeId !== peer.storeId) this.#follow(peer);
      } else for (const { node } of nodes) this.#unfollow(node);
    }
  }

  /** Asks for all streams again, after the positions were forgotten or this store got a new id. */
  followAllAgain(): void {
    // Otherwise the next tick would notice the same fill, begin again, and count what was read by then as read earlier.
    this.#wasFilled = this.#context.filling.isFilled();
    this.#origins.clear();
    for (const peer of this.#context.peers.all()) if (peer.isUp) this.follow(peer);
  }

  /** What the origins that were read completely had claimed of other stores before. */
  inheritedClaims(): VersionVector {
    const read = [...this.#origins.values()]
      .filter(({ storeId }) => this.#context.store.positions.get(storeId)?.isFilled)
      .map(({ storeId, claims }) => ({ store: storeNameOf(storeId), claims }));
    const placements = placementsOf(this.#context.catalog.held());
    return inheritedClaims(storeNameOf(this.#context.store.id), read, placements, this.#context.placement);
  }

  #ask(origin: Origin): void {
    const { clock, store, filling, catalog, peers, log } = this.#context;
    // The number tells late batches of the last stream from those of this one.
    const stream = ++this.#lastStream;
    origin.stream = stream;
    origin.inbox = [];
    origin.inboxBytes = 0;
    origin.movedAtMs = clock.monotonicMs();
    const { node, storeId } = origin;
    const { cursor, applied, isFilled } = store.positions.get(storeId) ?? START_POSITION;
    const isFill = !isFilled && (!filling.isFilled() || this.#missingOfFormerIds(origin).length > 0);
    const from = isFill && filling.isFilled() ? allReadTo(origin) : cursor;
    origin.mergedTo = from;
    origin.isFill = isFill;
    const send = () => {
      const follow: Follow = [FOLLOW, storeId, store.id, from, applied, isFill, stream];
      const { epoch } = catalog.layout;
      this.#parts.transport.send(node, epoch === 0 ? follow : withExtras(follow, [[EXTRA.epoch, epoch]]));
    };
    const isSourceFilled = peers.get(node)?.isFilled ?? false;
    const noted = isFill && !filling.isFilled() ? noteSource(store, storeId, isSourceFilled) : undefined;
    if (!noted) {
      send();
      return;
    }
    // If the disk refuses the note, `onTick` asks again.
    const sent = noted.then(() => this.#isFollowed(origin) && origin.stream === stream && send());
    inBackground(log, 'noting which store is read', sent);
  }

  /** Reads an origin again that was being filled itself when this store read it: it may have more records now. */
  #readAgainOnceFilled(origin: Origin, peer: Peer): void {
    if (this.#context.filling.isFilled() || this.#beingReset.has(origin.storeId)) return;
    if (!peer.isFilled) {
      // It was filled when it was asked, but may have found later that it lacks something.
      const noted = noteSource(this.#context.store, origin.storeId, false);
      if (noted) inBackground(this.#context.log, 'filling', noted);
      return;
    }
    if (!wasReadUnfilled(this.#context.store, origin.storeId)) return;
    this.#beingReset.add(origin.storeId);
    const reset = readAgain(this.#context.store, origin.storeId)
      .then(() => {
        if (!this.#isFollowed(origin)) return;
        this.#origins.delete(origin.node);
        this.#follow(peer);
      })
      .finally(() => this.#beingReset.delete(origin.storeId));
    inBackground(this.#context.log, 'filling', reset);
  }

  /**
   * Writes of former ids of an origin that this store lacks: id -> last sequence. Normally an origin sends only the writes of its
   * present id, so these need a stream with all records.
   */
  #missingOfFormerIds(origin: Origin): [StoreId, Sequence][] {
    const name = storeNameOf(origin.storeId);
    return [...origin.claims].filter(
      ([id, sequence]) =>
        id !== origin.storeId &&
        storeNameOf(id) === name &&
        (this.#context.store.positions.get(id)?.applied ?? 0) < sequence,
    );
  }

  /**
   * Asks again if an origin is ahead and nothing has come for a while, because a lost batch leaves no other trace. A batch on a
   * slow link is not lost. The answer to a ping arrives after it, so only the time up to the last answered ping counts. Otherwise
   * the same batches would be asked for again and again, and dropped when they arrive.
   */
  onTick(): void {
    this.#updateOrigins();
    for (const origin of this.#origins.values()) {
      const peer = this.#context.peers.get(origin.node);
      if (!peer?.isUp || peer.storeId !== origin.storeId || origin.isMerging) continue;
      this.#readAgainOnceFilled(origin, peer);
      const position = this.#context.store.positions.get(origin.storeId) ?? START_POSITION;
      const isBehind = position.applied < peer.sequence || (!position.isFilled && !this.#context.filling.isFilled());
      if (isBehind && peer.answeredAtMs - origin.movedAtMs > STREAM_STALL_MS) this.#ask(origin);
    }
  }

  onChanges(node: NodeName, changes: Changes): void {
    const [, originId, followerId, , , , , stream] = changes;
    const origin = this.#origins.get(node);
    // The message that stopped this stream was lost.
    if (!origin) this.#parts.transport.send(node, [UNFOLLOW, originId, followerId, stream]);
    if (!origin || originId !== origin.storeId || followerId !== this.#context.store.id || stream !== origin.stream)
      return;
    // The origin keeps to its window, so these must be repeated batches. Dropping them is safe: they can be asked for again.
    if (origin.inboxBytes > 2 * this.#parts.limits.windowBytes) return;
    origin.inbox.push(changes);
    origin.inboxBytes += bytesOfRows(rowsOf(changes));
    if (!origin.isMerging) this.#startMerging(origin);
  }

  /** Whether this is still how the origin is followed. It may have got a new id, or be followed through another node. */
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
        // `onTick` asks again: the disk may have room by then, or the peer may answer.
        const { log, localStore } = this.#context;
        // While the store takes no writes, each batch fails. The log has that once.
        if (localStore.failure === undefined)
          log.warn({ peer: origin.node, reason: (error as Error).message }, 'merging changes of a peer failed');
      },
    );
  }

  async #mergeInbox(origin: Origin): Promise<void> {
    while (origin.inbox.length > 0 && this.#isFollowed(origin)) {
      // Copy these first. If the stream is asked for again during the merge, they will belong to the new one.
      const { stream, mergedTo, isFill } = origin;
      const batches = takeBatches(origin.inbox, this.#parts.limits.batchRowsMax);
      for (const batch of batches) origin.inboxBytes -= bytesOfRows(rowsOf(batch));
      const rows = batches.flatMap((batch) => rowsOf(batch).map(([key, bytes]): RowToMerge => ({ key, bytes })));
      await learnNamespaces(this.#context, origin.node, rows, () => this.#isFollowed(origin));
      const merged = await this.#context.localStore.update(
        rows.map((row) => row.key),
        (view) =>
          mergeChanges(view, batches, {
            origin: origin.storeId,
            stream: { mergedTo, isFill },
            isFilled: this.#context.filling.isFilled(),
            isFillEnding: this.#context.filling.isEnding,
            isHeldHere: (key) => this.#context.catalog.isHeldHere(key) && !this.#comesLater(origin, key),
            isArriving: (key) => this.#context.catalog.isArriving(key),
            missingOfFormerIds: () => this.#missingOfFormerIds(origin),
            wallMs: this.#context.clock.wallMs(),
            addChosen: this.#context.localStore.addChosen,
          }),
      );
      if (origin.stream === stream) origin.mergedTo = merged.mergedTo;
      this.#afterMerge(origin, stream, merged);
    }
  }

  /**
   * Whether this store copies the key from the origin later, once that is filled (`Arrivals`). Until then, the origin may have data that the
   * others have removed, and this store cannot tell by its claims. A store that is being filled itself takes everything: two that wait for
   * each other do not read each other again.
   */
  #comesLater({ node }: Origin, key: RecordKey): boolean {
    const { catalog, peers, filling } = this.#context;
    return filling.isFilled() && catalog.isArriving(key) && peers.get(node)?.isFilled === false;
  }

  #afterMerge(origin: Origin, stream: number, { position, mergedTo, rows, missingOwnSequence }: MergedChanges): void {
    if (this.#isStopped) return;
    if (!position) {
      // The stream was asked for again already.
      if (this.#origins.get(origin.node) !== origin || origin.stream !== stream) return;
      this.#gaps += 1;
      this.#ask(origin);
      return;
    }
    origin.movedAtMs = this.#context.clock.monotonicMs();
    this.#rowsMerged += rows;
    this.#parts.transport.send(origin.node, [
      APPLIED,
      origin.storeId,
      this.#context.store.id,
      mergedTo,
      position.applied,
    ]);
    this.#parts.onProgress(origin.storeId);
    if (missingOwnSequence !== undefined) this.#parts.onOwnWriteMissing(missingOwnSequence);
  }
}

/**
 * Where a stream with all records goes on for a store that is already filled. The cursor does not help: up to there only the
 * origin's own writes were read. After a restart the stream begins at the start again.
 */
function allReadTo({ isFill, mergedTo }: Origin): Sequence {
  return isFill ? mergedTo : NO_SEQUENCE;
}

/** Batches from the front that fit one commit; at least one. */
function takeBatches(inbox: Changes[], rowsMax: number): Changes[] {
  let rows = 0;
  let count = 0;
  while (count < inbox.length && (count === 0 || rows + rowsOf(inbox[count] as Changes).length <= rowsMax)) {
    rows += rowsOf(inbox[count] as Changes).length;
    count += 1;
  }
  return inbox.splice(0, count);
}

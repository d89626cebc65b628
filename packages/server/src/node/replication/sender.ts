import { proposerStoreOf } from '@meridian/core/coordination/paxos/ballot';
import {
  NO_SEQUENCE,
  type NodeName,
  type Sequence,
  type StoreId,
  type StoreName,
  storeNameOf,
} from '@meridian/core/ids';
import { isWanted, type StreamBatch } from '@meridian/core/replication/change-stream';
import { bytesOfRows, type RowEntries } from '@meridian/core/wire/message-fields';
import { APPLIED, type Applied, CHANGES, type Follow, type Unfollow } from '@meridian/core/wire/messages';
import { decodeVector } from '@meridian/core/wire/record-codec';
import { decodeBallots, isRegisterBytes, isSettledRegister } from '@meridian/core/wire/register-codec';
import type { Commit, StoredRow } from '../../ports/store.ts';
import type { Transport } from '../../ports/transport.ts';
import type { NodeContext } from '../context.ts';
import type { StreamLimits } from '../limits.ts';
import { heldAtStart } from '../store/disk-notes.ts';
import { CommitTimes } from './commit-times.ts';

/** A follower that gets nothing for this long gets a report of its progress. Well below `STREAM_STALL_MS`, when it would ask again. */
const SILENCE_MS_MAX = 500;

/** What this node knows of a follower: a node that reads this store's changes for its own store. */
interface Follower {
  readonly node: NodeName;
  readonly storeName: StoreName;
  readonly storeId: StoreId;
  /** The number that the follower gave to its request. Every batch has it. */
  readonly stream: number;
  /** How far the index was read for it. */
  readTo: Sequence;
  /** Whether what was read so far is a complete view of the index. */
  isWhole: boolean;
  /** Where its cursor will be when everything sent has arrived. The next batch begins there. */
  sentTo: Sequence;
  claim: Sequence;
  isFill: boolean;
  /** The end of the last complete view that was sent. Only a complete view moves the follower's claim. */
  wholeTo: Sequence;
  /** The last row that the follower needs. A claim below it lags. */
  wantedTo: Sequence;
  /** The follower needs nothing between its claim and this sequence, so the age of its lag counts from here. */
  wantedFrom: Sequence;
  /** Batches that were sent and not acknowledged, in order. */
  readonly inFlight: { readonly upTo: Sequence; readonly bytes: number }[];
  inFlightBytes: number;
  isReading: boolean;
  /** When something was last sent to it. */
  sentAtMs: number;
}

interface SenderParts {
  readonly transport: Transport;
  readonly limits: StreamLimits;
  /** Asked before each batch. If it says no, the next tick asks again. */
  readonly maySend: () => boolean;
  readonly onOwnWriteMissing: (seen: Sequence, isSurelyBehind: boolean) => void;
  /** Stores the id of a new store. */
  readonly learn: (id: StoreId) => Promise<void>;
}

/**
 * Sends this store's changes to its followers. One that keeps up gets each commit at once. One that is behind gets batches from
 * the index by sequence, and never more than a window of unacknowledged bytes. For a follower that is away, nothing is kept in
 * memory: the index has all that it will need.
 */
export class StreamSender {
  readonly #context: NodeContext;
  readonly #parts: SenderParts;
  readonly #followers = new Map<NodeName, Follower>();
  /** All stores that have followed this process. Another node of a store may go on where the first one stopped. */
  readonly #served = new Set<StoreName>();
  readonly #times: CommitTimes;
  readonly #startSequence: Sequence;
  #isStopped = false;
  #rowsSent = 0;
  #batchesSent = 0;

  constructor(context: NodeContext, parts: SenderParts) {
    const { store, clock } = context;
    this.#context = context;
    this.#parts = parts;
    this.#startSequence = store.shared ? store.sequence : heldAtStart(store);
    this.#times = new CommitTimes(store.sequence, clock.monotonicMs());
  }

  /**
   * These stores have joined while this process runs. What they have seen of this store, they have from others, so it proves nothing about
   * this disk.
   */
  onJoined(stores: Iterable<StoreName>): void {
    for (const store of stores) this.#served.add(store);
  }

  stop(): void {
    this.#isStopped = true;
    this.#followers.clear();
  }

  figures() {
    let inFlightBytes = 0;
    for (const follower of this.#followers.values()) inFlightBytes += follower.inFlightBytes;
    return { rowsSent: this.#rowsSent, batchesSent: this.#batchesSent, inFlightBytes };
  }

  /** The age of the oldest change that this follower needs and has not merged. `undefined` if the node has not followed yet. */
  lagMs(node: NodeName): number | undefined {
    const follower = this.#followers.get(node);
    if (!follower) return undefined;
    if (follower.claim >= follower.wantedTo) return 0;
    const before = Math.max(follower.claim, follower.wantedFrom) as Sequence;
    return Math.max(0, this.#context.clock.monotonicMs() - this.#times.after(before));
  }

  /** The age of the first change above the claim that a store reported. For stores that get their changes from another node. */
  lagOfClaimMs(claim: Sequence): number {
    if (claim >= this.#context.store.sequence) return 0;
    return Math.max(0, this.#context.clock.monotonicMs() - this.#times.after(claim));
  }

  /** A follower asks for the changes after its cursor. */
  onFollow(
    node: NodeName,
    storeName: StoreName,
    [, origin, followerId, cursor, applied, isFill, stream]: Follow,
  ): void {
    if (origin !== this.#context.store.id || this.#isStopped) return;
    // The cluster file of the follower names another store for it, so it is not known which keys it holds.
    if (storeNameOf(followerId) !== storeName) return;
    // It may lack deletions that were removed here since. At the end of the stream it would claim them.
    if (this.#context.catalog.layout.isRetired(followerId)) return;
    const former = this.#followers.get(node);
    // The request arrived twice. A second stream with the same number would be mixed up with the one that is running.
    if (former?.storeId === followerId && former.stream === stream) return;
    // This process has sent nothing to this follower, so whatever it has seen is from before the start. Another node of a shared
    // store may have sent it, so there the store's sequence is compared.
    const seen = Math.max(cursor, applied) as Sequence;
    if (!this.#served.has(storeName) && seen > this.#startSequence && !this.#context.store.shared)
      this.#parts.onOwnWriteMissing(seen, true);
    if (this.#context.store.shared && seen > this.#context.store.sequence) this.#parts.onOwnWriteMissing(seen, false);
    this.#served.add(storeName);
    const follower: Follower = {
      node,
      storeName,
      storeId: followerId,
      stream,
      readTo: cursor,
      isWhole: false,
      sentTo: cursor,
      claim: applied,
      isFill,
      wholeTo: isFill ? NO_SEQUENCE : applied,
      wantedTo: former?.storeId === followerId ? former.wantedTo : NO_SEQUENCE,
      wantedFrom: former?.storeId === followerId ? former.wantedFrom : NO_SEQUENCE,
      inFlight: [],
      inFlightBytes: 0,
      isReading: false,
      sentAtMs: this.#context.clock.monotonicMs(),
    };
    this.#followers.set(node, follower);
    if (cursor < this.#context.store.sequence) {
      this.#context.log.debug(
        { peer: node, cursor, sequence: this.#context.store.sequence, isFill },
        'catch-up starts',
      );
    }
    if (isFill) {
      this.#storeIdThenPump(follower);
      return;
    }
    this.#pump(follower);
    this.#finishView(follower);
  }

  onUnfollow(node: NodeName, [, origin, followerId, stream]: Unfollow): void {
    const follower = this.#followers.get(node);
    if (origin !== this.#context.store.id || follower?.storeId !== followerId || follower.stream !== stream) return;
    this.#followers.delete(node);
  }

  /**
   * Once a new store is filled from here, it may count in quorums. From then on this store must ignore what the lost store under
   * the same name had promised, also after a restart. So the new id is stored before anything is sent.
   */
  #storeIdThenPump(follower: Follower): void {
    follower.isReading = true;
    this.#parts.learn(follower.storeId).then(
      () => {
        follower.isReading = false;
        if (this.#isStopped || this.#followers.get(follower.node) !== follower) return;
        this.#pump(follower);
        this.#finishView(follower);
      },
      (error: unknown) => {
        // The follower asks again if nothing comes.
        if (this.#followers.get(follower.node) === follower) this.#followers.delete(follower.node);
        this.#context.log.warn(
          { peer: follower.node, reason: (error as Error).message },
          'the id of a new store could not be stored',
        );
      },
    );
  }

  onApplied(node: NodeName, [, origin, followerId, cursor, applied]: Applied): void {
    const follower = this.#followers.get(node);
    if (!follower || origin !== this.#context.store.id || followerId !== follower.storeId) return;
    follower.claim = Math.max(follower.claim, applied) as Sequence;
    while (follower.inFlight.length > 0 && (follower.inFlight[0]?.upTo ?? 0) <= cursor) {
      follower.inFlightBytes -= follower.inFlight.shift()?.bytes ?? 0;
    }
    this.#pump(follower);
  }

  /** Each ping of a follower has its claim, in case an acknowledgement was lost. */
  onClaim(node: NodeName, followerId: StoreId, applied: Sequence): void {
    // The peer's store was replaced. The new one may follow another node of this store.
    if (this.#followers.get(node)?.storeId !== followerId) this.#followers.delete(node);
    this.onApplied(node, [APPLIED, this.#context.store.id, followerId, applied, applied]);
  }

  /** Sends a commit at once to followers that have everything before it. */
  onCommit(commit: Commit): void {
    this.#times.add(commit.upTo, this.#context.clock.monotonicMs());
    for (const follower of this.#followers.values()) {
      if (follower.isReading) continue;
      if (follower.readTo === commit.from && this.#knowsEnd(follower) && this.#hasRoom(follower)) {
        this.#sendWanted(follower, commit.rows, commit.upTo, commit.isWhole);
      } else {
        if (commit.rows.some((row) => this.#isWantedBy(follower, row))) {
          this.#markWanted(follower, commit.from, commit.upTo);
        }
        this.#pump(follower);
      }
    }
  }

  /** Reports sequences without changes for a follower, so that its claim and its sessions move on. */
  onTick(): void {
    for (const follower of this.#followers.values()) {
      this.#pump(follower);
      this.#finishView(follower);
    }
  }

  #finishView(follower: Follower): void {
    const isAtEnd = follower.readTo === this.#context.store.sequence && this.#knowsEnd(follower);
    const owesClaim = isAtEnd && (follower.wholeTo < follower.readTo || follower.isFill);
    if (follower.isReading || !this.#hasRoom(follower) || !(owesClaim || follower.sentTo < follower.readTo)) return;
    this.#send(follower, [], follower.readTo, isAtEnd);
  }

  #hasRoom(follower: Follower): boolean {
    return (
      this.#parts.maySend() &&
      this.#parts.transport.isUp(follower.node) &&
      follower.inFlightBytes < this.#parts.limits.windowBytes
    );
  }

  /**
   * The index of a store with one node ends at its sequence. A shared store may be further than this node knows, and rows may have
   * moved there. So only a page that ended with the index, or a commit right after one, completes the view.
   */
  #knowsEnd(follower: Follower): boolean {
    return follower.isWhole || !this.#context.store.shared;
  }

  #markWanted(follower: Follower, from: Sequence, upTo: Sequence): void {
    if (upTo <= follower.wantedTo) return;
    if (follower.claim >= follower.wantedTo) follower.wantedFrom = from;
    follower.wantedTo = upTo;
  }

  #pump(follower: Follower): void {
    const isAtEnd = follower.readTo >= this.#context.store.sequence && this.#knowsEnd(follower);
    if (follower.isReading || isAtEnd || !this.#hasRoom(follower)) return;
    follower.isReading = true;
    // One batch per tick of the event loop, so that live requests run in between.
    this.#context.clock.soon(() => {
      this.#readOn(follower).catch((error: unknown) => {
        follower.isReading = false;
        this.#context.log.error(
          { peer: follower.node, reason: (error as Error).message },
          'reading changes for a peer failed',
        );
      });
    });
  }

  async #readOn(follower: Follower): Promise<void> {
    const page = await this.#context.store.changes(follower.readTo, {
      rowsMax: this.#parts.limits.batchRowsMax,
      bytesMax: this.#parts.limits.batchBytesMax,
    });
    follower.isReading = false;
    if (this.#isStopped || this.#followers.get(follower.node) !== follower) return;
    const before = follower.readTo;
    this.#sendWanted(follower, page.rows, page.upTo, page.isComplete);
    // The index may have no changes for this follower for a long time. Report the progress, or it would take the stream for lost.
    const isSilent = this.#context.clock.monotonicMs() - follower.sentAtMs >= SILENCE_MS_MAX;
    if (isSilent && follower.sentTo < follower.readTo && this.#hasRoom(follower))
      this.#send(follower, [], follower.readTo, follower.isWhole);
    // If the transport took nothing, wait for the next tick. Reading the same page again and again would block live requests.
    if (follower.readTo > before) this.#pump(follower);
  }

  #sendWanted(follower: Follower, rows: readonly StoredRow[], upTo: Sequence, isWhole: boolean): void {
    const wanted: RowEntries = rows
      .filter((row) => this.#isWantedBy(follower, row))
      .map((row) => [row.key, row.record] as const);
    if (wanted.length > 0) this.#markWanted(follower, follower.readTo, upTo);
    follower.readTo = upTo;
    follower.isWhole = isWhole;
    // Progress without changes is reported with the next batch or tick.
    if (wanted.length > 0) this.#send(follower, wanted, upTo, isWhole);
  }

  #isWantedBy(follower: Follower, row: StoredRow): boolean {
    const { claim } = follower;
    const isNew = isRegisterBytes(row.record)
      ? follower.isFill || (row.sequence > claim && this.#isOwnChoice(row.record))
      : isWanted(this.#context.store.id, decodeVector(row.record), claim, follower.isFill);
    return isNew && this.#context.catalog.isHeldBy(follower.storeName, row.key);
  }

  /**
   * A chosen value of a register is sent by the store that proposed it, once it knows that it was chosen. Each change moves the
   * row, so the follower has merged every row at or below its claim.
   */
  #isOwnChoice(record: Uint8Array): boolean {
    if (!isSettledRegister(record)) return false;
    const { committed } = decodeBallots(record);
    return committed !== undefined && proposerStoreOf(committed.proposer) === this.#context.store.id;
  }

  #send(follower: Follower, rows: RowEntries, upTo: Sequence, isWhole: boolean): void {
    const batch: StreamBatch = { from: follower.sentTo, upTo, isWhole };
    const isSent = this.#parts.transport.send(follower.node, [
      CHANGES,
      this.#context.store.id,
      follower.storeId,
      batch.from,
      upTo,
      isWhole,
      rows,
      follower.stream,
    ]);
    if (!isSent) {
      // Nothing is lost: a ping tells the follower this store's sequence, and it asks again from its cursor.
      follower.readTo = follower.sentTo;
      follower.isWhole = false;
      return;
    }
    const bytes = bytesOfRows(rows);
    follower.sentAtMs = this.#context.clock.monotonicMs();
    follower.sentTo = upTo;
    follower.inFlight.push({ upTo, bytes });
    follower.inFlightBytes += bytes;
    if (isWhole) {
      follower.isFill = false;
      follower.wholeTo = upTo;
    }
    this.#rowsSent += rows.length;
    this.#batchesSent += 1;
  }
}

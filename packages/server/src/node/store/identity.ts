import { EMPTY_VECTOR, sequenceIn } from '@meridian/core/causality/version-vector';
import { NO_SEQUENCE, type Sequence, type StoreId, storeNameOf } from '@meridian/core/ids';
import type { CancelTimer } from '../../ports/clock.ts';
import { claimsOf, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';
import { FIRST_GREETING_MS, GREETINGS_OF_COPY_MS } from '../limits.ts';
import { inBackground } from '../timing.ts';
import { forgetHeldAtStart, heldAtStart, mayBeCopy, noteFile, noteHeldAtStart } from './disk-notes.ts';
import { changePositions } from './positions.ts';
import type { WriteGate } from './write-gate.ts';

/** How long until a disk that refused a new id is asked again. */
const RENEW_AGAIN_MS = 500;
/** One minute. A disk that refused a note is left alone until then. */
const TICKS_PER_FILE_NOTE = 120;

export interface IdentityEvents {
  /** Tells a peer this store's id and how far it is. */
  greet(peer: Peer): void;
  /** Every stream has to be asked for again: the id is new, or the store is being filled. */
  followAllAgain(): void;
}

/**
 * Decides whether this store may keep its id. A store whose disk is older than what its peers have seen of it would give the
 * sequences of lost writes to new ones, and the peers would take the new writes for known ones. So it takes a new id before it
 * takes another write, and is filled again.
 */
export class StoreIdentity {
  readonly #context: NodeContext;
  readonly #gate: WriteGate;
  readonly #events: IdentityEvents;
  #tickCount = 0;
  #waitingSinceMs: number;
  /**
   * The sequence up to which this disk surely holds all writes of this id. Later ones may be records of others that took the
   * sequences of lost writes. `undefined` for a shared store.
   */
  #surelyHeldTo: Sequence | undefined;
  /** A store that may be a copy keeps its id only if all other stores have said how much they have seen of it. */
  #mayBeCopy: boolean;
  /** The store is known to be up to date, or has a new id. Others get nothing from it before. */
  #isVerified = false;
  #cancelTimer: CancelTimer = () => {};
  #isRenewing = false;
  /** Set until a new id was stored: sequences of the old one may have been given out already. */
  #mustRenew = false;
  #isStopped = false;

  constructor(context: NodeContext, gate: WriteGate, events: IdentityEvents) {
    this.#context = context;
    this.#gate = gate;
    this.#events = events;
    this.#waitingSinceMs = context.clock.monotonicMs();
    this.#mayBeCopy = mayBeCopy(context.store);
    this.#surelyHeldTo = context.store.shared ? undefined : heldAtStart(context.store);
  }

  /** A restarted store first asks the peers that it reaches. If it reaches none, it takes a new id with its first write. */
  start(): void {
    const { store, peers } = this.#context;
    this.#isVerified = store.isNew || peers.count === 0;
    if (this.#isVerified) return;
    this.#gate.hold();
    this.#noteHeld();
    this.#waitForPeers();
  }

  /** Refuses the writes that wait. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
    this.#gate.refuse();
  }

  onTick(): void {
    this.#tickCount += 1;
    this.#noteHeld();
    if (this.#tickCount % TICKS_PER_FILE_NOTE === 1) this.#noteFile();
  }

  /**
   * Whether this store may send its changes to others. Records of others take sequences too. If the store is behind, peers would
   * take these sequences for its lost writes, and claim writes that they never got.
   */
  readonly maySend = (): boolean => !this.#gate.isHeld;

  /** Whether this node has met all others, or has waited for them long enough. */
  get hasMetOthers(): boolean {
    const { peers, clock } = this.#context;
    const isOver = clock.monotonicMs() - this.#waitingSinceMs >= this.#patienceMs;
    return peers.count === 0 || peers.areAllMet || isOver;
  }

  get #patienceMs(): number {
    return this.#mayBeCopy ? GREETINGS_OF_COPY_MS : FIRST_GREETING_MS;
  }

  #waitForPeers(): void {
    const { peers, clock } = this.#context;
    if (this.#isStopped) return;
    this.#waitingSinceMs = clock.monotonicMs();
    // Peers that are back ask about registers at once. That must not cost this store its id while it still waits for the others.
    this.#gate.holdStill();
    this.#cancelTimer();
    this.#cancelTimer = clock.timer(this.#patienceMs, () => {
      if (peers.isAnyGreeted) this.#stopWaiting();
      else this.#gate.holdUntilWanted(() => (this.#mayBeCopy ? this.#renewCopy() : this.#renewUnasked()));
    });
  }

  /** A peer has said for the first time who it is. `isFirst`: no other had. */
  onMet(isFirst: boolean): void {
    // The link to all peers may have been cut until now, so the others get time to come too.
    if (isFirst && this.#mustAskAll && this.#gate.isHeld && !this.#mustRenew) this.#waitForPeers();
    if (this.hasMetOthers) this.#stopWaiting();
  }

  #stopWaiting(): void {
    const { peers, clock } = this.#context;
    // After a failed renewal, the next attempt has a timer already.
    if (!this.#gate.isHeld || this.#mustRenew) return;
    const leftMs = this.#waitingSinceMs + GREETINGS_OF_COPY_MS - clock.monotonicMs();
    if (!this.#mustAskAll || peers.areAllStoresGreeted) this.#openIfCurrent();
    else if (this.#mayBeCopy) this.#renewCopy();
    else if (leftMs > 0) this.#stopWaitingIn(leftMs);
    // It is not filled again yet: probably nothing is lost, and quorums may need this store while another one is away.
    else this.#renewUnasked();
  }

  #stopWaitingIn(delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancelTimer();
    this.#cancelTimer = this.#context.clock.timer(delayMs, () => this.#stopWaiting());
  }

  /**
   * Whether a missing store may be the only one that knows of lost writes. That holds for a copy, and where copies cannot be recognized:
   * in shared databases, and on file systems without creation times. There, another node that already uses the store is enough.
   */
  get #mustAskAll(): boolean {
    const { store, peers } = this.#context;
    const isInUse = peers.sharingStore().some(({ storeId }) => storeId !== undefined);
    return this.#mayBeCopy || (store.birth === undefined && !isInUse);
  }

  /**
   * What this node knows of a shared store may be out of date, so the database is asked before a peer's report is judged. The gate stays
   * shut until then. Otherwise waiting writes would get the sequences of lost ones.
   */
  #openIfCurrent(): void {
    const { store, peers } = this.#context;
    if (!store.shared) {
      this.#openGate();
      return;
    }
    // Only what was reported before the question must be in the answer: another node may write to the database meanwhile.
    const seen = Math.max(
      ...[...peers.all()].map((peer) => sequenceIn(claimsOf(peer)?.claims ?? EMPTY_VECTOR, store.id)),
    );
    store.shared.refresh().then(
      () => {
        if (!this.#gate.isHeld || this.#mustRenew) return;
        if (seen > store.sequence) this.#renewBehind(seen as Sequence);
        else this.#openGate();
      },
      () => {
        if (!this.#mustRenew) this.#stopWaitingIn(RENEW_AGAIN_MS);
      },
    );
  }

  #openGate(): void {
    if (this.#isRenewing || this.#mustRenew || !this.#gate.isHeld) return;
    this.#isVerified = true;
    this.#mayBeCopy = false;
    // The notes come before whatever waits for the gate.
    this.#noteHeld();
    this.#noteFile();
    this.#gate.open();
    for (const peer of this.#context.peers.sharingStore()) if (peer.isUp) this.#events.greet(peer);
  }

  /** Repeated with each tick, because the disk may refuse it. */
  #noteHeld(): void {
    const { store, log } = this.#context;
    if (this.#isVerified) inBackground(log, 'noting that the store is up to date', forgetHeldAtStart(store));
    else if (this.#surelyHeldTo !== undefined)
      inBackground(log, 'noting what the store held at its start', noteHeldAtStart(store, this.#surelyHeldTo));
  }

  /** Not for a node without peers: somebody may be trying out a copy, and nobody could tell that it is one. */
  #noteFile(): void {
    const { store, peers, log } = this.#context;
    if (this.#isVerified && peers.count > 0) inBackground(log, 'noting the file of the store', noteFile(store));
  }

  /** Compares what a peer has seen of this store with what the store holds. */
  compareWith(peer: Peer): void {
    const { store, peers } = this.#context;
    if (!peers.sharesStore(peer)) this.#compareClaims(peer);
    // Whatever another node has seen in the shared database must be there.
    else if (peer.storeId === store.id) this.takeNewIdIfBehind(peer.sequence);
    else this.#afterRefresh(() => undefined);
  }

  /** A peer may have seen writes of this store, under this id or an earlier one, that the store does not have. */
  #compareClaims(peer: Peer): void {
    const { store, filling } = this.#context;
    const seen = sequenceIn(peer.applied, store.id);
    // Comparing with the current sequence is not enough: records of others may have moved it past the lost writes.
    const isSurelyBehind = !this.#isVerified && this.#surelyHeldTo !== undefined && seen > this.#surelyHeldTo;
    this.takeNewIdIfBehind(seen, isSurelyBehind);
    if (!filling.isFilled() || this.#isRenewing) return;
    if (this.#lacksWritesSeenBy(peer)) this.#afterRefresh(() => this.#refillIfLacking(peer));
  }

  /** Another node of this store may have changed it meanwhile. */
  #afterRefresh(then: () => void): void {
    const { shared } = this.#context.store;
    // If the database does not answer, nothing is written either, and the next ping leads here again.
    if (shared) shared.refresh().then(then, () => undefined);
    else then();
  }

  /** Whether the peer has seen more writes of an earlier id of this store than the store holds. */
  #lacksWritesSeenBy(peer: Peer): boolean {
    const { self, store, coverage } = this.#context;
    return [...peer.applied].some(
      ([id, seen]) => id !== store.id && storeNameOf(id) === self.store && seen > coverage.appliedOf(id),
    );
  }

  #refillIfLacking(peer: Peer): void {
    const { filling, log } = this.#context;
    if (!filling.isFilled() || this.#isRenewing || !this.#lacksWritesSeenBy(peer)) return;
    const refilled = filling.begin('peers have seen more writes of an earlier id of this store than it holds');
    refilled
      .then(() => this.#events.followAllAgain())
      .catch((error: unknown) =>
        log.error({ reason: (error as Error).message }, 'the store could not begin to be filled'),
      );
  }

  /**
   * Takes a new id if somebody has seen the sequence `seen` of this store, and the store has not come that far.
   * `isSurelyBehind`: this is known already, although the store's sequence may be higher.
   */
  takeNewIdIfBehind(seen: Sequence, isSurelyBehind = false): void {
    const { store } = this.#context;
    if (this.#isRenewing || (seen <= store.sequence && !isSurelyBehind)) return;
    if (!store.shared || isSurelyBehind) this.#renewBehind(seen);
    else {
      const { id } = store;
      this.#afterRefresh(() => {
        if (!this.#isRenewing && store.id === id && seen > store.sequence) this.#renewBehind(seen);
      });
    }
  }

  #renewBehind(seen: Sequence): void {
    const warning = 'peers have seen more of this store than it holds itself';
    const reason = 'its disk is older than what its peers have seen of it';
    this.#renew(warning, reason, () => this.takeNewIdIfBehind(seen, true), { seen });
  }

  /**
   * The others have removed deletions that this store may lack, so its data must not count, nor its claims. `note` is called once it has
   * a new id.
   */
  renewRetired(note: () => Promise<void>): void {
    if (this.#isRenewing) return;
    // Its disk lost nothing, and nobody else may have all writes of the old id. So it must not claim less of them.
    if (this.#isVerified) this.#surelyHeldTo = undefined;
    const reason = 'it was retired while it was away';
    this.#renew('this store was retired while it was away', reason, () => this.renewRetired(note), { note });
  }

  /**
   * The store had left the layout and given its data to others, its own writes too. If it claimed them, it would drop them as superseded
   * when they are sent back. `note` is called once it has a new id.
   */
  renewRejoined(note: () => Promise<void>): void {
    if (this.#isRenewing) return;
    this.#surelyHeldTo = NO_SEQUENCE;
    const reason = 'it comes back after it had left the layout';
    this.#renew('this store comes back after it had left the layout', reason, () => this.renewRejoined(note), { note });
  }

  /**
   * A peer that knows whether the disk is older may be missing. A new id costs an entry in version vectors; a sequence given out twice
   * loses a write.
   */
  #renewUnasked(): void {
    if (this.#isRenewing) return;
    const warning = 'not all peers could be asked how much they have seen of this store';
    this.#renew(warning, undefined, () => this.#renewUnasked());
  }

  /** A store that did not answer may have seen more than those that did. */
  #renewCopy(): void {
    if (this.#isRenewing || !this.#gate.isHeld) return;
    const warning = 'the files of this store may be an older copy, and not all peers could be asked';
    this.#renew(warning, 'it may be an older copy', () => this.#renewCopy());
  }

  /** `refillReason`: why the store is filled again too. `again`: called later if the disk refuses the new id. */
  #renew(
    warning: string,
    refillReason: string | undefined,
    again: () => void,
    { seen, note }: { readonly seen?: Sequence; readonly note?: () => Promise<void> } = {},
  ): void {
    const { store, log } = this.#context;
    this.#isRenewing = true;
    this.#mustRenew = true;
    this.#gate.hold();
    log.warn({ store: store.id, sequence: store.sequence, seen }, `${warning}: it takes a new id`);
    const renewed = refillReason === undefined ? this.#takeNewId() : this.#refillUnderNewId(refillReason);
    // If the new id could not be stored, the gate stays shut, and this is tried again later: streams wait for the gate too.
    renewed.then(note).then(
      () => {
        this.#isRenewing = false;
        this.#mustRenew = false;
        this.#openGate();
      },
      (error: unknown) => {
        this.#isRenewing = false;
        this.#context.log.error({ reason: (error as Error).message }, 'the store could not take a new id');
        if (this.#isStopped) return;
        this.#cancelTimer();
        this.#cancelTimer = this.#context.clock.timer(RENEW_AGAIN_MS, again);
      },
    );
  }

  /** The fill begins first. If the store stopped between the two steps the other way round, it would take itself for filled. */
  async #refillUnderNewId(why: string): Promise<void> {
    const { peers, filling } = this.#context;
    // The database of a shared store may go back while this process runs: what it held before may be lost.
    for (const peer of peers.all()) peers.forgetFresh(peer);
    await filling.begin(why);
    await this.#takeNewId();
  }

  async #takeNewId(): Promise<void> {
    const { store, peers } = this.#context;
    const { id } = store;
    const heldTo = this.#surelyHeldTo;
    // Both calls are made at once, so that one commit has both.
    await Promise.all([store.renewId(), heldTo === undefined ? undefined : this.#lowerClaim(id, heldTo)]);
    this.#surelyHeldTo = undefined;
    for (const peer of peers.all()) if (peer.isUp) this.#events.greet(peer);
    this.#events.followAllAgain();
  }

  /** With a higher claim, the store would drop the lost writes as superseded when its peers send them. */
  async #lowerClaim(formerId: StoreId, heldTo: Sequence): Promise<void> {
    await changePositions(this.#context.store, (view) => {
      const position = view.position(formerId);
      if (position === undefined || position.applied <= heldTo) return [];
      return [[formerId, { ...position, cursor: heldTo, applied: heldTo }]];
    });
  }
}

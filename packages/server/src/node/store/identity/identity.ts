import { NO_SEQUENCE, type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, sequenceIn } from '@meridian/core/record/causality/version-vector';
import type { CancelTimer } from '../../../ports/clock.ts';
import { MISMATCH_METADATA, StoreFullError } from '../../../ports/store.ts';
import { lastClaimReport, type Peer } from '../../cluster/peer.ts';
import { ROLLBACK_HELLO_WAIT_MS, STARTUP_HELLO_WAIT_MS } from '../../runtime/limits.ts';
import { inBackground } from '../../runtime/timing.ts';
import type { RollbackCertainty } from '../bootstrap/own-writes.ts';
import type { NodeContext } from '../context.ts';
import {
  clearStartSequence,
  mayBeOlderDiskCopy,
  readStartSequence,
  recordFileIdentity,
  recordStartSequence,
} from '../metadata/disk-metadata.ts';
import { updateStreamPositions } from '../metadata/positions.ts';
import { storeFullError } from '../store-errors.ts';
import type { WriteGate } from './write-gate.ts';

type Dependencies = Pick<
  NodeContext,
  | 'appliedSequences'
  | 'bootstrap'
  | 'catalog'
  | 'clock'
  | 'incompleteStores'
  | 'localStore'
  | 'log'
  | 'losses'
  | 'peers'
  | 'self'
  | 'store'
>;

/** The delay before a retry, after the disk failed to store a new id or the database did not respond. */
const RETRY_DELAY_MS = 500;
/** How often `#recordFile` runs, whether or not its last attempt failed. 120 ticks are one minute. */
const TICKS_PER_FILE_RECORDING = 120;

/** The details of a renewal (a change of the store's id) that only some causes have. */
interface Renewal {
  /** The highest sequence of this store that a peer has seen, for the log. */
  readonly seenByPeer?: Sequence;
  readonly onRenewed?: () => Promise<void>;
  /** Whether a rollback of the disk is `proven` or only `suspected`. */
  readonly rollback?: RollbackCertainty;
  /** Set only for a refill. The bootstrap then keeps the store's rows up to this sequence, even if peers lack them. */
  readonly currentUpTo?: Sequence | undefined;
  /** Set if the old id was wrongly listed as incomplete, so that the new id must not be. */
  readonly isCleared?: boolean;
}

export interface IdentityEvents {
  /** Sends a peer a hello with this store's id and replication progress. */
  sendHello(peer: Peer): void;
  /** Subscribes to every peer's replication stream again, because this store has a new id or is being bootstrapped. */
  resubscribeToAllPeers(): void;
}

/**
 * Gives this store a new id whenever it is unsafe to keep the old one. That is called a *renewal*.
 *
 * A write is identified by (store id, sequence), and no such pair may be used twice. Suppose that a disk is rolled back
 * to sequence 70, after peers have seen its writes up to 90. The store would use 71 again, and the peers would drop the
 * new write as a duplicate.
 *
 * So a restarted store closes its `WriteGate`, which blocks writes, and waits for each peer's *hello*: the first
 * message on a connection, which says how many of this store's writes the peer has seen. The possible results are:
 * - The hellos show no lost writes. The store keeps its id.
 * - A hello shows lost writes. The store takes a new id, and is bootstrapped again to get them back.
 * - Too few hellos arrive (see `#needsAllStoresReports`). The store takes a new id as a precaution. It is bootstrapped
 *   again only if its files may be an older copy.
 * In each case the store is then *verified*, and the gate opens.
 *
 * Later pings are checked for lost writes too. Other subsystems request renewals with the `takeNewId...` methods. A
 * *shared* store is one database that several nodes use. See "A disk that is older than its peers remember" in
 * docs/internals/replication.md.
 */
export class StoreIdentity {
  readonly #context: Dependencies;
  readonly #gate: WriteGate;
  readonly #events: IdentityEvents;
  #tickCount = 0;
  #waitingSinceMs: number;
  /**
   * The sequence up to which this disk certainly holds the store's own writes: 70 in the example above.
   * `store.sequence` cannot serve for this, because records merged from peers raise it too, perhaps past 90. A renewal
   * lowers the store's claim for its old id to this value (`#lowerClaim`).
   * `undefined` for a shared store, and after a renewal.
   */
  #ownWritesIntactUpTo: Sequence | undefined;
  /** Whether the store's files are not the ones on which it last ran. They may then be an older copy. */
  #mayBeCopy: boolean;
  /** Whether the store has been allowed to keep its id, or has a new one. Until then it sends peers no changes. */
  #isVerified = false;
  #cancelTimer: CancelTimer = () => {};
  #isSavingNewId = false;
  /**
   * True from the decision to renew until the new id is on disk, and writes stay blocked for that long.
   * `#isSavingNewId` differs in that it is false while a failed attempt waits for its retry.
   */
  #isNewIdPending = false;
  #isStopped = false;

  constructor(context: Dependencies, gate: WriteGate, events: IdentityEvents) {
    this.#context = context;
    this.#gate = gate;
    this.#events = events;
    this.#waitingSinceMs = context.clock.monotonicMs();
    this.#mayBeCopy = mayBeOlderDiskCopy(context.store);
    this.#ownWritesIntactUpTo = context.store.shared ? undefined : readStartSequence(context.store);
  }

  /** Blocks writes and starts the wait for hellos, unless the store is new or has no peers. */
  start(): void {
    const { store, peers } = this.#context;
    this.#isVerified = store.isNew || peers.count === 0;
    if (this.#isVerified) return;
    this.#gate.close();
    this.#recordHeldAtStart();
    this.#waitForPeers();
  }

  /** Fails the writes that are still blocked, because the node is stopping. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
    this.#gate.rejectForShutdown();
  }

  onTick(): void {
    this.#tickCount += 1;
    this.#recordHeldAtStart();
    if (this.#tickCount % TICKS_PER_FILE_RECORDING === 1) this.#recordFile();
    // After a wait without any hello, the renewal is left to the first write. Renew now if no hello can come.
    if (this.#gate.isClosed && this.#gate.isOpenOrOpensOnWrite && this.#isWaitFutile) this.#renewAsPrecaution();
  }

  /**
   * Whether no hello can be expected. Nodes of a shared store send each other a hello only once they are verified. So
   * if they start together, and every other store is retired, they all wait for each other.
   */
  get #isWaitFutile(): boolean {
    const { peers, catalog, clock } = this.#context;
    const isSilent = ({ isUp, connectedAtMs }: Peer): boolean =>
      isUp && clock.monotonicMs() - connectedAtMs >= STARTUP_HELLO_WAIT_MS;
    if (this.#isNewIdPending || this.#isStopped || peers.hasAnyHello || !peers.nodesSharingOwnStore().some(isSilent))
      return false;
    return peers.otherStores().every(([name]) => catalog.layout.isRetiredAndAway(name));
  }

  /** Whether this node has exchanged hellos with all peers, or has waited for them long enough. */
  get hasMetOthers(): boolean {
    const { peers, clock } = this.#context;
    const hasTimedOut = clock.monotonicMs() - this.#waitingSinceMs >= this.#helloTimeoutMs;
    return peers.count === 0 || peers.hasHelloAndPingFromAll || hasTimedOut;
  }

  get #helloTimeoutMs(): number {
    return this.#mayBeCopy ? ROLLBACK_HELLO_WAIT_MS : STARTUP_HELLO_WAIT_MS;
  }

  #waitForPeers(): void {
    const { peers, clock } = this.#context;
    if (this.#isStopped) return;
    this.#waitingSinceMs = clock.monotonicMs();
    // An earlier wait may have left the renewal to the first write. Undo that: a reconnecting peer sends Paxos messages
    // at once, and the gate counts them as writes, so they would cause a needless renewal.
    this.#gate.cancelOpenOnFirstWrite();
    this.#cancelTimer();
    this.#cancelTimer = clock.timer(this.#helloTimeoutMs, () => {
      // Without any hello, put off the renewal until a write needs it. A peer may still connect before then.
      if (peers.hasAnyHello) this.#stopWaiting();
      else this.#gate.openOnFirstWrite(() => (this.#mayBeCopy ? this.#renewPossibleCopy() : this.#renewAsPrecaution()));
    });
  }

  /**
   * Ends the wait if all peers have been heard. Called on every hello, and on each peer's first ping. `isFirst` is true
   * only for the first hello that this node receives.
   */
  onFirstHello(isFirst: boolean): void {
    // The network may have been down until now, so restart the wait to give the other peers time to connect.
    if (isFirst && this.#needsAllStoresReports && this.#gate.isClosed && !this.#isNewIdPending) this.#waitForPeers();
    if (this.hasMetOthers) this.#stopWaiting();
  }

  /**
   * Decides whether the store keeps its id. If a required hello is missing, a possible copy is renewed at once. Any
   * other store first extends its wait to `ROLLBACK_HELLO_WAIT_MS` in total.
   */
  #stopWaiting(): void {
    const { peers, clock } = this.#context;
    // If a new id is pending, there is nothing to decide: a failed attempt to store it has already scheduled its retry.
    if (!this.#gate.isClosed || this.#isNewIdPending) return;
    const leftMs = this.#waitingSinceMs + ROLLBACK_HELLO_WAIT_MS - clock.monotonicMs();
    if (!this.#needsAllStoresReports || peers.hasHelloFromAllStores) this.#openGateUnlessWritesLost();
    else if (this.#mayBeCopy) this.#renewPossibleCopy();
    else if (leftMs > 0) this.#stopWaitingIn(leftMs);
    // A store has not responded, so take a new id as a precaution. Skip the bootstrap, because probably
    // nothing was lost, and quorums may need this store while the other is down.
    else this.#renewAsPrecaution();
  }

  #stopWaitingIn(delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancelTimer();
    this.#cancelTimer = this.#context.clock.timer(delayMs, () => this.#stopWaiting());
  }

  /**
   * Whether this store may keep its id only after a hello from every other store. That is so if it may be an older
   * copy, because the one store that is absent may be the only one that saw the lost writes. There are two cases:
   * - The store's files are not the ones on which it last ran.
   * - A copy would go unnoticed, because the store has no `fileCreationTime`, as with a shared store. This case does
   *   not apply if another node is already using the store (`isInUse`), because that node has verified it.
   */
  get #needsAllStoresReports(): boolean {
    const { store, peers } = this.#context;
    const isInUse = peers.nodesSharingOwnStore().some(({ storeId }) => storeId !== undefined);
    return this.#mayBeCopy || (store.fileCreationTime === undefined && !isInUse);
  }

  /**
   * Opens the gate, unless the store has lost writes. An unshared store was already checked at each hello. A shared
   * store is checked here against the sequence in its database, because this node's cached sequence may be stale.
   */
  #openGateUnlessWritesLost(): void {
    const { store, peers } = this.#context;
    if (!store.shared) {
      this.#openGate();
      return;
    }
    // `seen` is the highest sequence of this store that any peer has reported. Compute it before querying the database.
    // Another node may write after the query, and a report of that write would make the write look lost.
    const seen = Math.max(
      ...[...peers.all()].map((peer) => sequenceIn(lastClaimReport(peer)?.claims ?? EMPTY_VECTOR, store.id)),
    );
    store.shared.refresh().then(
      () => {
        if (!this.#gate.isClosed || this.#isNewIdPending) return;
        if (seen > store.sequence) this.#renewAfterLostWrites(seen as Sequence);
        else this.#openGate();
      },
      () => {
        if (!this.#isNewIdPending) this.#stopWaitingIn(RETRY_DELAY_MS);
      },
    );
  }

  #openGate(): void {
    if (this.#isSavingNewId || this.#isNewIdPending || !this.#gate.isClosed) return;
    this.#isVerified = true;
    this.#mayBeCopy = false;
    // Start these metadata writes before opening the gate, so that they reach the disk ahead of the blocked writes.
    this.#recordHeldAtStart();
    this.#recordFile();
    this.#gate.open();
    for (const peer of this.#context.peers.nodesSharingOwnStore()) if (peer.isUp) this.#events.sendHello(peer);
  }

  /**
   * Saves how many of its own writes the store held at its start (`#ownWritesIntactUpTo`), in case the node restarts
   * again before the store is verified. Deletes the saved value once the store is verified. Every tick calls this,
   * which retries a failed write.
   */
  #recordHeldAtStart(): void {
    const { store, log } = this.#context;
    if (this.#isVerified) inBackground(log, 'recording that the store is up to date', clearStartSequence(store));
    else if (this.#ownWritesIntactUpTo !== undefined)
      inBackground(
        log,
        "recording the store's sequence number at startup",
        recordStartSequence(store, this.#ownWritesIntactUpTo),
      );
  }

  /**
   * Records which files a verified store runs on, so that a later start can recognize a copy of them. A node without
   * peers records nothing: it may be a trial run on a copy, which would afterwards pass for the original.
   */
  #recordFile(): void {
    const { store, peers, log } = this.#context;
    if (this.#isVerified && peers.count > 0)
      inBackground(log, "recording the identity of the store's file", recordFileIdentity(store));
  }

  /** Detects lost writes, by comparing what a peer has seen of this store's writes with what the store holds. */
  checkForLostWrites(peer: Peer): void {
    const { store, peers } = this.#context;
    if (!peers.sharesStore(peer)) this.#compareClaims(peer);
    // The peer uses the same database, so every sequence that it has seen must be there. If it reports another id, one
    // of the two nodes has missed a renewal, so this node only rereads the database.
    else if (peer.storeId === store.id) this.takeNewIdIfBehind(peer.sequence);
    else this.#afterRefresh(() => undefined);
  }

  /** Checks whether the peer has seen writes that this store has lost, under its current id or an earlier one. */
  #compareClaims(peer: Peer): void {
    const { store, bootstrap, log } = this.#context;
    const seen = sequenceIn(peer.claims, store.id);
    const isSurelyBehind =
      !this.#isVerified && this.#ownWritesIntactUpTo !== undefined && seen > this.#ownWritesIntactUpTo;
    this.takeNewIdIfBehind(seen, isSurelyBehind);
    if (!bootstrap.isBootstrapped() || this.#isSavingNewId) return;
    // If the store lacks writes of an earlier id, it is normally bootstrapped again. The exception is that its last
    // bootstrap missed only stores (`skippedStores`) that share no key with it. They have nothing for it to copy, so it
    // just raises its claims for its earlier ids to the peer's.
    const { skippedStores } = bootstrap;
    if (!this.#lacksWritesSeenBy(peer)) skippedStores.forget(peer.storeName);
    else if (skippedStores.shareNoKeysWithThisStore)
      inBackground(log, "adopting a peer's replication progress", skippedStores.inheritClaims(peer.claims));
    else this.#afterRefresh(() => this.#bootstrapAgainIfLacking(peer));
  }

  /**
   * Calls `action` once the store's state is current. A shared store is first reread from its database,
   * which another node may have changed.
   */
  #afterRefresh(action: () => void): void {
    const { shared } = this.#context.store;
    // A failure can be ignored: nothing is written while the database is down, and the next ping repeats the check.
    if (shared) shared.refresh().then(action, () => undefined);
    else action();
  }

  /**
   * Whether the peer has seen more writes of an earlier id of this store than the store holds. A retired peer is
   * ignored until it is readmitted. A bootstrap could not read from it yet, and would stop this store from voting,
   * although readmitting the peer may need that vote.
   */
  #lacksWritesSeenBy(peer: Peer): boolean {
    const { self, store, appliedSequences, peers } = this.#context;
    if (peers.isRetired(peer)) return false;
    return [...peer.claims].some(
      ([id, seen]) =>
        id !== store.id && storeNameOf(id) === self.store && seen > appliedSequences.appliedSequenceOf(id),
    );
  }

  #bootstrapAgainIfLacking(peer: Peer): void {
    const { bootstrap, log } = this.#context;
    if (!bootstrap.isBootstrapped() || this.#isSavingNewId || !this.#lacksWritesSeenBy(peer)) return;
    const bootstrapStarted = bootstrap.restart(
      'this store is missing writes that it made under an earlier id and that its peers have seen',
      'suspected',
    );
    bootstrapStarted
      .then(() => this.#events.resubscribeToAllPeers())
      .catch((error: unknown) =>
        log.error(
          { event: 'bootstrap.start_failed', reason: (error as Error).message },
          "failed to start copying data from peers; check this store's disk or database",
        ),
      );
  }

  /**
   * Renews if `seen`, the highest sequence of this store that a peer has seen, is above the store's own sequence.
   * `isSurelyBehind` skips that comparison, for a loss that is already proven.
   */
  takeNewIdIfBehind(seen: Sequence, isSurelyBehind = false): void {
    const { store } = this.#context;
    if (this.#isSavingNewId || (seen <= store.sequence && !isSurelyBehind)) return;
    if (!store.shared || isSurelyBehind) this.#renewAfterLostWrites(seen);
    else {
      const { id } = store;
      this.#afterRefresh(() => {
        if (!this.#isSavingNewId && store.id === id && seen > store.sequence) this.#renewAfterLostWrites(seen);
      });
    }
  }

  /** Renews and bootstraps again, because a peer has seen writes up to `seenByPeer`, and the store has lost some. */
  #renewAfterLostWrites(seenByPeer: Sequence): void {
    const warning = 'peers have seen writes from it that it no longer has';
    const reason = 'its disk lacks writes that its peers have already received from it';
    this.#renew(warning, reason, () => this.takeNewIdIfBehind(seenByPeer, true), { seenByPeer, rollback: 'proven' });
  }

  /**
   * Renews and bootstraps again, because the store was retired while offline. The other stores may have removed
   * tombstones that it never saw, so neither its data nor its replication positions can be trusted.
   */
  takeNewIdAfterRetirement(onRenewed: () => Promise<void>): void {
    if (this.#isSavingNewId) return;
    // A verified store has lost no writes, and may be the only one that has them all. So it keeps its full claim for
    // its old id.
    if (this.#isVerified) this.#ownWritesIntactUpTo = undefined;
    const reason = 'it was retired while it was away';
    this.#renew('it was retired while it was offline', reason, () => this.takeNewIdAfterRetirement(onRenewed), {
      onRenewed,
    });
  }

  /**
   * Renews and bootstraps again, because the store rejoins the layout. When it left, it handed all its data to other
   * stores, even its own writes. So its claim for its old id is lowered to 0.
   */
  takeNewIdAfterRejoin(onRenewed: () => Promise<void>): void {
    if (this.#isSavingNewId) return;
    this.#ownWritesIntactUpTo = NO_SEQUENCE;
    const reason = 'it is rejoining the cluster after it was removed from the layout';
    this.#renew('it is rejoining the layout', reason, () => this.takeNewIdAfterRejoin(onRenewed), { onRenewed });
  }

  /**
   * Renews and bootstraps again, at an operator's request (a *refill*), because the store has lost rows, and with them
   * perhaps Paxos promises.
   */
  takeNewIdForRefill(): void {
    if (this.#isSavingNewId) return;
    if (this.#isVerified) this.#ownWritesIntactUpTo = undefined;
    const { bootstrap, store } = this.#context;
    const currentUpTo = bootstrap.isBootstrapped() ? store.sequence : bootstrap.refillStartSequence;
    const warning = 'an operator requested a refill, which copies its data from its peers again';
    this.#renew(warning, 'it has lost rows', () => this.takeNewIdForRefill(), { currentUpTo });
  }

  /**
   * Starts a refill of a store whose rows may be older than its claims, and ends a mismatch. Such a store was rolled
   * back, and may lack any of its own writes, so its claim for its old id is lowered to 0. Unless `keepsRows`, the
   * refill removes the rows that all other replicas have deleted.
   */
  takeNewIdForOldRows(keepsRows: boolean): void {
    if (this.#isSavingNewId) return;
    const { store } = this.#context;
    this.#ownWritesIntactUpTo = NO_SEQUENCE;
    const warning = 'an operator requested a refill, and its rows may be outdated';
    this.#renew(warning, 'its rows may be outdated', () => this.takeNewIdForOldRows(keepsRows), {
      currentUpTo: keepsRows ? store.sequence : NO_SEQUENCE,
      rollback: 'proven',
      // This comes last, so that after a crash no record is merged under the old claims.
      onRenewed: () => store.setMetadataEntry(MISMATCH_METADATA, ''),
    });
  }

  /**
   * Renews without a bootstrap, because the store was wrongly listed as incomplete. An id cannot be taken off that list:
   * every store keeps the list, and pings would spread the id again.
   */
  takeNewIdToClearAccusation(): void {
    if (this.#isSavingNewId) return;
    if (this.#isVerified) this.#ownWritesIntactUpTo = undefined;
    const warning = 'an operator has found that it has lost no rows';
    this.#renew(warning, undefined, () => this.takeNewIdToClearAccusation(), { isCleared: true });
  }

  /**
   * Renews without a bootstrap, because a peer that could prove lost writes has not responded. A new id only costs an
   * entry in version vectors, while a reused sequence loses a write.
   */
  #renewAsPrecaution(): void {
    if (this.#isSavingNewId) return;
    const warning = 'not all peers could confirm that it is up to date';
    this.#renew(warning, undefined, (wasFull) => {
      const { bootstrap, peers } = this.#context;
      // Every other cause of a renewal starts a bootstrap. So if none is running, no such cause has come up since.
      const isOnlyPrecaution = bootstrap.isBootstrapped();
      if (wasFull && isOnlyPrecaution && peers.hasAnyHello && peers.hasHelloFromAllStores)
        this.#cancelPrecautionaryRenewal();
      else this.#renewAsPrecaution();
    });
  }

  /**
   * Abandons a precautionary renewal that failed on a full disk, once the missing hellos have arrived. Otherwise the
   * gate would stay closed, and block even the garbage collection that could free space.
   */
  #cancelPrecautionaryRenewal(): void {
    if (this.#isSavingNewId) return;
    this.#isNewIdPending = false;
    // Reports that arrived during an attempt to store the new id were ignored, so check them now.
    for (const peer of this.#context.peers.all()) if (peer.storeId && !peer.isFenced) this.checkForLostWrites(peer);
    this.#stopWaiting();
  }

  /**
   * Renews and bootstraps again, because the store's files may be an older copy, and a store that did not respond may
   * have seen writes that the copy lacks.
   */
  #renewPossibleCopy(): void {
    if (this.#isSavingNewId || !this.#gate.isClosed) return;
    const warning = 'its files may be an older copy, and not all peers were reachable';
    this.#renew(warning, 'its files may have been restored from an older snapshot', () => this.#renewPossibleCopy(), {
      rollback: 'suspected',
    });
  }

  /**
   * Closes the gate, saves a new id, calls `onRenewed`, and opens the gate. With a `bootstrapReason`, the store is also
   * bootstrapped again. `warning` is the cause to log. After a failure, `retry` is called later, with `wasFull` set if
   * the disk was full.
   */
  #renew(
    warning: string,
    bootstrapReason: string | undefined,
    retry: (wasFull: boolean) => void,
    { seenByPeer, onRenewed, ...cause }: Renewal = {},
  ): void {
    const { store, log, losses } = this.#context;
    // Under a new id, the peers would readmit a disk that was fenced as lost.
    if (losses.isOwnDiskFenced) return;
    this.#isSavingNewId = true;
    this.#isNewIdPending = true;
    // The argument is true for an operator's request, during whose renewal the node still reports itself as ready.
    this.#gate.close(cause.currentUpTo !== undefined || cause.isCleared);
    log.warn(
      { event: 'store.new_id', store: store.id, sequence: store.sequence, seen: seenByPeer },
      `this store takes a new id, because ${warning}`,
    );
    const newIdStored =
      bootstrapReason === undefined
        ? this.#takeNewId(cause.isCleared)
        : this.#bootstrapUnderNewId(bootstrapReason, cause);
    // After a failure the gate stays closed. That blocks replication too, so a timer retries, rather than the next
    // write.
    newIdStored.then(onRenewed).then(
      () => {
        this.#isSavingNewId = false;
        this.#isNewIdPending = false;
        this.#openGate();
      },
      (error: unknown) => {
        this.#isSavingNewId = false;
        this.#context.log.error(
          { event: 'store.new_id_failed', reason: (error as Error).message },
          'failed to save a new id for this store; check its disk or database',
        );
        if (this.#isStopped) return;
        // Other failures may clear within a write's timeout, but a full disk needs an operator.
        const isFull = error instanceof StoreFullError;
        if (isFull) {
          this.#context.localStore.recordFailure(error);
          this.#gate.failWaiting(storeFullError());
        }
        this.#cancelTimer();
        this.#cancelTimer = this.#context.clock.timer(RETRY_DELAY_MS, () => retry(isFull));
      },
    );
  }

  /**
   * Records that a bootstrap has started, and only then takes the new id. In the other order, a crash
   * between the two steps would leave a store that appears to have all its data.
   */
  async #bootstrapUnderNewId(why: string, { rollback, currentUpTo }: Renewal): Promise<void> {
    const { peers, bootstrap } = this.#context;
    // A shared database can be rolled back while this node runs, so forget when it was last caught up with each peer.
    for (const peer of peers.all()) peers.clearCaughtUpTimes(peer);
    await bootstrap.restart(why, rollback, currentUpTo);
    await this.#takeNewId();
  }

  async #takeNewId(isCleared = false): Promise<void> {
    const { store, peers } = this.#context;
    const { id } = store;
    const lastOwnSequence = this.#ownWritesIntactUpTo;
    // `renewId` gives the store a claim to all sequences of its old id. Start both calls together, so that the same
    // commit lowers that claim.
    await Promise.all([
      store.renewId(),
      lastOwnSequence === undefined ? undefined : this.#lowerClaim(id, lastOwnSequence),
    ]);
    this.#ownWritesIntactUpTo = undefined;
    // If the old id was listed as having lost rows, list the new id too, unless a bootstrap is restoring those rows.
    const { bootstrap, incompleteStores } = this.#context;
    if (!isCleared && incompleteStores.has(id) && bootstrap.isBootstrapped()) await incompleteStores.add([store.id]);
    for (const peer of peers.all()) if (peer.isUp) this.#events.sendHello(peer);
    this.#events.resubscribeToAllPeers();
  }

  /**
   * Records that this store has the writes of its former id only up to `lastOwnSequence`. If it claimed more, it would
   * drop the lost writes as superseded when its peers send them back.
   */
  async #lowerClaim(formerId: StoreId, lastOwnSequence: Sequence): Promise<void> {
    await updateStreamPositions(this.#context.store, (view) => {
      const position = view.position(formerId);
      if (position === undefined || position.applied <= lastOwnSequence) return [];
      return [[formerId, { ...position, cursor: lastOwnSequence, applied: lastOwnSequence }]];
    });
  }
}

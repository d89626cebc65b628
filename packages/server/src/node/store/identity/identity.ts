import { NO_SEQUENCE, type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, sequenceIn } from '@meridian/core/record/causality/version-vector';
import type { CancelTimer } from '../../../ports/clock.ts';
import { StoreFullError } from '../../../ports/store.ts';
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
/**
 * How often the store records which file it runs on, so that it can later recognize a copy of that file. 120 ticks are
 * one minute. A failed attempt is not retried sooner.
 */
const TICKS_PER_FILE_RECORDING = 120;

/** The details of a *renewal*, in which the store takes a new id. */
interface Renewal {
  /** The highest sequence of this store that a peer has seen, for the log. */
  readonly seenByPeer?: Sequence;
  readonly onRenewed?: () => Promise<void>;
  /** Whether a rollback of the disk is `proven` or only `suspected`. */
  readonly rollback?: RollbackCertainty;
  /** Set for a refill (a bootstrap that restores lost rows): the store keeps its own rows up to this sequence. */
  readonly currentUpTo?: Sequence | undefined;
}

export interface IdentityEvents {
  /** Sends a peer a hello with this store's id and replication progress. */
  sendHello(peer: Peer): void;
  /** Subscribes to every peer's replication stream again, because this store has a new id or is being bootstrapped. */
  resubscribeToAllPeers(): void;
}

/**
 * Decides whether this store may keep its id after a start.
 * A write is identified by (store id, sequence), and no such pair may be used twice. Suppose that a disk is rolled back
 * to sequence 70, and peers have seen its writes up to 90. The store would use 71 again, and the peers would drop that
 * write as a duplicate. So the store takes a new id before its next write, and is bootstrapped from its peers again.
 * Taking a new id is called a *renewal*. `WriteGate` blocks all writes until this class has decided whether to renew.
 * Peers report what they have seen in their *hello*, the first message on a connection. The store is *verified* once
 * those reports show no loss, or it has a new id.
 */
export class StoreIdentity {
  readonly #context: Dependencies;
  readonly #gate: WriteGate;
  readonly #events: IdentityEvents;
  #tickCount = 0;
  #waitingSinceMs: number;
  /**
   * The sequence up to which this disk certainly holds all of the store's own writes: 70 in the example above. The
   * current sequence can hide the loss, because records merged from peers get sequences too, and may raise it past 90.
   * `undefined` for a shared store (one database with several nodes), and after a renewal.
   */
  #ownWritesIntactUpTo: Sequence | undefined;
  /**
   * Whether the store's files may be an older copy of the originals, such as a restored snapshot. If so, the store
   * keeps its id only after every other store has reported how many of this store's writes it has seen.
   */
  #mayBeCopy: boolean;
  /** Whether the store is known to be up to date, or has a new id. Until then it sends no changes to its peers. */
  #isVerified = false;
  #cancelTimer: CancelTimer = () => {};
  #isSavingNewId = false;
  /**
   * True from the decision to take a new store id until that id is on disk. Writes stay blocked meanwhile, because the next sequences of
   * the old id may already belong to lost writes.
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

  /**
   * Blocks writes while a restarted store asks its peers how many of its writes they have seen. If the store reaches no peer, it takes a
   * new id when the first write arrives.
   */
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
    // The closed gate is waiting for a first write to trigger a renewal. Renew now if no peer can verify the store.
    if (this.#gate.isClosed && this.#gate.isOpenOrOpensOnWrite && this.#isWaitFutile) this.#renewAsPrecaution();
  }

  /**
   * Whether the wait for peers cannot succeed. Nodes that share a database send each other a hello only once they are
   * verified. If they start together, and every other store is retired, each node would wait for the other.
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

  /** How long to wait for hellos. The wait is longer if the store's files may be an older copy. */
  get #helloTimeoutMs(): number {
    return this.#mayBeCopy ? ROLLBACK_HELLO_WAIT_MS : STARTUP_HELLO_WAIT_MS;
  }

  #waitForPeers(): void {
    const { peers, clock } = this.#context;
    if (this.#isStopped) return;
    this.#waitingSinceMs = clock.monotonicMs();
    // Peers send Paxos messages as soon as they reconnect, and those wait at the gate like writes. So during this wait,
    // do not let a blocked write make the store take a new id.
    this.#gate.cancelOpenOnFirstWrite();
    this.#cancelTimer();
    this.#cancelTimer = clock.timer(this.#helloTimeoutMs, () => {
      if (peers.hasAnyHello) this.#stopWaiting();
      else this.#gate.openOnFirstWrite(() => (this.#mayBeCopy ? this.#renewPossibleCopy() : this.#renewAsPrecaution()));
    });
  }

  /** Called on a peer's hello, and on its first ping. `isFirst` is true only for the very first hello of any peer. */
  onFirstHello(isFirst: boolean): void {
    // Restart the wait at the first hello: the network may have been down until now, and the other peers need time to connect too.
    if (isFirst && this.#needsAllStoresReports && this.#gate.isClosed && !this.#isNewIdPending) this.#waitForPeers();
    if (this.hasMetOthers) this.#stopWaiting();
  }

  /**
   * Decides whether the store keeps its id. If it needs reports from all stores and some are missing, it waits up to
   * `ROLLBACK_HELLO_WAIT_MS` in total, the longer of the two hello timeouts, and then takes a new id.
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
   * Whether this store needs a report from every other store before it may keep its id. If its disk is an old copy, a single
   * absent store may be the only one that saw the lost writes. So all stores must be asked in two cases:
   * - The store's files are not those on which it last ran.
   * - Copies cannot be detected, as in a shared database or on a file system without creation times, and
   * no other node uses the store yet.
   */
  get #needsAllStoresReports(): boolean {
    const { store, peers } = this.#context;
    const isInUse = peers.nodesSharingOwnStore().some(({ storeId }) => storeId !== undefined);
    // `fileCreationTime` is a value that differs for each copy of the store's files. It is `undefined` if there is no
    // such value.
    return this.#mayBeCopy || (store.fileCreationTime === undefined && !isInUse);
  }

  /**
   * Unblocks writes, unless peers have seen writes that this store has lost. A shared store first rereads
   * its sequence from the database, because this node's cached sequence may be stale. Writes stay blocked
   * meanwhile, because they could reuse the sequences of lost writes.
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
    // Start writing the metadata that marks the store as up to date before unblocking writes, so that it reaches the disk ahead of them.
    this.#recordHeldAtStart();
    this.#recordFile();
    this.#gate.open();
    for (const peer of this.#context.peers.nodesSharingOwnStore()) if (peer.isUp) this.#events.sendHello(peer);
  }

  /**
   * Keeps `#ownWritesIntactUpTo` on disk, as the *start sequence*, until the store is verified, and then deletes it.
   * The next start needs it if this run ends unverified. Every tick calls this again, in case the write failed.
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
   * Records which file the store runs on, so that a copy of it can be recognized later. Does nothing
   * until the store is known to be up to date. A node without peers records nothing, because it may be a
   * trial run on a copy, which would then be mistaken for the original.
   */
  #recordFile(): void {
    const { store, peers, log } = this.#context;
    if (this.#isVerified && peers.count > 0)
      inBackground(log, "recording the identity of the store's file", recordFileIdentity(store));
  }

  /** Detects lost writes, by comparing how many of this store's writes a peer has seen with how many the store holds. */
  checkForLostWrites(peer: Peer): void {
    const { store, peers } = this.#context;
    if (!peers.sharesStore(peer)) this.#compareClaims(peer);
    // The peer uses the same database, so every sequence that it has seen must be there.
    else if (peer.storeId === store.id) this.takeNewIdIfBehind(peer.sequence);
    else this.#afterRefresh(() => undefined);
  }

  /** Checks whether the peer has seen writes that this store has lost, under its current id or an earlier one. */
  #compareClaims(peer: Peer): void {
    const { store, bootstrap, log } = this.#context;
    const seen = sequenceIn(peer.claims, store.id);
    // Compare with the store's sequence at startup too, because records merged from other stores may have advanced the current sequence
    // past the lost writes.
    const isSurelyBehind =
      !this.#isVerified && this.#ownWritesIntactUpTo !== undefined && seen > this.#ownWritesIntactUpTo;
    this.takeNewIdIfBehind(seen, isSurelyBehind);
    if (!bootstrap.isBootstrapped() || this.#isSavingNewId) return;
    // If the peer has seen writes of an earlier id that this store lacks, the store is normally bootstrapped again.
    // That would copy nothing if the stores that the last bootstrap could not reach (`skippedStores`) share no key with
    // this store. The store then only adopts the peer's claims.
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
   * Whether the peer has seen more writes of an earlier id of this store than the store holds. A retired peer does
   * not count until it is back in the layout. It cannot be read before then, and the majority that readmits it may
   * need this store, so this store must not start a bootstrap because of that peer.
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
   * Takes a new store id if this store has lost writes: a peer has seen its writes up to `seen`, but its own sequence is lower. Set
   * `isSurelyBehind` if the loss is already proven. The new id is then taken even if the sequence has passed `seen` since.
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

  /**
   * Takes a new id and bootstraps the store again, because the store has lost writes that a peer has seen, up to
   * `seenByPeer`. The loss is proven, so a retry passes `true` for `isSurelyBehind`.
   */
  #renewAfterLostWrites(seenByPeer: Sequence): void {
    const warning = 'peers have seen writes from it that it no longer has';
    const reason = 'its disk lacks writes that its peers have already received from it';
    this.#renew(warning, reason, () => this.takeNewIdIfBehind(seenByPeer, true), { seenByPeer, rollback: 'proven' });
  }

  /**
   * Takes a new id and bootstraps the store again, because it was retired (declared lost) while offline. The other
   * stores may have removed tombstones that this store never saw, so neither its data nor its replication
   * positions can be trusted. `onRenewed` is called once the store has the new id.
   */
  takeNewIdAfterRetirement(onRenewed: () => Promise<void>): void {
    if (this.#isSavingNewId) return;
    // Taking a new id normally lowers the store's claim to the writes of its old id, in case some were lost. Skip that if the disk is known
    // to have lost nothing, because it may be the only disk that has all of those writes.
    if (this.#isVerified) this.#ownWritesIntactUpTo = undefined;
    const reason = 'it was retired while it was away';
    this.#renew('it was retired while it was offline', reason, () => this.takeNewIdAfterRetirement(onRenewed), {
      onRenewed,
    });
  }

  /**
   * Takes a new id and bootstraps the store again, because the store rejoins after it left the layout. When it left, it handed all its data
   * to other stores, even its own writes. So its claim to the writes of its old id is reset to 0. Otherwise it would drop them as
   * superseded when the peers send them back. `onRenewed` is called once the store has the new id.
   */
  takeNewIdAfterRejoin(onRenewed: () => Promise<void>): void {
    if (this.#isSavingNewId) return;
    this.#ownWritesIntactUpTo = NO_SEQUENCE;
    const reason = 'it is rejoining the cluster after it was removed from the layout';
    this.#renew('it is rejoining the layout', reason, () => this.takeNewIdAfterRejoin(onRenewed), { onRenewed });
  }

  /** Takes a new id and bootstraps the store again, because it has lost rows, and with them perhaps Paxos promises. */
  takeNewIdForRefill(): void {
    if (this.#isSavingNewId) return;
    if (this.#isVerified) this.#ownWritesIntactUpTo = undefined;
    const { bootstrap, store } = this.#context;
    const currentUpTo = bootstrap.isBootstrapped() ? store.sequence : bootstrap.refillStartSequence;
    const warning = 'an operator requested a refill, which copies its data from its peers again';
    this.#renew(warning, 'it has lost rows', () => this.takeNewIdForRefill(), { currentUpTo });
  }

  /**
   * Takes a new id as a precaution, because a peer that could prove lost writes has not responded. A new id
   * only costs an entry in version vectors, while a reused sequence loses a write.
   */
  #renewAsPrecaution(): void {
    if (this.#isSavingNewId) return;
    const warning = 'not all peers could confirm that it is up to date';
    this.#renew(warning, undefined, (wasFull) => {
      const { bootstrap, peers } = this.#context;
      // Every other reason for a new id starts a bootstrap.
      const isOnlyPrecaution = bootstrap.isBootstrapped();
      if (wasFull && isOnlyPrecaution && peers.hasAnyHello && peers.hasHelloFromAllStores)
        this.#cancelPrecautionaryRenewal();
      else this.#renewAsPrecaution();
    });
  }

  /**
   * Abandons the precautionary new id and relies on the peers' reports, because they have responded while the disk had no
   * space for a new id. Otherwise the store could not even garbage-collect dead keys to free that space.
   */
  #cancelPrecautionaryRenewal(): void {
    if (this.#isSavingNewId) return;
    this.#isNewIdPending = false;
    // Reports that arrived during an attempt to store the new id were ignored, so check them now.
    for (const peer of this.#context.peers.all()) if (peer.storeId && !peer.isFenced) this.checkForLostWrites(peer);
    this.#stopWaiting();
  }

  /**
   * Takes a new id and bootstraps the store again, because its files may be an older copy, and a store
   * that did not respond may have seen writes that the copy lacks.
   */
  #renewPossibleCopy(): void {
    if (this.#isSavingNewId || !this.#gate.isClosed) return;
    const warning = 'its files may be an older copy, and not all peers were reachable';
    this.#renew(warning, 'its files may have been restored from an older snapshot', () => this.#renewPossibleCopy(), {
      rollback: 'suspected',
    });
  }

  /**
   * Blocks writes, stores a new id, and unblocks them. With a `bootstrapReason`, the store is also bootstrapped again.
   * `retry` is called later if the id cannot be stored, with `wasFull` set if the disk was full. `warning` is the
   * reason to log. The argument of `gate.close` says whether this is a refill.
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
    this.#gate.close(cause.currentUpTo !== undefined);
    log.warn(
      { event: 'store.new_id', store: store.id, sequence: store.sequence, seen: seenByPeer },
      `this store takes a new id, because ${warning}`,
    );
    const newIdStored =
      bootstrapReason === undefined ? this.#takeNewId() : this.#bootstrapUnderNewId(bootstrapReason, cause);
    // If the new id cannot be stored, writes stay blocked and a timer retries. The retry is not left to the next client write, because
    // replication is blocked too.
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
    // Forget when this store was last up to date with each peer, because a shared database can be rolled back while this process runs.
    for (const peer of peers.all()) peers.clearCaughtUpTimes(peer);
    await bootstrap.restart(why, rollback, currentUpTo);
    await this.#takeNewId();
  }

  async #takeNewId(): Promise<void> {
    const { store, peers } = this.#context;
    const { id } = store;
    const lastOwnSequence = this.#ownWritesIntactUpTo;
    // Start both calls together, so that one commit stores the new id and lowers this store's claim to the writes of its old id.
    await Promise.all([
      store.renewId(),
      lastOwnSequence === undefined ? undefined : this.#lowerClaim(id, lastOwnSequence),
    ]);
    this.#ownWritesIntactUpTo = undefined;
    // If the old id was listed as having lost rows, list the new id too, unless a bootstrap is restoring those rows.
    const { bootstrap, incompleteStores } = this.#context;
    if (incompleteStores.has(id) && bootstrap.isBootstrapped()) await incompleteStores.add([store.id]);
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

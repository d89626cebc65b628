import { type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE, isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeBallots, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { type Ballot, compareBallots, proposerStoreOf, sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { Random } from '../../../../ports/random.ts';
import type { StoredRow } from '../../../../ports/store.ts';
import { Deadline } from '../../../runtime/deadline.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job } from '../../../runtime/job.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX, LARGE_BYTES } from '../../../runtime/limits.ts';
import { yieldToOthers } from '../../../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../../../store/context.ts';
import { scanNamespacePages } from '../../../store/rows/pages.ts';
import { latestValueWithoutWaiting } from '../known-values.ts';
import type { Proposer } from '../proposer.ts';
import type { ChosenFlags } from './chosen-flags.ts';
import { UnreplicatedValues } from './unreplicated-values.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'clock' | 'bootstrap' | 'links' | 'localStore' | 'log' | 'placement'>;

/**
 * If a proposal was accepted this long ago and is still not known to be chosen, this node finishes it, because its proposer may have
 * died.
 */
const FINISH_AFTER_MS = 3_000;
const CHECK_INTERVAL_MS = 1_000;
/**
 * A proposal counts as late if it is finished more than this long after it was accepted. Its value may then miss
 * `CHOSEN_VALUE_DELAY_MS_MAX`, the time within which a chosen value is normally replicated.
 */
const IN_TIME_MS = CHOSEN_VALUE_DELAY_MS_MAX - 1_000;
/** How many unfinished proposals are resolved concurrently. The number is low, so that client requests are not slowed down. */
const CONCURRENCY = 64;
/** How many unfinished proposals are tracked in memory. Any beyond this limit are found later, by a scan of the store. */
const KEYS_MAX = 20_000;
const PAGE = { rowsMax: 512, bytesMax: 1024 * 1024 };
/**
 * The timeout for finishing a proposal. A large or missed value may have to cross a low-bandwidth
 * link, and a timeout would cause it to be sent again.
 */
const TIMEOUT_MS = { small: 5_000, large: 320_000 };
/**
 * How long to postpone finishing a large or missed value while large calls are in flight on this
 * node's links. One of those calls probably carries the value.
 */
const TRANSFER_WAIT_MS_MAX = 60_000;

/** The collaborators needed to find and finish proposals. */
export interface FinishingCollaborators {
  readonly random: Random;
  /** A getter, because the proposer reports to the learner and is therefore built after it. */
  readonly proposer: () => Pick<Proposer, 'handOver' | 'isProposerOf' | 'settle'>;
  /** Whether to postpone work on a hot key, because this node is slow and would interrupt the key's writers. */
  readonly shouldDeferBackgroundWork: (key: RecordKey) => boolean;
  /** Called with each page of a scan, so that other components need no scan of their own. */
  readonly onScanned: (rows: readonly StoredRow[]) => void;
}

/** A proposal that is not known to be chosen. To *settle* it is to finish it. */
interface Unsettled {
  readonly ballot: Ballot;
  /**
   * Whether the value is *missed*: it may be chosen, but this store does not have it. A notice that the ballot is
   * chosen carries no value, so only a quorum read finishes such a proposal.
   */
  readonly isMissed: boolean;
  readonly seenAtMs: number;
  /**
   * Whether this store accepted the proposal at `seenAtMs`. If the proposal was instead discovered
   * later, its value may have been chosen long before.
   */
  readonly isJustAccepted: boolean;
}

/**
 * Finishes Paxos proposals whose proposer died, or whose "chosen" notice was lost. A read through consensus finds out whether
 * the value was chosen, or gets it chosen, and then all replicas learn the result. Without this, reads at level `eventual`
 * would return the previous value until a client writes the key or reads it at a stronger level.
 *
 * A register's row names up to three ballots: the last one that it has `accepted`, the last one that it marks as chosen
 * (`committed`), and that of a chosen value that this store may have `missed`.
 */
export class UnfinishedProposals {
  readonly job: Job;
  readonly scanJob: Job;
  readonly #context: Dependencies;
  readonly #flags: ChosenFlags;
  readonly #finishing: FinishingCollaborators;
  /** The unfinished proposal of each key, oldest first. */
  readonly #unsettled = new Map<RecordKey, Unsettled>();
  readonly #unreplicated: UnreplicatedValues;
  /** Whether the store may have unfinished proposals that are not tracked here, and that only a scan would find. */
  #needsScan = true;
  /** The proposals that are being finished. */
  readonly #running = new Map<RecordKey, Unsettled>();
  /** When an attempt to finish a proposal last failed, or completed late. */
  #lateAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Dependencies, flags: ChosenFlags, finishing: FinishingCollaborators) {
    this.#flags = flags;
    this.#context = context;
    this.#finishing = finishing;
    this.#unreplicated = new UnreplicatedValues(context);
    this.scanJob = new Job(context, { name: 'proposal-search', behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS });
    this.job = new Job(context, {
      name: 'proposals',
      // The interval is random, so that one replica usually checks first and finishes the proposals for all.
      everyMs: () => CHECK_INTERVAL_MS + (finishing.random.uint32() % CHECK_INTERVAL_MS),
      onCheck: () => this.#check(),
      isDue: () => this.#hasOldProposals(),
      backlog: () => this.count + this.#running.size,
    });
  }

  get count(): number {
    return this.#unsettled.size;
  }

  /**
   * Whether finishing is delayed, so that a value chosen long ago may not be replicated yet. After a failed attempt,
   * this stays true until after the retry.
   */
  get isOverdue(): boolean {
    const wasJustLate = this.#context.clock.monotonicMs() - this.#lateAtMs < FINISH_AFTER_MS + 2 * CHECK_INTERVAL_MS;
    return (
      !this.isTrackingAll || wasJustLate || [...this.#running.values()].some((unsettled) => this.#isLate(unsettled))
    );
  }

  #isLate({ isJustAccepted, seenAtMs }: Unsettled): boolean {
    return !isJustAccepted || this.#context.clock.monotonicMs() - seenAtMs > IN_TIME_MS;
  }

  /** Whether `keys` has every unfinished proposal of the store. */
  get isTrackingAll(): boolean {
    return !this.#needsScan && this.scanJob.runningCount === 0;
  }

  /**
   * Whether this store has *handed over* (finished at the new replicas) its own proposals for the keys that a layout
   * change takes from it. The change waits for this, because until then the store may have a chosen value that no other
   * store would replicate.
   */
  get hasHandedOver(): boolean {
    return this.isTrackingAll && ![...this.#unsettled, ...this.#running].some((entry) => this.#mustHandOver(...entry));
  }

  /**
   * During a layout change, a store can receive a key's rows (`isHeldHere`) without serving the key (`isReplicaHere`).
   * Such a store must hand over its own proposals, except those for the cluster's definitions (`isInCatalog`).
   */
  #mustHandOver(key: RecordKey, { ballot, isMissed }: Unsettled): boolean {
    const { catalog, store } = this.#context;
    const isOwnProposal = !isMissed && proposerStoreOf(ballot.proposer) === store.id;
    return isOwnProposal && !isInCatalog(key) && !catalog.isReplicaHere(key) && catalog.isHeldHere(key);
  }

  *keys(): Generator<RecordKey> {
    yield* this.#unsettled.keys();
    yield* this.#running.keys();
  }

  scanAgain(): void {
    this.#needsScan = true;
  }

  /** Whether the key may have an unfinished proposal. True for all keys while a scan is pending. */
  mayHaveUnfinished(key: RecordKey): boolean {
    return this.#unsettled.has(key) || this.#running.has(key) || this.#needsScan;
  }

  /** Whether this store may have missed a chosen value with a higher ballot than the one that reads return. */
  mayHaveMissedLaterValue(key: RecordKey, visibleBallot: Ballot | undefined): boolean {
    const isLater = (entry: Unsettled | undefined): boolean =>
      entry?.isMissed === true && (!visibleBallot || compareBallots(entry.ballot, visibleBallot) > 0);
    return isLater(this.#unsettled.get(key)) || isLater(this.#running.get(key));
  }

  /**
   * Tracks a proposal that was discovered some time after it was accepted, or that an attempt has failed to finish.
   * Callers pass `true` if this store lacks the value (`Unsettled.isMissed`).
   */
  trackDiscovered(key: RecordKey, ballot: Ballot, isMissed = false): void {
    this.#track(key, ballot, isMissed, false);
  }

  #track(key: RecordKey, ballot: Ballot, isMissed: boolean, isJustAccepted: boolean): void {
    const previousEntry = this.#unsettled.get(key);
    if (sameBallot(previousEntry?.ballot, ballot) && previousEntry?.isMissed === isMissed) return;
    if (previousEntry) this.#unsettled.delete(key);
    if (this.#unsettled.size >= KEYS_MAX) this.#needsScan = true;
    else this.#unsettled.set(key, { ballot, isMissed, isJustAccepted, seenAtMs: this.#context.clock.monotonicMs() });
  }

  /**
   * Stops tracking a proposal whose ballot is now known to be chosen. The key stays tracked if its entry
   * is for another ballot, or for a value that this store may have missed. Returns whether the proposal
   * was tracked, which means that this store has accepted it.
   */
  forget(key: RecordKey, chosen: Ballot): boolean {
    const tracked = this.#unsettled.get(key);
    return !tracked?.isMissed && sameBallot(tracked?.ballot, chosen) && this.#unsettled.delete(key);
  }

  /**
   * Called with the rows of every commit. Starts tracking accepted proposals that are not known to be
   * chosen, and stops tracking those that a later proposal has replaced.
   * A proposal stays tracked even if its row now marks it as chosen. Its proposer's store may lack the
   * value, and then no store would replicate the value to the replicas that missed it.
   */
  onRows(rows: readonly StoredRow[]): void {
    for (const { key, record } of rows) {
      if (!isRegisterBytes(record)) continue;
      const { accepted, committed, missed } = decodeBallots(record);
      // A new proposal is not missed (`false`). It counts as just accepted, unless the key is being finished here.
      if (missed) this.trackDiscovered(key, missed, true);
      else if (accepted && accepted !== committed && !this.#flags.isChosen(key, accepted))
        this.#track(key, accepted, false, !this.#running.has(key));
      else if (!sameBallot(this.#unsettled.get(key)?.ballot, accepted)) this.#unsettled.delete(key);
      // The row now looks finished, but the store that proposed the value may be unable to replicate it. Record that on
      // disk, for a restart. The cluster's definitions are skipped: a node that may have missed one fetches it itself.
      if (committed && this.#isTrackedAndFromOtherStore(key, committed) && !isInCatalog(key))
        this.#unreplicated.add(key);
      this.#flags.onRow(key, accepted, committed);
    }
  }

  #isTrackedAndFromOtherStore(key: RecordKey, ballot: Ballot): boolean {
    const tracked = this.#unsettled.get(key) ?? this.#running.get(key);
    return sameBallot(tracked?.ballot, ballot) && proposerStoreOf(ballot.proposer) !== this.#context.store.id;
  }

  #check(): void {
    const { bootstrap } = this.#context;
    this.#unreplicated.keepOnly((key) => this.#unsettled.has(key) || this.#running.has(key));
    if (!bootstrap.isBootstrapped()) return;
    if (this.#needsScan && this.scanJob.mayRun && this.#unsettled.size < KEYS_MAX / 2)
      this.scanJob.run(() => this.#scan());
    this.#settleDue();
  }

  /**
   * Whether any tracked proposal was discovered late, or an attempt to finish it has failed. Proposals that were just
   * accepted are ignored, because a busy store always has some.
   */
  #hasOldProposals(): boolean {
    for (const { isJustAccepted } of this.#unsettled.values()) if (!isJustAccepted) return true;
    return false;
  }

  /** Starts finishing the proposals that are old enough. A large value that may still be in transit gets more time. */
  #settleDue(): void {
    const dueMs = this.#context.clock.monotonicMs() - FINISH_AFTER_MS;
    const { links } = this.#context;
    const hasLargeTransfers = this.#unsettled.size > 0 && links.hasDelayedLargeCalls;
    for (const [key, unsettled] of this.#unsettled) {
      if (unsettled.seenAtMs > dueMs || this.#running.size >= CONCURRENCY || this.job.isStopped) break;
      const mayBeInTransit =
        hasLargeTransfers || this.#isFromLiveNodeOfThisStore(unsettled) || this.#isOfLiveNeighbour(key, unsettled);
      const mayWait = mayBeInTransit && unsettled.seenAtMs > dueMs - TRANSFER_WAIT_MS_MAX;
      if (this.#running.has(key) || (mayWait && this.#mayBeLarge(key, unsettled))) continue;
      this.#unsettled.delete(key);
      this.#settle(key, unsettled);
    }
  }

  /** Whether another node of this store made the proposal, and is still up. Only that node knows whether the value is in transit. */
  #isFromLiveNodeOfThisStore({ ballot, isJustAccepted, seenAtMs }: Unsettled): boolean {
    const { store, peers } = this.#context;
    if (!store.shared || !isJustAccepted || proposerStoreOf(ballot.proposer) !== store.id) return false;
    const otherNodes = peers.nodesSharingOwnStore();
    const haveStayedUp =
      otherNodes.length > 0 && otherNodes.every((peer) => peers.isLive(peer) && peer.connectedAtMs <= seenAtMs);
    return haveStayedUp && !this.#finishing.proposer().isProposerOf(ballot);
  }

  /**
   * Whether another store in this region made the proposal, and is still up. Its value arrives here long before it
   * reaches the other regions.
   */
  #isOfLiveNeighbour(key: RecordKey, { ballot, isJustAccepted, seenAtMs }: Unsettled): boolean {
    const { catalog, peers, self } = this.#context;
    const store = storeNameOf(proposerStoreOf(ballot.proposer));
    const peer = isJustAccepted && store !== self.store ? peers.bestNodeOfStore(store) : undefined;
    if (peer?.region !== self.region || !peers.isLive(peer) || peer.connectedAtMs > seenAtMs) return false;
    return catalog.isReplicaHere(key) && catalog.replicas(key).some(({ region }) => region !== self.region);
  }

  #mayBeLarge(key: RecordKey, { isMissed }: Unsettled): boolean {
    return isMissed || (latestValueWithoutWaiting(this.#context, key)?.bytes.length ?? 0) >= LARGE_BYTES;
  }

  #settle(key: RecordKey, unsettled: Unsettled): void {
    const { catalog, clock } = this.#context;
    const { ballot, isMissed } = unsettled;
    const needsHandOver = this.#mustHandOver(key, unsettled);
    if (!needsHandOver && !catalog.isReplicaHere(key)) {
      // This store is not a replica of the key, so it cannot resolve the proposal. But a layout change may be about to make it one, if it
      // already receives the key's rows. In that case, keep tracking a value that it may have missed.
      if (isMissed && catalog.isHeldHere(key)) this.trackDiscovered(key, ballot, true);
      return;
    }
    if (!needsHandOver && !isMissed && this.#finishing.shouldDeferBackgroundWork(key)) {
      // Try again later. This counts as a failed attempt, because watchers and reads with a bound on staleness rely on
      // `isOverdue`.
      this.trackDiscovered(key, ballot);
      this.#lateAtMs = clock.monotonicMs();
      return;
    }
    this.#running.set(key, unsettled);
    const deadline = new Deadline(clock, this.#mayBeLarge(key, unsettled) ? TIMEOUT_MS.large : TIMEOUT_MS.small);
    const proposer = this.#finishing.proposer();
    // `'settle'` is the request id of these operations. The promise resolves with whether the key is finished.
    const finishing = needsHandOver
      ? proposer.handOver(key, 'settle', deadline).then(() => true)
      : proposer.settle(key, ballot, 'settle', deadline).then(({ missed, accepted, committed }) => {
          if (missed) this.trackDiscovered(key, missed, true);
          // The row may have a later proposal that is no longer tracked: a failed attempt to finish `ballot` tracks
          // `ballot` again, which overwrites the key's entry in `#unsettled`.
          else if (accepted && accepted !== committed && !this.#unsettled.has(key))
            this.trackDiscovered(key, accepted.ballot);
          return !missed && accepted === committed;
        });
    void this.job.runItem(async () => ({ isUnfinished: !(await finishing) }));
    void finishing
      .catch(() => {
        // If no majority responds, the proposal is tracked again and retried later.
        this.trackDiscovered(key, ballot, isMissed);
        return false;
      })
      .then((isFinished) => {
        this.#running.delete(key);
        if (!isFinished || this.#isLate(unsettled)) this.#lateAtMs = clock.monotonicMs();
        this.#settleDue();
      });
  }

  /** Scans the store for unfinished proposals. This runs after the node starts, and after there were too many to track in memory. */
  async #scan(): Promise<void> {
    this.#needsScan = false;
    try {
      await this.#scanAll();
    } catch (error) {
      this.#needsScan = true;
      throw error;
    }
  }

  async #scanAll(): Promise<void> {
    const { catalog, store, clock } = this.#context;
    const strongNamespaces = catalog.retainedNamespaces().filter(({ mode }) => mode === 'strong');
    for (const id of [CATALOG_NAMESPACE, ...strongNamespaces.map((namespace) => namespace.id)])
      for await (const rows of scanNamespacePages(store, id, PAGE)) {
        for (const { key, record } of rows) if (isRegisterBytes(record)) this.#trackUnsettled(key, record);
        this.#finishing.onScanned(rows);
        // Yield after each page, so that client requests can run.
        await yieldToOthers(clock);
        if (this.job.isStopped) return;
      }
  }

  #trackUnsettled(key: RecordKey, record: Uint8Array): void {
    const { accepted, committed, missed } = decodeBallots(record);
    if (missed) this.trackDiscovered(key, missed, true);
    else if (accepted && accepted !== committed) this.trackDiscovered(key, accepted);
  }
}

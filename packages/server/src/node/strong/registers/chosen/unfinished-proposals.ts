// Finishes the Paxos proposals that their proposers have left unfinished (docs/internals/registers.md).
//
// Normally a proposer gets its value chosen, and sends the replicas a *notice*, which names the ballot but carries no
// value. Replicating the value to a replica that lacks it is the duty of the proposer's store alone. If the proposer
// dies, or its notice is lost, reads at level `eventual` would keep returning the previous value.
//
// So each replica tracks the proposals that it has accepted, until the proposer's store reports them as chosen. After a
// few seconds without that notice, the replica *finishes* (*settles*) the proposal itself: it reads the key through
// consensus, and proposes the value again if necessary, so that its own store replicates the value. The same read
// fetches a *missed* value: one that may be chosen, but that this store lacks.
//
// A register's row names up to three ballots: the last one that it has `accepted`, the last one that it marks as chosen
// (`committed`), and that of a `missed` value.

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

/** How long a proposal is tracked before this node finishes it. */
const FINISH_AFTER_MS = 3_000;
const CHECK_INTERVAL_MS = 1_000;
/**
 * A proposal counts as late if it is finished more than this long after it was accepted. Its value may then miss
 * `CHOSEN_VALUE_DELAY_MS_MAX`, the time within which a chosen value is normally replicated.
 */
const IN_TIME_MS = CHOSEN_VALUE_DELAY_MS_MAX - 1_000;
/** How many proposals are finished concurrently. The number is low, so that client requests are not slowed down. */
const CONCURRENCY = 64;
/** How many proposals are tracked in memory. A later scan of the store finds any beyond this limit. */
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

export interface FinishingCollaborators {
  readonly random: Random;
  /** A getter, because the proposer is built after this class. */
  readonly proposer: () => Pick<Proposer, 'handOver' | 'isProposerOf' | 'settle'>;
  /** Whether to postpone work on a hot key, because this node is slow and would interrupt the key's writers. */
  readonly shouldDeferBackgroundWork: (key: RecordKey) => boolean;
  /** Called with each page of a scan, so that other components need no scan of their own. */
  readonly onScanned: (rows: readonly StoredRow[]) => void;
}

/** An unfinished proposal. */
interface Unsettled {
  readonly ballot: Ballot;
  /** Whether the value is missed. A notice does not finish such a proposal, because it carries no value. */
  readonly isMissed: boolean;
  readonly seenAtMs: number;
  /**
   * Whether this store accepted the proposal at `seenAtMs`. If the proposal was instead discovered
   * later, its value may have been chosen long before.
   */
  readonly isJustAccepted: boolean;
}

/** Tracks this store's unfinished proposals. `job` finishes them, and `scanJob` finds those that are not tracked. */
export class UnfinishedProposals {
  readonly job: Job;
  readonly scanJob: Job;
  readonly #context: Dependencies;
  /** The ballots that this node knows to be chosen, but whose rows do not say so yet. */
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
   * this stays true until the retry has started. The catalog does not count: a node fetches the definitions that it may
   * have missed, and a late one would stall the watermarks of all strong namespaces for nothing.
   */
  get isOverdue(): boolean {
    const wasJustLate = this.#context.clock.monotonicMs() - this.#lateAtMs < FINISH_AFTER_MS + 2 * CHECK_INTERVAL_MS;
    const isFinishingLate = [...this.#running].some(([key, unsettled]) => !isInCatalog(key) && this.#isLate(unsettled));
    return !this.isTrackingAll || wasJustLate || isFinishingLate;
  }

  #isLate({ isJustAccepted, seenAtMs }: Unsettled): boolean {
    return !isJustAccepted || this.#context.clock.monotonicMs() - seenAtMs > IN_TIME_MS;
  }

  /** Whether `keys` has every unfinished proposal of the store. */
  get isTrackingAll(): boolean {
    return !this.#needsScan && this.scanJob.runningCount === 0;
  }

  /**
   * Whether this store has *handed over* its own unfinished proposals for the keys that a layout change takes from it.
   * To hand a proposal over is to propose it again at the new replicas, one of which then finishes it. The layout
   * change waits for this, because otherwise a chosen value could be left with no store to replicate it.
   */
  get hasHandedOver(): boolean {
    return this.isTrackingAll && ![...this.#unsettled, ...this.#running].some((entry) => this.#mustHandOver(...entry));
  }

  /**
   * A store that is losing a key still receives its rows (`isHeldHere`), but no longer serves it (`isReplicaHere`). The
   * registers of the catalog need no handover.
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

  /** Tracks a proposal that was discovered some time after it was accepted, or that an attempt failed to finish. */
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
   * Stops tracking a proposal that its proposer's store has reported as chosen, unless its value is missed. Returns
   * whether it did so, which proves that this store has accepted the proposal.
   */
  forget(key: RecordKey, chosen: Ballot): boolean {
    const tracked = this.#unsettled.get(key);
    return !tracked?.isMissed && sameBallot(tracked?.ballot, chosen) && this.#unsettled.delete(key);
  }

  /**
   * Called with the rows of every commit. Starts tracking missed values, and accepted proposals that are not known to
   * be chosen. Stops tracking a proposal that a later one has replaced.
   * A tracked proposal stays tracked even if its row now marks it as chosen. Say that store A gets a value chosen at B
   * and C, but fails to store the value itself. A cannot replicate the value, so B or C must still finish it.
   */
  onRows(rows: readonly StoredRow[]): void {
    for (const { key, record } of rows) {
      if (!isRegisterBytes(record)) continue;
      const { accepted, committed, missed } = decodeBallots(record);
      // A proposal that arrives while this node is finishing the key does not count as just accepted.
      if (missed) this.trackDiscovered(key, missed, true);
      else if (accepted && accepted !== committed && !this.#flags.isChosen(key, accepted))
        this.#track(key, accepted, false, !this.#running.has(key));
      else if (!sameBallot(this.#unsettled.get(key)?.ballot, accepted)) this.#unsettled.delete(key);
      // If this store is B or C, a scan after a restart would take the row for finished. So `#unreplicated` records on
      // disk that a restart must run anti-entropy. Catalog keys are exempt: a node fetches any that it may have missed.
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

  /**
   * Whether the proposer is another node of this store, and is still up. Its value may then be in transit on links that
   * this node cannot observe.
   */
  #isFromLiveNodeOfThisStore({ ballot, isJustAccepted, seenAtMs }: Unsettled): boolean {
    const { store, peers } = this.#context;
    if (!store.shared || !isJustAccepted || proposerStoreOf(ballot.proposer) !== store.id) return false;
    const otherNodes = peers.nodesSharingOwnStore();
    const haveStayedUp =
      otherNodes.length > 0 && otherNodes.every((peer) => peers.isLive(peer) && peer.connectedAtMs <= seenAtMs);
    return haveStayedUp && !this.#finishing.proposer().isProposerOf(ballot);
  }

  /**
   * Whether the proposer is another store of this region, and is still up. Its value arrives here early, and may still
   * be in transit to the other regions.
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
      // Only a replica can finish a proposal. But a store that already receives the key's rows may become a replica
      // later in this layout change, so it keeps tracking a missed value.
      if (isMissed && catalog.layout.isChanging && catalog.isHeldHere(key)) this.trackDiscovered(key, ballot, true);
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
          // The row may have a later proposal that is not tracked: `#unsettled` has one entry per key, and a failed
          // attempt to finish `ballot` overwrites that entry.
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
        if (!isInCatalog(key) && (!isFinished || this.#isLate(unsettled))) this.#lateAtMs = clock.monotonicMs();
        this.#settleDue();
      });
  }

  /** Scans the store for unfinished proposals, as after a start, or after there were too many to track. */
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

// A replica that accepts a Paxos proposal does not know yet whether it will be chosen. The proposer tells it later, in
// a *notice* that names the ballot but does not carry the value. A register's row records both facts: the last proposal
// `accepted`, and the last ballot known to be chosen (`committed`).
//
// Writing each notice to its row at once would cost a second disk write per value. So a node keeps the notice in
// memory, as a *flag*, and writes it to the row later.

import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeBallots } from '@meridian/core/consensus/codec/register-codec';
import { commit } from '@meridian/core/consensus/paxos/acceptor';
import { type Ballot, compareBallots, sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { RegisterState } from '@meridian/core/consensus/paxos/register';
import type { Clock } from '../../../../ports/clock.ts';
import type { Log } from '../../../../ports/log.ts';
import type { StoredRow } from '../../../../ports/store.ts';
import { AgedMap } from '../../../runtime/aged-map.ts';
import { Job } from '../../../runtime/job.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';

/**
 * How long a flag stays only in memory. If the register accepts another value meanwhile, the flag is stored with that
 * write. The remaining flags are written in batches.
 */
const WRITE_DELAY_MS = 5_000;
const CHECK_INTERVAL_MS = 250;
/** A flag that is still only in memory after this long indicates a slow or failed disk. */
const OVERDUE_MS = WRITE_DELAY_MS + 1_000;
/** With more flags than this in memory, the oldest are written without waiting for `WRITE_DELAY_MS`. */
const KEYS_MAX = 32_768;
/**
 * With more chosen flags than this in memory, the oldest are dropped unwritten. That happens only if the store accepts
 * no writes. Reads at level `eventual` may then return older values, which that level allows.
 */
const KEYS_HARD_MAX = 2 * KEYS_MAX;
const WRITE_BATCH_SIZE = 512;

/** The in-memory record that a ballot of a register is chosen, kept until the register's row records that too. */
export interface ChosenFlag {
  readonly ballot: Ballot;
  /**
   * An earlier chosen ballot of the register. Until the value of `ballot` arrives, the row may still hold this earlier value, and reads
   * need to know that it is chosen.
   */
  readonly earlierBallot: Ballot | undefined;
  /** When the flag was queued for writing to its row. */
  readonly queuedAtMs: number;
  /**
   * The value of the counter `ChosenFlags.#missedNotices` when the flag was created. If the counter has
   * increased since, a replica may have missed the notice that this ballot is chosen.
   */
  readonly missedNotices: number;
  /** Whether all replicas are known to have accepted the ballot. */
  isAcceptedByAll: boolean;
  /** Whether this store's row is known to have accepted the ballot. */
  isAcceptedHere: boolean;
}

/**
 * Keeps one flag per key, and writes the flags to their rows in the background. No request waits for those writes,
 * because reads at level `eventual` consult the flags in memory too. Once a flag is in its row, it survives a restart,
 * and the store that proposed the value replicates the row to replicas that missed it.
 *
 * Invariants: only a chosen ballot is ever flagged, and a key's flag is never replaced by a lower ballot. Losing a flag is safe, and
 * only makes eventual reads staler.
 */
export class ChosenFlags {
  readonly job: Job;
  readonly #acceptor: DurableAcceptor;
  readonly #clock: Clock;
  readonly #onChosenByProposer: (key: RecordKey, ballot: Ballot) => boolean;
  readonly #onValueMissing: (key: RecordKey, ballot: Ballot) => void;
  readonly #onUnwritten: (key: RecordKey) => void;
  /** The flags that are not yet in their rows, oldest first. */
  readonly #flags = new AgedMap<RecordKey, ChosenFlag>();
  /**
   * The rows that replication can skip while they are being marked as chosen. Every replica has already
   * accepted their ballots, and was notified that they are chosen.
   */
  readonly #skippableRows = new Map<RecordKey, Ballot>();
  /** Counts the events after which a replica may lack a notice that a ballot is chosen: failed sends and reconnects. */
  #missedNotices = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #writeDelayMs = WRITE_DELAY_MS;

  /**
   * `onChosenByProposer` is called when the store that proposed a ballot reports it as chosen. It returns whether this
   * node's own store had accepted that ballot.
   * `onValueMissing` is called when a chosen value must be read from other replicas. That happens if this store never
   * accepted the value, or if its flag was dropped from memory before it was written.
   * `onUnwritten` is called when a flag is ready to be written to its row, so that the callee can write it early.
   */
  constructor(
    acceptor: DurableAcceptor,
    clock: Clock,
    log: Log,
    onChosenByProposer: (key: RecordKey, ballot: Ballot) => boolean,
    onValueMissing: (key: RecordKey, ballot: Ballot) => void,
    onUnwritten: (key: RecordKey) => void,
  ) {
    this.#onUnwritten = onUnwritten;
    this.#acceptor = acceptor;
    this.#clock = clock;
    this.#onChosenByProposer = onChosenByProposer;
    this.#onValueMissing = onValueMissing;
    this.job = new Job(
      { clock, log },
      {
        name: 'chosen-flags',
        everyMs: () => CHECK_INTERVAL_MS,
        retryMs: { min: CHECK_INTERVAL_MS, max: CHECK_INTERVAL_MS },
        onCheck: () => this.#writeDue(),
        isDue: () => this.count > 0,
        backlog: () => this.count,
      },
    );
  }

  get count(): number {
    return this.#flags.size;
  }

  /**
   * Whether a flag may have stayed in memory for much longer than `WRITE_DELAY_MS`, because the disk is slow or has
   * failed.
   */
  get isOverdue(): boolean {
    const { oldestKey } = this.#flags;
    const flag = oldestKey === undefined ? undefined : this.#flags.get(oldestKey);
    const dueMs = this.#clock.monotonicMs() - OVERDUE_MS;
    return (flag !== undefined && flag.queuedAtMs < dueMs) || this.#failedAtMs > dueMs;
  }

  /**
   * Takes a snapshot of the flags that are in memory now. The returned function checks whether each of them has since
   * been written to its row, or superseded by a later flag.
   */
  trackCurrentBacklog(): () => boolean {
    const currentFlags = [...this.#flags].map(([key, { ballot }]) => ({ key, ballot }));
    return () => !currentFlags.some(({ key, ballot }) => this.#isCurrentFlag(key, ballot));
  }

  *keys(): Generator<RecordKey> {
    for (const [key] of this.#flags) yield key;
  }

  /**
   * From now on, writes chosen flags to their rows without the usual delay. A node calls this before it shuts down, because flags that
   * are only in memory are not replicated.
   */
  stopDelayingWrites(): void {
    this.#writeDelayMs = 0;
    this.#writeDue();
  }

  /**
   * Flags a ballot as chosen. `isReportedByProposer` is true if the store that proposed the ballot reported this
   * itself. That store will then replicate the value to all replicas.
   */
  add(key: RecordKey, ballot: Ballot, isReportedByProposer = true): void {
    if (this.job.isStopped) return;
    const isAcceptedHere = isReportedByProposer && this.#onChosenByProposer(key, ballot);
    const previousFlag = this.#flags.get(key);
    // Notices can arrive late or twice. An old one must not replace the flag of a later ballot, or delay its write.
    if (previousFlag && compareBallots(previousFlag.ballot, ballot) >= 0) return;
    const earlierBallot = previousFlag && (previousFlag.earlierBallot ?? previousFlag.ballot);
    this.#flags.put(key, {
      ballot,
      earlierBallot,
      queuedAtMs: this.#clock.monotonicMs(),
      missedNotices: this.#missedNotices,
      isAcceptedByAll: false,
      isAcceptedHere,
    });
    // Write the flag immediately for the cluster's definitions, such as namespaces. Nodes apply a
    // definition only when its stored row is marked as chosen.
    if (namespaceIdOf(key) === CATALOG_NAMESPACE) this.#write(new Map([[key, ballot]]));
    else if (this.#flags.size > KEYS_MAX) this.#writeDue();
    if (this.#flags.size > KEYS_HARD_MAX) this.#evictOldest();
    this.#onUnwritten(key);
  }

  #evictOldest(): void {
    for (let left = WRITE_BATCH_SIZE; left > 0; left--) {
      const key = this.#flags.oldestKey as RecordKey;
      const { ballot } = this.#flags.take(key) as ChosenFlag;
      this.#onValueMissing(key, ballot);
    }
  }

  /**
   * Call this when a replica may have missed notices, or lost its flags in a restart. Replication then skips none of
   * the rows that are flagged now (`rowsToReplicate`), so that the replica learns from the rows what is chosen.
   */
  onNoticeMissed(): void {
    this.#missedNotices += 1;
    this.#skippableRows.clear();
  }

  /** Called when all replicas have accepted this ballot. */
  onAcceptedByAll(key: RecordKey, ballot: Ballot): void {
    const flag = this.#flags.get(key);
    if (flag && sameBallot(flag.ballot, ballot)) flag.isAcceptedByAll = true;
  }

  /**
   * Filters the rows of a commit down to those that replication must send. A row is omitted if the commit only marked its
   * value as chosen, and all replicas have already accepted that value and were notified that it is chosen. A replica that
   * was disconnected still gets the row, when it catches up from the store's change index.
   */
  rowsToReplicate(rows: readonly StoredRow[]): readonly StoredRow[] {
    if (this.#skippableRows.size === 0) return rows;
    return rows.filter(({ key, record }) => {
      const ballot = this.#skippableRows.get(key);
      return !ballot || !sameBallot(decodeBallots(record).committed, ballot);
    });
  }

  get(key: RecordKey): ChosenFlag | undefined {
    return this.#flags.get(key);
  }

  /**
   * Whether this node knows in memory that `ballot`, which the key's row has accepted, is chosen.
   * `previousFlag` is the key's flag from before the caller read the row. Without it, a flag that was written to disk
   * just after that read could be found neither in the row nor in memory.
   */
  isChosen(key: RecordKey, ballot: Ballot, previousFlag?: ChosenFlag): boolean {
    const flag = this.#flags.get(key);
    if (flag) this.#dropEarlierIfReplaced(key, flag, ballot);
    return isFlagged(flag, ballot) || isFlagged(previousFlag, ballot);
  }

  /** Forgets the previous chosen ballot (`earlierBallot`) once the row has accepted the latest one. */
  #dropEarlierIfReplaced(key: RecordKey, flag: ChosenFlag, acceptedInRow: Ballot | undefined): void {
    if (flag.earlierBallot && sameBallot(flag.ballot, acceptedInRow))
      this.#flags.replace(key, { ...flag, earlierBallot: undefined });
  }

  /** Returns the register's state with the key's in-memory flag applied, so that a flagged value appears as `committed`. */
  withChosen(key: RecordKey, state: RegisterState): RegisterState {
    const flag = this.#flags.get(key);
    if (!flag) return state;
    const { ballot, earlierBallot } = flag;
    this.#dropEarlierIfReplaced(key, flag, state.accepted?.ballot);
    const isEarlier = earlierBallot !== undefined && sameBallot(state.accepted?.ballot, earlierBallot);
    return commit(state, { kind: 'commit', ballot: isEarlier ? earlierBallot : ballot }).state;
  }

  /**
   * Frees the in-memory flag once the key's row makes it redundant. Called for each register row that was written to disk.
   * - The whole flag is dropped if the row marks its ballot, or a later one, as chosen.
   * - Otherwise its `earlierBallot` is dropped if the row marks that ballot as chosen, or has moved on to a later one.
   */
  onRow(key: RecordKey, accepted: Ballot | undefined, committed: Ballot | undefined): void {
    const flag = this.#flags.get(key);
    if (!flag) return;
    const { ballot, earlierBallot } = flag;
    if (committed && compareBallots(ballot, committed) <= 0) {
      this.#flags.take(key);
      return;
    }
    // If the notice arrived before the value, the flag can be written only now that the row has accepted its ballot.
    if (sameBallot(accepted, ballot)) {
      flag.isAcceptedHere = true;
      this.#onUnwritten(key);
    }
    const isEarlierObsolete =
      earlierBallot &&
      ((committed && compareBallots(earlierBallot, committed) <= 0) ||
        (accepted && compareBallots(earlierBallot, accepted) < 0));
    if (isEarlierObsolete) this.#flags.replace(key, { ...flag, earlierBallot: undefined });
  }

  #writeDue(): void {
    if (!this.job.mayRun) return;
    const dueMs = this.#clock.monotonicMs() - this.#writeDelayMs;
    const dueBallots = new Map<RecordKey, Ballot>();
    for (const [key, { ballot, queuedAtMs }] of this.#flags) {
      const isDue = queuedAtMs <= dueMs || this.#flags.size - dueBallots.size > KEYS_MAX;
      if (!isDue || dueBallots.size >= WRITE_BATCH_SIZE) break;
      dueBallots.set(key, ballot);
    }
    if (dueBallots.size > 0) this.#write(dueBallots);
  }

  /** Writes these flags to their rows. If the write fails, they are queued again and retried when they are next due. */
  #write(dueBallots: ReadonlyMap<RecordKey, Ballot>): void {
    void this.job.runItem(() => this.#writeRows(dueBallots)).then(() => this.#writeDue());
  }

  async #writeRows(dueBallots: ReadonlyMap<RecordKey, Ballot>): Promise<void> {
    const acceptedHere = new Set<RecordKey>();
    for (const [key, ballot] of dueBallots) {
      const flag = this.#flags.get(key);
      if (flag?.isAcceptedHere || flag?.isAcceptedByAll) acceptedHere.add(key);
      if (flag?.isAcceptedByAll && flag.missedNotices === this.#missedNotices) this.#skippableRows.set(key, ballot);
    }
    try {
      const missed = await this.#acceptor.flagAsChosen(dueBallots);
      for (const [key, ballot] of dueBallots) if (this.#isCurrentFlag(key, ballot)) this.#flags.take(key);
      // `missed` are the keys whose chosen value this store lacks. If the store had accepted the value, it was a
      // tombstone, whose row another node of this store has garbage-collected since. Do not recover such a value:
      // proposing the tombstone again would restart its removal at the other replicas, in an endless cycle.
      for (const key of missed) if (!acceptedHere.has(key)) this.#onValueMissing(key, dueBallots.get(key) as Ballot);
    } catch (error) {
      this.#failedAtMs = this.#clock.monotonicMs();
      const queuedAtMs = this.#clock.monotonicMs();
      for (const [key, ballot] of dueBallots)
        if (this.#isCurrentFlag(key, ballot))
          this.#flags.put(key, { ...(this.#flags.get(key) as ChosenFlag), queuedAtMs });
      throw error;
    } finally {
      this.#skippableRows.clear();
    }
  }

  #isCurrentFlag(key: RecordKey, ballot: Ballot): boolean {
    return sameBallot(this.#flags.get(key)?.ballot, ballot);
  }
}

function isFlagged(flag: ChosenFlag | undefined, ballot: Ballot): boolean {
  return flag !== undefined && (sameBallot(flag.ballot, ballot) || sameBallot(flag.earlierBallot, ballot));
}

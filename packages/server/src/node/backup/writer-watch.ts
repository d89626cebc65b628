import { NO_SEQUENCE, type StoreId } from '@meridian/core/base/ids';
import { type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import type { Random } from '../../ports/random.ts';
import { StoreFailedError, StoreFullError, type UpdateView } from '../../ports/store.ts';
import type { Clocks, NodeContext } from '../store/context.ts';
import {
  type Conflict,
  type CopyEnd,
  copyKey,
  formatWriterEntryName,
  ignoreAccessDenied,
  type WriterEntry,
  WriterLog,
  writerName,
} from './writer-log.ts';

// Detects that two machines, such as a node and its clone, back up to one target as the same store.
//
// A backup consists of *copies*, and each copy is a chain of files, called *segments*. Before a process first appends
// to a copy, it adds an entry to the target's *writer log* (`writer-log.ts`), and saves the entry's id on its disk. So
// a process can tell its own disk's entries from others. If another disk's entry appears while the process runs, that
// disk is a *rival*. The process then adds a *report*: an entry that names the rival's entry.
//
// Neither machine can know which of them is production, so both continue, in separate copies. Restores are rejected
// until an operator *excludes* one of the two. See docs/internals/storage.md.

type Dependencies = Clocks & Pick<NodeContext, 'log' | 'self' | 'store'>;

/**
 * The name of the store metadata that lists the last log entries of this disk, each with its target. All nodes of a
 * shared store read the same list, so they count as one writer.
 */
const WRITERS_ENTRY = 'backup-writers';
/** How many ids `WRITERS_ENTRY` keeps, per target and in total. */
const [IDS_PER_TARGET_MAX, IDS_TOTAL_MAX] = [8, 128];
const ID_LENGTH = 8;
/** The current copy, and the weekly copy that will replace it. */
const COPIES_MAX = 2;

const readOwnEntryIds = (
  store: Pick<UpdateView, 'metadataEntry'>,
): readonly (readonly [target: string, id: string])[] => JSON.parse(store.metadataEntry(WRITERS_ENTRY) ?? '[]');

/** Adds this store's entries to the writer log of one target, and watches that log for rivals. */
export class WriterWatch {
  readonly #context: Dependencies;
  readonly #random: Random;
  readonly #targetName: string;
  #target: BackupTarget | undefined;
  /** When this process first read the log, by the monotonic clock, and the store's id at that time. */
  #firstCheck: { readonly ms: number; readonly store: StoreId } | undefined;
  /** The ids of the log entries that have already been evaluated, or that this process has written. */
  #seen: ReadonlySet<string> = new Set();
  /** The current end of each copy for which this process has added a log entry, most recently used last. */
  #ends: readonly CopyEnd[] = [];
  /** The copies that a rival has used, and that this store therefore does not continue. */
  #avoided: ReadonlySet<string> = new Set();
  /** The names of the rivals that no operator has excluded yet. */
  #rivals: readonly string[] = [];
  /** The operation on the log that the target's credentials do not permit, if any. */
  #deniedOperation: 'list' | 'write' | undefined;
  /**
   * The id of a log entry whose upload has not succeeded yet. A retry reuses it, so that repeated failures do not evict
   * the ids of uploaded entries from `WRITERS_ENTRY`.
   */
  #pendingId: string | undefined;
  #lastStep: Promise<unknown> = Promise.resolve();
  #recheck: Promise<void> | undefined;

  constructor(context: Dependencies, random: Random, targetName: string) {
    this.#context = context;
    this.#random = random;
    this.#targetName = targetName;
  }

  /** Set until each rival is excluded, or its entries are deleted from the log along with old backups. */
  get problem(): string | undefined {
    if (this.#rivals.length === 0) return undefined;
    return `a second machine, such as a clone, has written to its backup as ${this.#context.self.store}; stop that machine, and if this node is production, run: meridian backup exclude ${this.#targetName} ${this.#rivals.join(' ')}`;
  }

  get warning(): string | undefined {
    return (
      this.#deniedOperation &&
      `second writers to the backup ${this.#targetName}, such as clones of this node, are not detected: give this node's credentials permission to ${this.#deniedOperation} objects under writers/`
    );
  }

  /** Whether a rival has used this copy. */
  wasUsedByRival(copy: Pick<CopyEnd, 'store' | 'copy'>): boolean {
    return this.#avoided.has(copyKey(copy));
  }

  /**
   * Reads the log, and adds a report for each new rival. Call it before choosing the copy to continue.
   * @throws BackupTargetError, StoreFailedError
   */
  check(target: BackupTarget): Promise<void> {
    this.#target = target;
    return this.#enqueue(() => this.#check(target));
  }

  /** Checks the most recently used target. Errors are left for the next backup to report. */
  recheck(): Promise<void> | undefined {
    const onEnd = (error: unknown): void => {
      // Forget the rivals if the target is reachable but unusable, as after it was deleted. Exclusions are stored in
      // the target, so an operator could otherwise never clear the problem.
      if (error instanceof BackupTargetError && error.problem !== 'UNREACHABLE') this.#rivals = [];
      this.#recheck = undefined;
    };
    this.#recheck ??= this.#target && this.check(this.#target).then(onEnd, onEnd);
    return this.#recheck;
  }

  /**
   * Adds a log entry for a copy, unless this process already has one. Call it before segments are appended to the copy.
   * `after` is the copy's current end.
   * @throws BackupTargetError
   */
  async ensureLogEntry(target: BackupTarget, after: CopyEnd): Promise<void> {
    // An entry names this disk's previous entry in the log as its parent, which takes permission to list the log.
    if (this.#endOf(after) || this.#deniedOperation === 'list') return;
    await this.#enqueue(async () => {
      if (await this.#addLogEntry(target, after)) this.#ends = [...this.#ends, after].slice(-COPIES_MAX);
    });
  }

  /** Records the new end of a copy. Call it before the segment is uploaded. */
  onSegment(end: CopyEnd): void {
    const previous = this.#endOf(end);
    if (previous) this.#ends = [...this.#ends.filter((one) => one !== previous), end];
  }

  #endOf(copy: CopyEnd): CopyEnd | undefined {
    return this.#ends.find((one) => copyKey(one) === copyKey(copy));
  }

  #enqueue(step: () => Promise<void>): Promise<void> {
    const done = this.#lastStep.then(step);
    this.#lastStep = done.catch(() => undefined);
    return done;
  }

  async #check(target: BackupTarget): Promise<void> {
    const { store, self, clock } = this.#context;
    const startedMs = clock.monotonicMs();
    const log = await WriterLog.read(target, self.store).catch(ignoreAccessDenied);
    if (!log) {
      [this.#deniedOperation, this.#rivals] = ['list', []];
      return;
    }
    if (this.#deniedOperation === 'list') this.#deniedOperation = undefined;
    // A new entry may come from another node of this store, which has added its id to `WRITERS_ENTRY` first. Reload the
    // store's metadata, so that the entry is not taken for a rival's.
    if (log.entries.some(({ id }) => !this.#seen.has(id))) await store.shared?.refresh();
    // Entries that exist at the first check prove no rival, because their writers may have stopped. A shared store
    // starts over when it takes a new id: its database has lost commits, and perhaps the ids of its own entries.
    if (!this.#firstCheck || (store.shared && this.#firstCheck.store !== store.id)) {
      this.#firstCheck = { ms: startedMs, store: store.id };
      this.#seen = new Set(log.entries.map(({ id }) => id));
    }
    const rivals = this.#newRivalEntriesIn(log, this.#firstCheck.ms);
    this.#avoided = new Set([...this.#avoided, ...rivals.map(({ continuesFrom }) => copyKey(continuesFrom))]);
    const noCopy = { store: store.id, copy: 0, upTo: NO_SEQUENCE, atMs: 0 };
    // A report states where this process is in the copy that the rival used, so that a restore can tell whether both
    // have appended to it. If this process has not used that copy, the report has its latest copy, or else `noCopy`.
    for (const { id, continuesFrom } of rivals)
      if (!(await this.#addLogEntry(target, this.#endOf(continuesFrom) ?? this.#ends.at(-1) ?? noCopy, id))) return;
    const updatedLog = rivals.length > 0 ? await WriterLog.read(target, self.store) : log;
    // Other disks' entries that are only in `updatedLog` stay unseen, so that the next check evaluates them.
    const ownIds = this.#ownIds.filter((id) => updatedLog.entries.some((entry) => entry.id === id));
    this.#seen = new Set([...log.entries.map(({ id }) => id), ...ownIds]);
    this.#updateRivals(updatedLog);
  }

  /**
   * The entries that other disks have added since the last check, except reports. An entry dated before the first check
   * (`sinceMs`) is ignored, because it may be a late upload of a process that has stopped. If that process is still
   * running, it will see this process's entry, and add the report itself.
   */
  #newRivalEntriesIn(log: WriterLog, sinceMs: number): readonly WriterEntry[] {
    const { clock, clusterClock } = this.#context;
    const fromMs = Math.floor(clusterClock.wallMs() - (clock.monotonicMs() - sinceMs));
    const newEntries = log.entries.filter(({ id, rival, atMs }) => !rival && !this.#seen.has(id) && atMs >= fromMs);
    if (newEntries.length === 0) return [];
    const ownIds = new Set(this.#ownIds.flatMap((id) => [...log.ancestryOf(id)].map((entry) => entry.id)));
    return newEntries.filter(({ id }) => !ownIds.has(id));
  }

  /** Updates the rivals and the avoided copies from the conflicts in the log, and logs a new problem. */
  #updateRivals(log: WriterLog): void {
    // Entries form a tree through their parents, with one branch per disk. A *conflict* is a reported fork, given as
    // the first entries of its two branches. It concerns this disk only if this disk's ancestry has one of the two.
    const ownAncestry = log.ancestryOf(this.#lastWrittenEntryId());
    const conflicts = log.conflicts().filter((conflict) => conflict.some((first) => ownAncestry.has(first)));
    const rivalBranchOf = ([one, other]: Conflict): WriterEntry => (ownAncestry.has(one) ? other : one);
    const rivalCopies = conflicts
      .map(rivalBranchOf)
      .flatMap((first) => log.branchOf(first))
      .map(({ continuesFrom }) => continuesFrom);
    // Also avoid each *contested* copy: one that two writers have used at the same time, according to any report.
    this.#avoided = new Set([...rivalCopies, ...log.contestedPositions()].map(copyKey));
    const previous = this.problem;
    const unresolved = conflicts.filter((conflict) => {
      const [excluded] = log.resolutionOf(conflict) ?? [];
      return excluded !== rivalBranchOf(conflict);
    });
    this.#rivals = [...new Set(unresolved.map(rivalBranchOf).map(writerName))];
    if (this.problem && this.problem !== previous)
      this.#context.log.error(
        { event: 'backup.second_writer', reason: this.problem },
        "another machine, such as a clone, has written to this store's backup; the reason field says how to exclude it",
      );
  }

  get #ownIds(): readonly string[] {
    return readOwnEntryIds(this.#context.store).map(([, id]) => id);
  }

  /** This disk's last entry that has reached the target. */
  #lastWrittenEntryId(): string | undefined {
    return this.#ownIds.findLast((id) => this.#seen.has(id));
  }

  /**
   * Adds an entry to the log. With `rival`, the id of a rival's entry, the new entry is a report. Returns false if the
   * store accepts no writes, or the target denies the write. The backup then continues without the entry.
   */
  async #addLogEntry(target: BackupTarget, continuesFrom: CopyEnd, rival?: string): Promise<boolean> {
    const { store, clusterClock } = this.#context;
    if (this.#pendingId === undefined || this.#seen.has(this.#pendingId)) this.#pendingId = this.#random.id(ID_LENGTH);
    const id = this.#pendingId;
    try {
      await store.queue.updateFirst((view) => {
        const all = readOwnEntryIds(view).filter(([, one]) => one !== id);
        const oldest = all.filter(([name]) => name === this.#targetName).at(-IDS_PER_TARGET_MAX);
        const kept = [...all.filter((one) => one !== oldest), [this.#targetName, id]].slice(-IDS_TOTAL_MAX);
        return {
          writes: [],
          metadataEntries: new Map([[WRITERS_ENTRY, JSON.stringify(kept)]]),
          // This lets the update succeed on a full disk.
          leadsToRemoval: true,
          result: undefined,
        };
      });
    } catch (error) {
      if (error instanceof StoreFullError || error instanceof StoreFailedError) return false;
      throw error;
    }
    const entry = {
      id,
      parent: this.#lastWrittenEntryId(),
      rival,
      atMs: Math.floor(clusterClock.wallMs()),
      continuesFrom,
    };
    const isWritten = await target
      .write(formatWriterEntryName(entry), Buffer.from('\n'))
      .then(() => true, ignoreAccessDenied);
    this.#deniedOperation = isWritten ? undefined : 'write';
    if (!isWritten) return false;
    this.#seen = new Set([...this.#seen, id]);
    this.#pendingId = undefined;
    return true;
  }
}

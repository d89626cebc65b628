import { type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import { type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';

/*
 * A cloned disk can make two machines back up as one store, with identical ids and metadata. The *writer log* in the
 * backup target reveals that.
 *
 * A *writer* is a process that backs up a store. It adds an entry before it first writes to a *copy* (a store's chain
 * of backup files, called *segments*), and records the entry's id on its disk.
 * The entry's parent is the previous entry recorded on that disk. Suppose that a disk records entry A, and is then
 * cloned. The original adds B and the clone adds C, both with parent A. The log now has two branches, like PostgreSQL's
 * timelines.
 *
 * A rollback to a snapshot also creates a branch. So B and C are a *conflict* only if one of the two processes was
 * still running and saw the other's entry appear. It then adds a *report*: an entry that names the other as its
 * `rival`. An operator resolves the conflict with an *exclusion*: an object that says which branch a restore must
 * ignore and which it keeps.
 */

const WRITERS_PREFIX = 'writers/';
const NO_ID = '0';
const ENTRY_PATTERN = /^writers\/([^/]+)\/(\d+)-(\w+)-(\w+)-(\w+)-(\d+)-(\d+)-(\d+)$/;
const EXCLUSION_PATTERN = /^writers\/[^/]+\/excluded-(\d+)-(\w+)-(\w+)$/;

/** Where a copy ends: its number (`copy`), last sequence (`upTo`) and time. The last two are 0 if it has no segment. */
export type CopyEnd = Pick<SegmentName, 'store' | 'copy' | 'upTo' | 'atMs'>;

/** An entry of the log. All fields are encoded in its object's name, so one listing reads the whole log. */
export interface WriterEntry {
  readonly id: string;
  readonly parent: string | undefined;
  /** Set if this entry reports a conflict with the entry that has this id. */
  readonly rival: string | undefined;
  readonly atMs: number;
  /** Where the writer's copy ended when the entry was added. The writer's next segment follows that position. */
  readonly continuesFrom: CopyEnd;
}

/** The first entries of two branches that were written concurrently. */
export type Conflict = readonly [WriterEntry, WriterEntry];

interface Exclusion {
  readonly name: string;
  /**
   * Of several exclusions for one conflict, the one with the highest number applies. So a mistake can be corrected
   * without permission to delete objects.
   */
  readonly number: number;
  readonly ids: readonly [excluded: string, kept: string];
}

const conflictKey = (conflict: Conflict): string =>
  conflict
    .map(({ id }) => id)
    .sort()
    .join();

/** A `catch` handler that ignores a denied request. A bucket's credentials may not cover the log. */
export function ignoreAccessDenied(error: unknown): undefined {
  if (error instanceof BackupTargetError && error.problem === 'DENIED') return undefined;
  throw error;
}

export function formatWriterEntryName({ id, parent = NO_ID, rival = NO_ID, atMs, continuesFrom }: WriterEntry): string {
  return `${WRITERS_PREFIX}${continuesFrom.store}/${[atMs, id, parent, rival, continuesFrom.copy, continuesFrom.upTo, continuesFrom.atMs].join('-')}`;
}

export const isWriterEntry = (name: string): boolean => ENTRY_PATTERN.test(name) || EXCLUSION_PATTERN.test(name);

function parseEntry(name: string): WriterEntry | undefined {
  const [, store, atMs, id, parent, rival, copy, upTo, afterMs] = ENTRY_PATTERN.exec(name) ?? [];
  if (id === undefined) return undefined;
  return {
    id,
    parent: parent === NO_ID ? undefined : parent,
    rival: rival === NO_ID ? undefined : rival,
    atMs: Number(atMs),
    continuesFrom: {
      store: store as StoreId,
      copy: Number(copy),
      upTo: Number(upTo) as Sequence,
      atMs: Number(afterMs),
    },
  };
}

/** The name that operators see for the branch that starts with this entry. */
export const writerName = ({ id, continuesFrom }: WriterEntry): string => `${storeNameOf(continuesFrom.store)}@${id}`;

export const copyKey = ({ store, copy }: Pick<CopyEnd, 'store' | 'copy'>): string => `${store}/${copy}`;

/** Whether `one` comes after `other` in the same copy. */
export const isAfter = (one: CopyEnd, other: CopyEnd): boolean =>
  one.store === other.store && one.copy === other.copy && (one.upTo - other.upTo || one.atMs - other.atMs) > 0;

export class WriterLog {
  /** Oldest first. */
  readonly entries: readonly WriterEntry[];
  readonly #byId: ReadonlyMap<string | undefined, WriterEntry>;
  /** Sorted by number. */
  readonly #exclusions: readonly Exclusion[];

  private constructor(entries: readonly WriterEntry[], exclusions: readonly Exclusion[]) {
    this.#exclusions = exclusions;
    this.entries = entries;
    this.#byId = new Map(entries.map((entry) => [entry.id, entry]));
  }

  /**
   * Reads the entries of one store, or of all stores.
   * @throws BackupTargetError
   */
  static async read(target: BackupTarget, store?: StoreName): Promise<WriterLog> {
    const entries: WriterEntry[] = [];
    const exclusions: Exclusion[] = [];
    for await (const { name } of target.list(store ? `${WRITERS_PREFIX}${store}.` : WRITERS_PREFIX)) {
      const entry = parseEntry(name);
      if (entry) entries.push(entry);
      const [, number, excluded, kept] = EXCLUSION_PATTERN.exec(name) ?? [];
      if (excluded && kept) exclusions.push({ name, number: Number(number), ids: [excluded, kept] });
    }
    return new WriterLog(
      entries.sort((a, b) => a.atMs - b.atMs),
      exclusions.sort((a, b) => a.number - b.number),
    );
  }

  /** The entry with this id, followed by its ancestors. */
  ancestryOf(id: string | undefined): ReadonlySet<WriterEntry> {
    const ancestry = new Set<WriterEntry>();
    for (let one = this.#byId.get(id); one && !ancestry.has(one); one = this.#byId.get(one.parent)) ancestry.add(one);
    return ancestry;
  }

  /** This entry and all its descendants. */
  branchOf(first: WriterEntry): readonly WriterEntry[] {
    const children = Map.groupBy(this.entries, ({ parent }) => parent);
    const branch = new Set([first]);
    for (const { id } of branch) for (const child of children.get(id) ?? []) branch.add(child);
    return [...branch];
  }

  conflicts(): readonly Conflict[] {
    const conflicts = new Map<string, Conflict>();
    for (const { id, rival } of this.entries) {
      const conflict = rival && this.#forkOf(id, rival);
      if (conflict) conflicts.set(conflictKey(conflict), conflict);
    }
    return [...conflicts.values()];
  }

  /** Where the ancestries of these two entries diverge: the first entry of each branch, in the arguments' order. */
  #forkOf(id: string, otherId: string): Conflict | undefined {
    const [ancestry, other] = [this.ancestryOf(id), this.ancestryOf(otherId)];
    const one = [...ancestry].findLast((entry) => !other.has(entry));
    const otherFirst = [...other].findLast((entry) => !ancestry.has(entry));
    return one && otherFirst && [one, otherFirst];
  }

  /** The conflict with its excluded branch first, if an operator has resolved it. */
  resolutionOf(conflict: Conflict): Conflict | undefined {
    return this.#exclusions
      .map(({ ids }) => this.#forkOf(...ids))
      .findLast((fork) => fork && conflictKey(fork) === conflictKey(conflict));
  }

  /**
   * The names of the objects to create in order to exclude the branch whose `writerName` is `writer`. Each report of a
   * conflict gets its own exclusion, because an exclusion is pruned with its report, and a later report may remain.
   */
  exclusionObjectNames(writer: string): readonly string[] {
    const number = 1 + (this.#exclusions.at(-1)?.number ?? 0);
    return this.entries.flatMap(({ id, rival, continuesFrom }) => {
      const side = rival && this.#forkOf(id, rival)?.map(writerName).indexOf(writer);
      // `side` is 0 if `writer` is the branch that made this report, and 1 if it is the rival's branch.
      if (side !== 0 && side !== 1) return [];
      return `${WRITERS_PREFIX}${continuesFrom.store}/excluded-${number}-${(side === 0 ? [id, rival] : [rival, id]).join('-')}`;
    });
  }

  /**
   * The positions from which a second writer continued a copy that was still in use. For example, B is appending to
   * copy 1 when its clone C continues copy 1 from sequence 40. The *contested* position is then (copy 1, 40). `isMixed`
   * says that B had also gone beyond 40, so that the segments after 40 may come from either writer.
   */
  contestedPositions(): readonly (CopyEnd & { readonly isMixed: boolean })[] {
    return this.entries.flatMap(({ rival, continuesFrom }) => {
      const rivalStart = this.#byId.get(rival)?.continuesFrom;
      return rivalStart && copyKey(rivalStart) === copyKey(continuesFrom)
        ? { ...rivalStart, isMixed: isAfter(continuesFrom, rivalStart) }
        : [];
    });
  }

  /**
   * The object names of the entries that can be pruned, and of their exclusions. Pruning stops at the first entry that
   * is dated `fromMs` or later, or whose copy still has a segment in `kept`, because a gap would split a branch.
   */
  namesToPrune(kept: readonly SegmentName[], fromMs: number): readonly string[] {
    const copies = new Set(kept.map(copyKey));
    const firstNeeded = this.entries.findIndex(
      ({ atMs, continuesFrom }) => atMs >= fromMs || copies.has(copyKey(continuesFrom)),
    );
    const pruned = this.entries.slice(0, Math.max(0, firstNeeded));
    const exclusions = this.#exclusions.filter(({ ids }) => pruned.some(({ id }) => ids.includes(id)));
    return [...pruned.map(formatWriterEntryName), ...exclusions.map(({ name }) => name)];
  }
}

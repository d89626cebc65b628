import { type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import type { BackupTarget } from '../../ports/backup-target.ts';

/*
 * A clone has every id and note of its original, so only their behaviour tells them apart. Each process adds an entry to the target before
 * it first writes to a copy, and names the last entry that its disk remembers. The entries form a tree, like PostgreSQL's timelines. A
 * rollback makes a branch too. It is a *conflict* only if a running process has seen an entry of another disk appear.
 */

const WRITERS = 'writers/';
const NONE = '0';
const NAME = /^writers\/([^/]+)\/(\d+)-(\w+)-(\w+)-(\w+)-(\d+)-(\d+)-(\d+)$/;

/** The last segment of a copy. `upTo` and `atMs` are 0 if it has none. */
export type CopyEnd = Pick<SegmentName, 'store' | 'copy' | 'upTo' | 'atMs'>;

/** The name of its object has all of this, so one listing reads the log. */
export interface WriterEntry {
  readonly id: string;
  readonly parent: string | undefined;
  /** Set if this entry reports a conflict with the one that has this id. */
  readonly rival: string | undefined;
  readonly atMs: number;
  /** Where the writer continues. */
  readonly after: CopyEnd;
}

/** The first entries of two branches that were written at the same time. */
export type Conflict = readonly [WriterEntry, WriterEntry];

export function entryName({ id, parent = NONE, rival = NONE, atMs, after }: WriterEntry): string {
  return `${WRITERS}${after.store}/${[atMs, id, parent, rival, after.copy, after.upTo, after.atMs].join('-')}`;
}

export const isWriterEntry = (name: string): boolean => NAME.test(name);

function parseEntry(name: string): WriterEntry | undefined {
  const [, store, atMs, id, parent, rival, copy, upTo, afterMs] = NAME.exec(name) ?? [];
  if (id === undefined) return undefined;
  return {
    id,
    parent: parent === NONE ? undefined : parent,
    rival: rival === NONE ? undefined : rival,
    atMs: Number(atMs),
    after: { store: store as StoreId, copy: Number(copy), upTo: Number(upTo) as Sequence, atMs: Number(afterMs) },
  };
}

/** What operators call the branch that begins with this entry. */
export const writerName = ({ id, after }: WriterEntry): string => `${storeNameOf(after.store)}@${id}`;

export const copyKey = ({ store, copy }: Pick<CopyEnd, 'store' | 'copy'>): string => `${store}/${copy}`;

/** Whether `one` comes later in the same copy. */
export const isAfter = (one: CopyEnd, other: CopyEnd): boolean =>
  one.store === other.store && one.copy === other.copy && (one.upTo - other.upTo || one.atMs - other.atMs) > 0;

export class WriterLog {
  /** The oldest comes first. */
  readonly entries: readonly WriterEntry[];
  readonly #byId: ReadonlyMap<string | undefined, WriterEntry>;

  private constructor(entries: readonly WriterEntry[]) {
    this.entries = entries;
    this.#byId = new Map(entries.map((entry) => [entry.id, entry]));
  }

  /** Reads the entries of one store, or of all. @throws BackupTargetError */
  static async read(target: BackupTarget, store?: StoreName): Promise<WriterLog> {
    const entries: WriterEntry[] = [];
    for await (const { name } of target.list(store ? `${WRITERS}${store}.` : WRITERS)) {
      const entry = parseEntry(name);
      if (entry) entries.push(entry);
    }
    return new WriterLog(entries.sort((a, b) => a.atMs - b.atMs));
  }

  /** The entry with this id, and then its ancestors. */
  lineOf(id: string | undefined): ReadonlySet<WriterEntry> {
    const line = new Set<WriterEntry>();
    for (let one = this.#byId.get(id); one && !line.has(one); one = this.#byId.get(one.parent)) line.add(one);
    return line;
  }

  branchOf(first: WriterEntry): readonly WriterEntry[] {
    const children = Map.groupBy(this.entries, ({ parent }) => parent);
    const branch = new Set([first]);
    for (const { id } of branch) for (const child of children.get(id) ?? []) branch.add(child);
    return [...branch];
  }

  conflicts(): readonly Conflict[] {
    const conflicts = new Map<string, Conflict>();
    for (const { id, rival } of this.entries) {
      if (rival === undefined) continue;
      const [own, other] = [this.lineOf(id), this.lineOf(rival)];
      const [one, two] = [
        [...own].findLast((entry) => !other.has(entry)),
        [...other].findLast((entry) => !own.has(entry)),
      ];
      if (one && two) conflicts.set([one.id, two.id].sort().join(), [one, two]);
    }
    return [...conflicts.values()];
  }

  /** The places from which a rival has continued the copy of a running writer. With `isMixed`, both have added segments there. */
  contested(): readonly (CopyEnd & { readonly isMixed: boolean })[] {
    return this.entries.flatMap(({ rival, after }) => {
      const taken = this.#byId.get(rival)?.after;
      return taken && copyKey(taken) === copyKey(after) ? { ...taken, isMixed: isAfter(after, taken) } : [];
    });
  }

  /** The oldest entries, up to the first that is from `fromMs` or later, or whose copy is still kept. A gap would split a branch. */
  namesToPrune(kept: readonly SegmentName[], fromMs: number): readonly string[] {
    const copies = new Set(kept.map(copyKey));
    const firstNeeded = this.entries.findIndex(({ atMs, after }) => atMs >= fromMs || copies.has(copyKey(after)));
    return this.entries.slice(0, Math.max(0, firstNeeded)).map(entryName);
  }
}

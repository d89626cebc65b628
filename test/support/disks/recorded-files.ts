/** What of the changes that were not synced is on the disk after a power loss. */
export interface Survivors {
  /**
   * Names in a directory, and the lengths of its files, are as they were before this call: file systems keep the order of
   * these changes. Asked for each directory.
   */
  readonly journaledUpTo: () => number;
  /** How many of so many writes a sector has: always the first ones. Asked for each, because a disk writes them in any order. */
  readonly writes: (count: number) => number;
}

const ALL: Survivors = { journaledUpTo: () => Number.POSITIVE_INFINITY, writes: (count) => count };
const SECTOR_BYTES = 512;

export type Entry = RecordedFile | RecordedDirectory;

/** A directory as its last sync left it, and what was changed since. Changes have the number of their call. */
export class RecordedDirectory {
  /** As programs see them. */
  readonly names = new Map<string, Entry>();
  #synced: ReadonlyMap<string, Entry> = new Map();
  #changes: { readonly at: number; readonly name: string; readonly entry: Entry | undefined }[] = [];

  /** Adds what was there before the first call. */
  load(name: string, entry: Entry): void {
    this.names.set(name, entry);
    this.#synced = new Map(this.names);
  }

  change(at: number, name: string, entry: Entry | undefined): void {
    this.#changes.push({ at, name, entry });
    if (entry) this.names.set(name, entry);
    else this.names.delete(name);
  }

  /** Makes durable what earlier calls than this one have changed. */
  sync(before: number): void {
    this.#synced = this.afterLoss(before);
    this.#changes = this.#changes.filter(({ at }) => at >= before);
  }

  afterLoss(journaledUpTo: number): ReadonlyMap<string, Entry> {
    const names = new Map(this.#synced);
    for (const { at, name, entry } of this.#changes) {
      if (at >= journaledUpTo) break;
      if (entry) names.set(name, entry);
      else names.delete(name);
    }
    return names;
  }
}

type FileChange = { readonly at: number } & (
  | { readonly offset: number; readonly bytes: Buffer }
  | { readonly length: number }
);

/** A file, likewise. */
export class RecordedFile {
  #synced: Buffer;
  #changes: FileChange[] = [];
  /** When it was last written before the first call. `undefined` if it was written since. */
  modified: Date | undefined;

  constructor(contents: Buffer = Buffer.alloc(0), modified?: Date) {
    this.#synced = contents;
    this.modified = modified;
  }

  /** `isSynced`: this write is durable, but none before it. */
  write(at: number, offset: number, bytes: Buffer, isSynced: boolean): void {
    const change = { at, offset, bytes };
    this.#change(change);
    if (isSynced) this.#synced = changed(this.#synced, [change], ALL.journaledUpTo(), ALL);
  }

  truncate(at: number, length: number): void {
    this.#change({ at, length });
  }

  #change(change: FileChange): void {
    this.#changes.push(change);
    this.modified = undefined;
  }

  sync(before: number): void {
    const earlier = this.#changes.filter(({ at }) => at < before);
    this.#synced = changed(this.#synced, earlier, ALL.journaledUpTo(), ALL);
    this.#changes = this.#changes.slice(earlier.length);
  }

  afterLoss(journaledUpTo: number, survivors: Survivors): Buffer {
    return changed(this.#synced, this.#changes, journaledUpTo, survivors);
  }
}

function changed(synced: Buffer, changes: readonly FileChange[], journaledUpTo: number, { writes }: Survivors): Buffer {
  if (changes.length === 0) return synced;
  const ends = changes.map((change) => ('length' in change ? change.length : change.offset + change.bytes.length));
  const contents = Buffer.alloc(Math.max(synced.length, ...ends));
  synced.copy(contents);
  let { length } = synced;
  const kept = new Map<number, number>();
  for (const [index, change] of changes.entries()) {
    const isJournaled = change.at < journaledUpTo;
    if ('length' in change) {
      if (!isJournaled) break;
      contents.fill(0, change.length);
      length = change.length;
      continue;
    }
    const end = change.offset + change.bytes.length;
    if (isJournaled) length = Math.max(length, end);
    for (let from = change.offset; from < end;) {
      const sector = Math.floor(from / SECTOR_BYTES);
      const to = Math.min(end, (sector + 1) * SECTOR_BYTES);
      const count = kept.get(sector) ?? writes(changes.length);
      kept.set(sector, count);
      if (index < count) change.bytes.copy(contents, from, from - change.offset, to - change.offset);
      from = to;
    }
  }
  return contents.subarray(0, length);
}

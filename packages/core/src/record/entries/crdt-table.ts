import { KEY_PATH, type Path } from '../values/paths.ts';
import { type CrdtEntry, compareChanges } from './crdt-entry.ts';
import { CrdtPage, type PageSummary } from './crdt-page.ts';

/** A page has this many paths on average. Records depend on the number, so it must never change. */
const PAGE_PATHS = 32;

/** A stretch of a table that is being built: a page that stays as it is, or sorted changes. */
export type Piece = CrdtPage | readonly CrdtEntry[];

const NONE: readonly CrdtEntry[] = [];

/**
 * The changes of a record, sorted by `compareChanges` and cut into pages. It is immutable.
 *
 * Invariant: only the paths decide where a page begins (`startsPage`), not the history of the table. So equal changes make equal pages on
 * every replica, and a write or a merge leaves the pages alone that it does not touch.
 */
export class CrdtTable {
  static readonly EMPTY = new CrdtTable([]);

  readonly pages: readonly CrdtPage[];

  constructor(pages: readonly CrdtPage[]) {
    this.pages = pages;
  }

  /** Builds a table from pieces that follow each other in the order of their paths. */
  static of(given: readonly Piece[]): CrdtTable {
    const pieces = given.filter((piece) => piece instanceof CrdtPage || piece.length > 0);
    const pages: CrdtPage[] = [];
    let open: CrdtEntry[] = [];
    const close = (): void => {
      if (open.length > 0) pages.push(CrdtPage.of(open));
      open = [];
    };
    for (const [at, piece] of pieces.entries()) {
      if (piece instanceof CrdtPage && canReusePage(open, piece, pieces[at + 1])) {
        close();
        pages.push(piece);
        continue;
      }
      for (const change of piece instanceof CrdtPage ? piece.changes : piece) {
        if (startsPage(open.at(-1)?.path, change.path)) close();
        open.push(change);
      }
    }
    close();
    return new CrdtTable(pages);
  }

  get isEmpty(): boolean {
    return this.pages.length === 0;
  }

  /** The encoded size. */
  get bytes(): number {
    return this.pages.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** The changes of the key itself. They fill the first page. */
  get ofKey(): readonly CrdtEntry[] {
    const [first] = this.pages;
    return first?.firstPath === KEY_PATH ? first.changes : NONE;
  }

  /** The pages with the changes of all fields, or of those that begin with `root`. */
  pagesOfFields(root?: Path): readonly CrdtPage[] {
    if (root === undefined) return this.ofKey.length > 0 ? this.pages.slice(1) : this.pages;
    const after = String.fromCharCode(root.charCodeAt(0) + 1);
    return this.pages.slice(this.#pagesUpTo(root), this.#pagesUpTo(after));
  }

  /** The changes of one path. */
  at(path: Path): readonly CrdtEntry[] {
    const count = this.#pagesUpTo(path);
    return count === 0 ? NONE : (this.pages[count - 1] as CrdtPage).changes.filter((change) => change.path === path);
  }

  /** The changes of all paths below `path`, in order. */
  *below(path: Path): Generator<CrdtEntry> {
    for (let at = Math.max(0, this.#pagesUpTo(path) - 1); at < this.pages.length; at++)
      for (const change of (this.pages[at] as CrdtPage).changes) {
        if (change.path <= path) continue;
        if (!change.path.startsWith(path)) return;
        yield change;
      }
  }

  /** A table without `removed`, which must be objects that this table has given out, and with `added`. */
  with(removed: ReadonlySet<CrdtEntry>, added: readonly CrdtEntry[]): CrdtTable {
    if (removed.size === 0 && added.length === 0) return this;
    const touched = new Map<number, CrdtEntry[]>();
    const changesBeside = ({ path }: CrdtEntry): CrdtEntry[] => {
      const at = Math.max(0, this.#pagesUpTo(path) - 1);
      const kept = touched.get(at) ?? this.pages[at]?.changes.filter((change) => !removed.has(change)) ?? [];
      touched.set(at, kept);
      return kept;
    };
    for (const change of removed) changesBeside(change);
    for (const change of added) changesBeside(change).push(change);
    const pieces: Piece[] = [...this.pages];
    for (const [at, changes] of touched) pieces[at] = changes.sort(compareChanges);
    return CrdtTable.of(pieces);
  }

  /** A table with the changes that pass `isKept`. It is this table if all do. */
  filter(isKept: (change: CrdtEntry) => boolean): CrdtTable {
    return this.with(new Set(changesIn(this.pages).filter((change) => !isKept(change))), NONE);
  }

  /** How many pages begin at `path` or before it. */
  #pagesUpTo(path: Path): number {
    let [low, high] = [0, this.pages.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.pages[middle] as CrdtPage).firstPath <= path) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export function changesIn(pages: readonly CrdtPage[]): readonly CrdtEntry[] {
  const changes: CrdtEntry[] = [];
  for (const page of pages) for (const change of page.changes) changes.push(change);
  return changes;
}

/** Adds up one figure of the pages' summaries. */
export function totalOf(pages: readonly CrdtPage[], stat: Exclude<keyof PageSummary, 'finished'>): number {
  return pages.reduce((sum, { summary }) => sum + summary[stat], 0);
}

/** Whether a page can stay as it is between the changes before it and the next piece. Two pages always have a border between them. */
function canReusePage(before: readonly CrdtEntry[], page: CrdtPage, next: Piece | undefined): boolean {
  if (before.length > 0 && !startsPage(before.at(-1)?.path, page.firstPath)) return false;
  return !next || next instanceof CrdtPage || startsPage(page.firstPath, (next[0] as CrdtEntry).path);
}

/** A page begins where the type of object changes, and at paths whose hash says so. */
function startsPage(previous: Path | undefined, path: Path): boolean {
  if (previous === undefined || previous[0] !== path[0]) return true;
  if (previous === path) return false;
  let hash = 0;
  for (let at = 0; at < path.length; at++) hash = Math.imul(hash ^ path.charCodeAt(at), 0x2c1b3c6d) + (hash >>> 17);
  return (Math.imul(hash ^ (hash >>> 15), 0x297a2d39) >>> 16) % PAGE_PATHS === 0;
}

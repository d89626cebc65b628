// A client can read counter fields in one region, and write the object back in another region that has not received those
// counts yet. The store there cannot mark the counts as replaced in the usual way, because a context has only the digests
// of their paths. It writes *early marks* instead, whose paths consist of those digests. Readers apply early marks to the
// counts once the counts arrive (rule 4 of docs/internals/changes.md).

import { covers } from '../causality/version-vector.ts';
import { digestOfText, NO_DIGEST } from '../values/digests.ts';
import type { Path } from '../values/paths.ts';
import { lastMarkOf, liveCounts } from './counts.ts';
import { byPath, type Count, type CrdtEntry, type Mark } from './crdt-entry.ts';
import { type CrdtTable, changesIn } from './crdt-table.ts';
import type { Sibling } from './record.ts';

/** The path prefix of early marks. It sorts before the roots of all objects. */
const EARLY_ROOT = '#';
const NONE: readonly Mark[] = [];

/** Used in place of a digest: the client has seen all counts of a store up to some write, and its context has no totals for them. */
export const ALL_FIELDS = NO_DIGEST;

export function earlyPathOf(digest: number): Path {
  return EARLY_ROOT + digest;
}

export function isEarlyPath(path: Path): boolean {
  return /^#(?:0|[1-9]\d{0,14})$/.test(path);
}

/** The digest by which contexts identify the path of a field. */
export function digestOfPath(path: Path): number {
  return path.startsWith(EARLY_ROOT) ? Number(path.slice(1)) : digestOfText(path);
}

/** Resolves a table's early marks to ordinary marks, at the paths of the counts that have arrived since. */
export function resolvedMarks(table: CrdtTable): readonly Mark[] {
  if (!table.pages[table.ofKey.length > 0 ? 1 : 0]?.firstPath.startsWith(EARLY_ROOT)) return NONE;
  const pages = table.pagesOfFields().filter(({ summary }) => summary.tallies > 0);
  return [...byPath(changesIn(pages))].flatMap((group) =>
    group.flatMap((change) => (change.kind === 'count' && markFor(change, group, table)) || []),
  );
}

/**
 * The marks that puts and deletes imply under last-writer-wins. Such a write replaces only what its store has. Its
 * context has no total for a count that was already gone at the store where the client read, so it leaves no early
 * mark either. But merging an older record may still reintroduce that count.
 */
export function impliedMarks(siblings: readonly Sibling[], table: CrdtTable): readonly Mark[] {
  const writeOver = ({ dot }: CrdtEntry): Sibling | undefined =>
    siblings.find(({ causal }) => causal && covers(causal.seen, dot));
  // Every edit leaves a key-level change, so no field page is decoded unless such a change has arrived late.
  if (!table.ofKey.some((change) => change.kind !== 'mark' && writeOver(change))) return NONE;
  const tallied = changesIn(table.pagesOfFields().filter(({ summary }) => summary.tallies > 0));
  return [table.ofKey, ...byPath(tallied)].flatMap(liveCounts).flatMap((count): readonly Mark[] => {
    const {
      path,
      total,
      dot: { store: of, sequence: upTo },
    } = count;
    const write = writeOver(count);
    return write ? [{ kind: 'mark', path, dot: write.dot, timeMs: write.timeMs, of, upTo, total }] : NONE;
  });
}

function markFor(count: Count, group: readonly CrdtEntry[], table: CrdtTable): Mark | undefined {
  const { path, dot, start } = count;
  const [withTotal, without] = [digestOfPath(path), ALL_FIELDS].map((digest) =>
    lastMarkOf(dot.store, table.at(earlyPathOf(digest))),
  );
  const mark = without && without.upTo > (withTotal?.upTo ?? 0) ? withTotalOf(count, without) : withTotal;
  const isNewer = mark && mark.upTo >= start && mark.upTo > (lastMarkOf(dot.store, group)?.upTo ?? 0);
  return isNewer ? { ...mark, path } : undefined;
}

function withTotalOf({ dot, total, earlier }: Count, mark: Mark): Mark {
  if (dot.sequence <= mark.upTo) return { ...mark, upTo: dot.sequence, total };
  const seen = earlier.findLast(({ sequence }) => sequence <= mark.upTo);
  return seen ? { ...mark, total: seen.total } : { ...mark, total, isInexact: true };
}

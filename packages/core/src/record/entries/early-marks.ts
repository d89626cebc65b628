// A *count* is one store's share of a counter. A write that replaces a count leaves a *mark* at the count's path, with
// the amount that readers must subtract. If store A has added 5 and the client saw 3, the mark is 3, so 2 survive.
// A mark names the count's store (`countStore`), and the sequence of the last increment that it covers (`upTo`).
//
// A client can read counter fields in one region, and write the object back in another region that has not received
// those counts yet. The store there cannot write ordinary marks, because the client's context has only the digests of
// the paths. It writes *early marks* instead, whose paths consist of those digests. Readers apply early marks to the
// counts once the counts arrive (rule 4 of docs/internals/changes.md).

import { covers } from '../causality/version-vector.ts';
import { digestOfText, NO_DIGEST } from '../values/digests.ts';
import type { Path } from '../values/paths.ts';
import { lastMarkOf, liveCounts } from './counts.ts';
import { type Count, type CrdtEntry, groupByPath, type Mark } from './crdt-entry.ts';
import { type CrdtTable, decodePageChanges } from './crdt-table.ts';
import type { Sibling } from './record.ts';

/** The path prefix of early marks. It sorts before the paths of all fields, which begin with a letter. */
const EARLY_ROOT = '#';
const NONE: readonly Mark[] = [];

/**
 * Used in place of a digest, for an early mark that applies to every field. The client has seen all counts of a store
 * up to some write, but its context has no totals for them.
 */
export const ALL_FIELDS = NO_DIGEST;

export function earlyMarkPathOf(digest: number): Path {
  return EARLY_ROOT + digest;
}

export function isEarlyMarkPath(path: Path): boolean {
  return /^#(?:0|[1-9]\d{0,14})$/.test(path);
}

/** The digest by which contexts identify the path of a field. */
export function digestOfPath(path: Path): number {
  return path.startsWith(EARLY_ROOT) ? Number(path.slice(1)) : digestOfText(path);
}

/** Resolves a table's early marks to ordinary marks, at the paths of the counts that have arrived since. */
export function resolveEarlyMarks(table: CrdtTable): readonly Mark[] {
  // The table's changes (CRDT entries) are sorted by path and split into pages. Early marks sort before all fields, so
  // if there are any, they begin the first page after the page of key-level changes.
  if (!table.pages[table.keyLevelChanges.length > 0 ? 1 : 0]?.firstPath.startsWith(EARLY_ROOT)) return NONE;
  const pages = table.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0);
  return [...groupByPath(decodePageChanges(pages))].flatMap((group) =>
    group.flatMap((change) => (change.kind === 'count' && findEarlyMarkFor(change, group, table)) || []),
  );
}

/**
 * Under last-writer-wins, derives a mark for each count that a sibling's writer had seen (`causal.seen`), so that the
 * count is treated as fully replaced. This is needed because a put or delete in that mode replaces only the counts that
 * its store has:
 * 1. A client reads at A, where a count was already replaced, so its context has no total for the count.
 * 2. It puts at B, which never had the count. B writes neither an ordinary nor an early mark.
 * 3. An older record brings the count to B. Without a derived mark, the count would become visible.
 */
export function impliedMarks(siblings: readonly Sibling[], table: CrdtTable): readonly Mark[] {
  const findSiblingThatSaw = ({ dot }: CrdtEntry): Sibling | undefined =>
    siblings.find(({ causal }) => causal && covers(causal.seen, dot));
  // Every partial update also leaves a change at the key's own path. If no sibling's writer had seen one of those, no
  // count has arrived late, and the pages of the fields need not be decoded.
  if (!table.keyLevelChanges.some((change) => change.kind !== 'mark' && findSiblingThatSaw(change))) return NONE;
  const counterChanges = decodePageChanges(table.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0));
  return [table.keyLevelChanges, ...groupByPath(counterChanges)]
    .flatMap(liveCounts)
    .flatMap((count): readonly Mark[] => {
      const {
        path,
        total,
        dot: { store: countStore, sequence: upTo },
      } = count;
      const write = findSiblingThatSaw(count);
      return write ? [{ kind: 'mark', path, dot: write.dot, timeMs: write.timeMs, countStore, upTo, total }] : NONE;
    });
}

/**
 * The early mark that applies to a count, moved to the count's path. `undefined` if none covers more of the count than
 * the ordinary marks in `group`, the changes at that path.
 */
function findEarlyMarkFor(count: Count, group: readonly CrdtEntry[], table: CrdtTable): Mark | undefined {
  const { path, dot, start } = count;
  // Two early marks may apply: the one for this field, which has a total, and the one for all fields, which has none.
  const [withTotal, withoutTotal] = [digestOfPath(path), ALL_FIELDS].map((digest) =>
    lastMarkOf(dot.store, table.at(earlyMarkPathOf(digest))),
  );
  const mark =
    withoutTotal && withoutTotal.upTo > (withTotal?.upTo ?? 0) ? fillInMarkTotal(count, withoutTotal) : withTotal;
  // A mark that ends before the count's first increment (`start`) belongs to an earlier count of the same store.
  const isNewer = mark && mark.upTo >= start && mark.upTo > (lastMarkOf(dot.store, group)?.upTo ?? 0);
  return isNewer ? { ...mark, path } : undefined;
}

/**
 * Fills in the total of an `ALL_FIELDS` mark from the count's last few totals (`earlier`). If they do not reach back to
 * the mark, uses the current total and flags the mark as inexact.
 */
function fillInMarkTotal({ dot, total, earlier }: Count, mark: Mark): Mark {
  if (dot.sequence <= mark.upTo) return { ...mark, upTo: dot.sequence, total };
  const totalAtMark = earlier.findLast(({ sequence }) => sequence <= mark.upTo);
  return totalAtMark ? { ...mark, total: totalAtMark.total } : { ...mark, total, isInexact: true };
}

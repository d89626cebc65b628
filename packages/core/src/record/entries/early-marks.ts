// Cancels increments that reach a store after the write that replaced them (rule 4 of docs/internals/changes.md).
//
// A *count* is the sum of one store's increments of a counter. Say a client reads field `n` while store A's count is 3.
// Its context then carries that *total*, under a digest of the field's path. When the client overwrites the object, the
// write leaves a *mark* of 3 at that path, up to the sequence of A's last increment in the total (`upTo`). Readers
// subtract the mark, so if A has meanwhile counted to 5, they see the 2 increments that the client missed.
//
// If the write goes to a store that lacks the count, that store knows only the digest, and not the path. It leaves an
// *early mark* at the path `#<digest>`. Once the count has arrived, readers move the mark to the count's path.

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
 * Stands in for the digest if the context omits the totals, as it does when there are too many. Such an early mark has
 * no total. It replaces a store's increments up to `upTo`, in every field.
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
  // The table's pages are sorted by path: one page for the key itself (if it has changes), early marks, and fields.
  if (!table.pages[table.keyLevelChanges.length > 0 ? 1 : 0]?.firstPath.startsWith(EARLY_ROOT)) return NONE;
  const pages = table.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0);
  return [...groupByPath(decodePageChanges(pages))].flatMap((group) =>
    group.flatMap((change) => (change.kind === 'count' && findEarlyMarkFor(change, group, table)) || []),
  );
}

/**
 * For last-writer-wins namespaces: derives a mark that cancels each count that a sibling's writer had seen in full.
 * In that mode, a put or delete may have stored no mark for such a count:
 * 1. A client reads at A, where a count was already replaced, so its context has no total for the count.
 * 2. It puts at B, which never had the count. Without a total, B writes neither an ordinary nor an early mark.
 * 3. An older record brings the count to B, where it would become visible.
 */
export function impliedMarks(siblings: readonly Sibling[], table: CrdtTable): readonly Mark[] {
  const findSiblingThatSaw = ({ dot }: CrdtEntry): Sibling | undefined =>
    siblings.find(({ causal }) => causal && covers(causal.seen, dot));
  // An increment of a field also leaves a change at the key's own path, and arrives together with it. So the fields
  // need decoding only if a sibling's writer had seen a change at that path.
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
 * Gives an `ALL_FIELDS` mark the total that the count had at `upTo`. A count may remember its last few totals
 * (`earlier`). If they do not reach back to `upTo`, the mark gets the current total, and is flagged as inexact.
 */
function fillInMarkTotal({ dot, total, earlier }: Count, mark: Mark): Mark {
  if (dot.sequence <= mark.upTo) return { ...mark, upTo: dot.sequence, total };
  const totalAtMark = earlier.findLast(({ sequence }) => sequence <= mark.upTo);
  return totalAtMark ? { ...mark, total: totalAtMark.total } : { ...mark, total, isInexact: true };
}

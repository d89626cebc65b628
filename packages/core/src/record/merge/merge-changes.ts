// Merges the changes (CRDT entries) of two records. Each change has a `path`, which names the field that it applies to.
// A record stores its changes in a *table*, sorted by path and split into pages. The merge skips the pages that both
// records have. `own` always refers to the local record, and `theirs` to the incoming.

import { sameBytes } from '../../base/bytes.ts';
import { invariant } from '../../base/invariant.ts';
import { type CrdtEntry, compareChanges } from '../entries/crdt-entry.ts';
import type { CrdtPage } from '../entries/crdt-page.ts';
import { CrdtTable, decodePageChanges, type TableSection } from '../entries/crdt-table.ts';

/** One side of a merge. */
export interface MergeSide {
  readonly changes: CrdtTable | undefined;
  /** Whether this side has seen the write that made a change. If it has, but lacks the change, the change was replaced. */
  readonly hasSeen: (change: CrdtEntry) => boolean;
}

export interface MergedChanges {
  readonly changes: CrdtTable | undefined;
  /** Whether the result equals the local changes. */
  readonly equalsLocal: boolean;
  /** Whether the result equals the incoming changes. */
  readonly equalsIncoming: boolean;
  /** Whether the merge combined conflicting changes, which set one field to different values. */
  readonly hasFieldConflicts: boolean;
}

/**
 * Merges the changes of two records by the same rule as siblings: a change is kept if the other side has it too, or has not seen its dot.
 * This is rule 1 of docs/internals/changes.md.
 */
export function mergeChanges(local: MergeSide, incoming: MergeSide): MergedChanges {
  const outcome = { equalsLocal: true, equalsIncoming: true, hasFieldConflicts: false };
  const pieces = alignedPages(local.changes?.pages ?? [], incoming.changes?.pages ?? []).map(
    (section): TableSection => {
      if (!('own' in section)) return section;
      const merged: CrdtEntry[] = [];
      for (const [own, theirs] of paired(decodePageChanges(section.own), decodePageChanges(section.theirs))) {
        const change = (own ?? theirs) as CrdtEntry;
        invariant(
          (own ? local : incoming).hasSeen(change),
          'rule 1 of merging: a record has seen every change that it holds',
        );
        const isKept = (own && theirs) || !(own ? incoming : local).hasSeen(change);
        if (Boolean(isKept) !== Boolean(own)) outcome.equalsLocal = false;
        if (Boolean(isKept) !== Boolean(theirs)) outcome.equalsIncoming = false;
        if (!isKept) continue;
        if (!(own && theirs) && areConflicting(merged.at(-1), change)) outcome.hasFieldConflicts = true;
        merged.push(change);
      }
      return merged;
    },
  );
  if (outcome.equalsLocal) return { ...outcome, changes: local.changes };
  const changes = outcome.equalsIncoming ? incoming.changes : CrdtTable.of(pieces);
  return { ...outcome, changes: changes?.isEmpty ? undefined : changes };
}

/** A run of pages in which two tables differ, between two pages that they share. */
interface Difference {
  readonly own: CrdtPage[];
  readonly theirs: CrdtPage[];
}

/** Splits two tables, in path order, into the pages that both have and the differing runs between those pages. */
function alignedPages(own: readonly CrdtPage[], theirs: readonly CrdtPage[]): readonly (CrdtPage | Difference)[] {
  const sections: (CrdtPage | Difference)[] = [];
  let currentRun: Difference | undefined;
  for (let ownAt = 0, theirsAt = 0; ownAt < own.length || theirsAt < theirs.length;) {
    const [one, other] = [own[ownAt], theirs[theirsAt]];
    if (one && other && sameBytes(one.bytes, other.bytes)) {
      sections.push(one);
      [currentRun, ownAt, theirsAt] = [undefined, ownAt + 1, theirsAt + 1];
      continue;
    }
    if (!currentRun) {
      currentRun = { own: [], theirs: [] };
      sections.push(currentRun);
    }
    if (one && (!other || one.firstPath <= other.firstPath)) {
      currentRun.own.push(one);
      ownAt += 1;
    }
    if (other && (!one || other.firstPath <= one.firstPath)) {
      currentRun.theirs.push(other);
      theirsAt += 1;
    }
  }
  return sections;
}

/**
 * Walks two sorted lists in step, and yields each change once, as an (own, theirs) pair. Both elements
 * are set if both lists have the change.
 */
function* paired(
  own: readonly CrdtEntry[],
  theirs: readonly CrdtEntry[],
): Generator<readonly [CrdtEntry | undefined, CrdtEntry | undefined]> {
  for (let ownAt = 0, theirsAt = 0; ownAt < own.length || theirsAt < theirs.length;) {
    const [one, other] = [own[ownAt], theirs[theirsAt]];
    const order = one && other ? compareChanges(one, other) : one ? -1 : 1;
    yield [order <= 0 ? one : undefined, order >= 0 ? other : undefined];
    if (order <= 0) ownAt += 1;
    if (order >= 0) theirsAt += 1;
  }
}

/** Whether both changes set the same field, to different values. A `null` value is a removal, not a set. */
function areConflicting(one: CrdtEntry | undefined, other: CrdtEntry): boolean {
  if (one?.kind !== 'field' || other.kind !== 'field' || one.path !== other.path) return false;
  return one.value !== null && other.value !== null && !sameBytes(one.value, other.value);
}

// Puts and deletes of keys that have changes. Those of other keys are simpler: causality/update.ts.

import { type Context, hasSeen, vectorBeyond } from '../causality/context.ts';
import type { VersionedRecord } from '../causality/record.ts';
import type { Total } from '../causality/totals.ts';
import { type NewValue, seenOf, type Writing } from '../causality/update.ts';
import { covers, descends } from '../causality/version-vector.ts';
import { digestOfText } from '../objects/digests.ts';
import { KEY_PATH, type Path } from '../objects/paths.ts';
import { LIFETIME, plainOf } from '../released/sibling-kinds.ts';
import { nameOf } from '../shown/key-parts.ts';
import type { ShownKey } from '../shown/shown-key.ts';
import { wholeValuesOf } from '../shown/whole-values.ts';
import { changesIn } from './change-table.ts';
import { Draft, type WriteRules } from './draft.ts';
import { withUnseenFields } from './left-alone.ts';
import { byPath, type Count, expiryOfEnd, type RecordChange } from './record-change.ts';

/** Writes a value or a tombstone in place of the values and changes that `context` has seen, or of all if there is none. */
export function overwrite(
  key: ShownKey,
  context: Context | undefined,
  value: NewValue,
  writing: Writing,
  rules: WriteRules,
): VersionedRecord {
  const draft = new Draft(key, writing, rules);
  const seen = seenOf(key.record, context, key.showing.isLww);
  if (key.showing.isLww) hideLosers(draft, context, seen);

  replaceAt(draft, KEY_PATH, draft.ofKey, seen);
  for (const group of byPath(changesIn(key.parts.table.pagesOfFields())))
    replaceAt(draft, (group[0] as RecordChange).path, group, seen);

  // Tombstones go even if the context has not seen them, as in `updateRecord`.
  const kept = draft.siblings.filter(
    (sibling) => !hasSeen(seen, sibling.dot) && (sibling.contentType === LIFETIME || plainOf(sibling).body !== null),
  );
  const expiresAtMs = value.body ? value.expiresAtMs : formerExpiryOf(key);
  const written =
    context && key.values.some(({ object }) => object)
      ? withUnseenFields(value, seen, key.parts.table, rules.packing)
      : value;
  draft.siblings = [{ dot: writing.dot, timeMs: draft.timeMs, ...written, expiresAtMs }, ...kept];
  return draft.result(seen.vector);
}

/** Whether the client has seen a part of a count in a field, and its context does not say how much. */
export function hasSeenUnknownPart({ parts }: ShownKey, context: Context): boolean {
  const pages = parts.table.pagesOfFields().filter(({ summary }) => summary.tallies > 0);
  return changesIn(pages).some(
    (change) => change.kind === 'count' && !covers(context.vector, change.dot) && isTakenWhole(change, context),
  );
}

function replaceAt(draft: Draft, path: Path, changes: readonly RecordChange[], seen: Context): void {
  const isReplaced = (change: RecordChange): boolean =>
    covers(seen.vector, change.dot) || (change.kind === 'count' && isTakenWhole(change, seen));
  draft.drop(changes.filter(isReplaced));
  if (path !== KEY_PATH && changes.every(({ kind }) => kind === 'field')) return;
  for (const [store, total] of totalsAt(path, seen) ?? []) draft.mark(path, store, total);
  for (const change of changes) {
    const total = change.kind === 'count' && !isReplaced(change) ? seenTotalOf(change, seen) : undefined;
    if (total) draft.mark(path, change.dot.store, total);
  }
}

/** A count is replaced as a whole if the context has its present total, or has seen its start and has no total for it. */
function isTakenWhole(count: Count, context: Context): boolean {
  const total = seenTotalOf(count, context);
  return total ? total.sequence >= count.dot.sequence : covers(context.vector, nameOf(count));
}

/** How much of a count the client has seen, if its context says so, or the count remembers it. */
function seenTotalOf({ path, dot, earlier }: Count, context: Context): Total | undefined {
  return (
    totalsAt(path, context)?.get(dot.store) ??
    earlier.findLast(({ sequence }) => covers(context.vector, { store: dot.store, sequence }))
  );
}

function totalsAt(path: Path, { totals, fieldTotals }: Context): Context['totals'] {
  return path === KEY_PATH ? totals : fieldTotals?.get(digestOfText(path));
}

/** The ledger gets the replaced values that had lost, and the winner if the writer may have read another (see `hiddenBy`). */
function hideLosers(draft: Draft, context: Context | undefined, seen: Context): void {
  const { record, values, parts } = draft.key;
  const [winner] = values;
  if (!winner) return;
  const isWinnerKnown = !context || (hasSeen(context, winner.dot) && descends(record.vector, vectorBeyond(context)));
  if (isWinnerKnown && values.length === 1 && parts.stamps.length === 0) return;
  draft.hide(
    wholeValuesOf(draft.key)
      .slice(isWinnerKnown ? 1 : 0)
      .filter(({ dot }) => hasSeen(seen, dot)),
  );
}

/** When the key would have ended without the delete. Increments that the delete has not seen end then too. */
function formerExpiryOf({ parts, values }: ShownKey): number | null {
  const [winner] = values;
  if (winner) return winner.expiresAtMs;
  return parts.ends.length > 0 ? expiryOfEnd(Math.max(...parts.ends)) : null;
}

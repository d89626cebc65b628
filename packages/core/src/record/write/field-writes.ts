// Writes an edit of an object's fields into a record. docs/internals/changes.md has the rules.
//
// A put stores a whole object, say `{"a":1,"b":2}`: a *stored value*. An edit that sets `a` to 3 does not replace that
// value, because it would then conflict with a concurrent edit of `b`. It adds a *change* (a CRDT entry) for the field
// `a`, and readers see `{"a":3,"b":2}`. Concurrent puts leave several stored values, of which one is the *winner*.
// A change lists in `seenValueDots` the stored values whose field it overrides.
//
// Three things keep a record from growing with every edit:
// - A change replaces the earlier changes of its field, and keeps only a bounded history of them.
// - The old content of a removed field, or of a large overwritten one, is *blanked*: the stored value gets a short
//   placeholder instead. The change must hide that placeholder from then on.
// - Old removals that hide nothing are dropped.

import { compareDots, sameDot } from '../causality/dot.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { FieldStep } from '../edits/field-plan.ts';
import { type CrdtEntry, type FieldEntry, NEVER } from '../entries/crdt-entry.ts';
import { decodePageChanges, sumPageStat } from '../entries/crdt-table.ts';
import { isOrdinarySibling } from '../legacy/sibling-kinds.ts';
import type { ResolvedObject } from '../objects/resolved-object.ts';
import { originalContentType, uncompressedSizeOf } from '../values/compressed-value.ts';
import { digestOfJson, NO_DIGEST, UNKNOWN_DIGEST } from '../values/digests.ts';
import { EMPTY_OBJECT } from '../values/json-members.ts';
import { legacyCollectionTypeOf, type ObjectType } from '../values/object-types.ts';
import { buildFieldPath, childNameInPath, type Path, parseFieldPath, rootPathOf } from '../values/paths.ts';
import { blankFields, readStoredFields } from '../values/stored-fields.ts';
import { CONTEXT_TALLIES_MAX } from '../view/contexts.ts';
import { hasUnpreservedContent, losersOf } from '../view/hidden-values.ts';
import { uncompressedRecordSize } from '../view/key-parts.ts';
import type { KeyView, StoredValue } from '../view/key-view.ts';
import { type WholeValue, wholeValuesOf } from '../view/whole-values.ts';
import { addCount } from './add-count.ts';
import type { Draft } from './draft.ts';

/**
 * If one edit adds a field and another removes it, no stored value has that field, so the removal hides nothing: it is
 * *spare*. It matters only if a concurrent put has the field, which is rare for a hash or set. A record keeps this many
 * recent spare removals, and drops the rest when it has twice as many.
 */
export const SPARE_REMOVALS_KEPT: Readonly<Record<ObjectType, number>> = { json: 256, hash: 32, set: 32 };
/**
 * The length of the history (`buildFieldHistory`) that a field of a JSON object retains, at about ten bytes per entry.
 * `EARLIER_MAX_IF_LARGE` applies instead if the record's table of changes takes `SMALL_TABLE_BYTES` or more.
 */
const EARLIER_MAX = 64;
const EARLIER_MAX_IF_LARGE = 3;
const SMALL_TABLE_BYTES = 16 * 1024;
/**
 * An overwritten field of at least this size is blanked in the stored value. For a smaller field,
 * rewriting the value costs more than it saves.
 */
const BLANKED_FROM_BYTES = 256;
/**
 * The largest record whose conflict losers an edit saves to the ledger (`findOverwrittenLosers`). Each loser is saved
 * as a whole object, and every later write carries the ledger.
 */
const LEDGER_RECORD_BYTES_MAX = 32 * 1024;

type SetStep = Extract<FieldStep, { kind: 'set' }>;

/**
 * Adds the changes for an edit's steps to `draft`, the key's next record. The steps were planned on `object`, the
 * winner, but also apply to the key's other objects of the same type (`others`). Each step concerns one field:
 * - A `count` step increments the field.
 * - A `set` step replaces the field's content, `before`, with `value`. Without a `value`, it removes the field.
 */
export function writeFields(draft: Draft, object: ResolvedObject, steps: readonly FieldStep[]): void {
  const { key } = draft;
  const { dot, incarnation } = draft.writeStamp;
  const others = key.values.slice(1).flatMap((value) => {
    const other = key.objectOf(value);
    return typeof other === 'object' && other.type === object.type ? { object: other, dot: value.dot } : [];
  });
  const objects = [object, ...others.map((other) => other.object)];
  const setSteps = steps.filter((step): step is SetStep => step.kind === 'set');
  const pathsToBlank = setSteps.filter(({ value, before }) => !value || isLarge(before)).map(({ path }) => path);
  // For each object, winner first: the content that its stored value has at those paths.
  const stored = objects.map((one) => readStoredFields(one, pathsToBlank));
  const storedDots = key.values.flatMap(({ sources }) => sources.map(({ dot }) => dot));

  const pages = key.parts.table.pagesOfFields();
  // A put replaces only the increments that its client saw, so a context carries the totals that the client read. If
  // the object has too many counters for a context, `addCount` keeps their recent totals in the record instead.
  const hasManyCountsAndMarks = sumPageStat(pages, 'countsAndMarks') > CONTEXT_TALLIES_MAX;
  const historyLengthMax =
    object.type !== 'json' ? 0 : key.parts.table.bytes < SMALL_TABLE_BYTES ? EARLIER_MAX : EARLIER_MAX_IF_LARGE;
  // A `place` is a field's position in insertion order, counted from 1. A removal has none, and stores 0.
  let lastPosition = pages.reduce((max, { summary }) => Math.max(max, summary.lastPlace), 0);
  const spareRemovals: FieldEntry[] = [];
  const writtenPaths = new Set<Path>();
  // Whether this or an earlier edit has replaced the winner's stored content at `path`. If that was an object, its
  // members are hidden already, whether or not this store has blanked them.
  const isReplaced = (path: Path): boolean =>
    writtenPaths.has(path) || (storedDots[0] !== undefined && wasReplaced(storedDots[0], draft.changesAt(path)));
  for (const step of steps) {
    const { path } = step;
    const changesAtPath = draft.changesAt(path);
    const position = step.kind === 'set' && !step.value ? 0 : (positionAmong(changesAtPath) ?? ++lastPosition);
    if (step.kind === 'count') {
      addCount(draft, path, step.by, { place: position, endMs: NEVER, session: EMPTY_VECTOR }, hasManyCountsAndMarks);
      continue;
    }
    // A field that is already missing may still be in conflict, if a removal won that conflict.
    const isAbsentWithoutConflict =
      step.before === undefined && others.length === 0 && !changesAtPath.some(({ kind }) => kind === 'field');
    // Removing a field that is absent and not in conflict needs no change. The exception is a field that the stored
    // value still has: it is about to be blanked, so a change must hide it, unless one on an enclosing object does.
    if (
      !step.value &&
      isAbsentWithoutConflict &&
      (!stored[0]?.has(path) || enclosingPaths(object.type, path).some(isReplaced))
    )
      continue;
    writtenPaths.add(path);
    draft.drop(changesAtPath);
    // To set `a.x`, an edit first sets `a` to `EMPTY_OBJECT` if the winner has no object there. A sibling value that
    // already has `a: {y: 1}` must keep `y`, so the change does not list that sibling in `seenValueDots`.
    const valuesWithObject =
      step.value === EMPTY_OBJECT ? others.filter((other) => other.object.hasObjectAt(path)) : [];
    // Writing `a` normally drops the changes `below` it, such as those of `a.y`. But if `a` was missing, the new object
    // may merge with the `a` of a concurrent put. An earlier removal of `a.y` must then stay, to hide that put's `y`.
    const isNewObject = step.value === EMPTY_OBJECT && step.before === undefined;
    const mustStay = (one: CrdtEntry): boolean => isNewObject && one.kind === 'field' && !one.value;
    const below =
      object.type === 'json' && valuesWithObject.length === 0
        ? [...key.parts.table.below(path)].filter((one) => !draft.isDropped(one) && !mustStay(one))
        : [];
    draft.drop(below);
    const removesUnstoredField = !step.value && !stored.some((fields) => fields.has(path));
    const change: FieldEntry = {
      kind: 'field',
      path,
      dot,
      timeMs: draft.timeMs,
      incarnation,
      value: step.value,
      place: position,
      // The digest of the field's content before this change. `NO_DIGEST` stands for a missing field.
      previousDigest: valuesWithObject.length > 0 ? NO_DIGEST : digestOfJson(object.jsonOf(step.before)),
      earlier: buildFieldHistory(changesAtPath, below, historyLengthMax),
      seenValueDots:
        valuesWithObject.length > 0
          ? storedDots.filter(
              (dot) => wasReplaced(dot, changesAtPath) || !valuesWithObject.some((other) => sameDot(other.dot, dot)),
            )
          : storedDots,
      removesUnstoredField,
    };
    if (removesUnstoredField) spareRemovals.push(change);
    else draft.add(change);
  }
  const keptRemovals = spareRemovals.slice(-SPARE_REMOVALS_KEPT[object.type]);
  for (const change of keptRemovals) draft.add(change);
  if (keptRemovals.length > 0) dropSpareRemovals(draft, objects, keptRemovals.length);
  blankStored(draft, object, stored[0] as ReadonlyMap<Path, Uint8Array>);
}

/**
 * Whether a change has replaced a stored value's content in this field. That content may be blanked,
 * so it must never become visible again.
 */
function wasReplaced(value: CrdtEntry['dot'], changesAtPath: readonly CrdtEntry[]): boolean {
  return changesAtPath.some(
    (change) => change.kind === 'field' && change.seenValueDots.some((dot) => sameDot(dot, value)),
  );
}

/** The paths of the objects that enclose a field, excluding the root object. */
function enclosingPaths(type: ObjectType, path: Path): readonly Path[] {
  const paths: Path[] = [];
  for (
    let enclosingPath = rootPathOf(type);
    enclosingPath !== path;
    enclosingPath += childNameInPath(enclosingPath, path)
  )
    paths.push(enclosingPath);
  return paths.slice(1);
}

function isLarge(before: SetStep['before']): boolean {
  return before !== undefined && (!(before instanceof Uint8Array) || before.length >= BLANKED_FROM_BYTES);
}

/**
 * Builds a new change's history (`earlier`): for each change that it replaces, oldest first, the dot and a digest of
 * the content that was overwritten. A put does not say which fields its client has changed, and the history reveals it.
 * Say that edits take a field from 1 to 2 to 3, and a put that has seen neither edit has 1 there. The first edit
 * overwrote a 1, so the put has left the field unchanged, and 3 stays.
 *
 * A history longer than `countMax` is shortened in the middle: it keeps its first entry and its latest ones. Of the
 * entries in between, only the last dot per store remains, which still reveals whether a put has missed any of them.
 * Concurrent changes, counts, and the changes `below` the field are always reduced to such dots.
 */
function buildFieldHistory(
  changesAtPath: readonly CrdtEntry[],
  below: readonly CrdtEntry[],
  countMax: number,
): FieldEntry['earlier'] {
  const previousChange = changesAtPath.find((change) => change.kind === 'field');
  const others = [...changesAtPath, ...below].filter((one) => one !== previousChange && one.kind !== 'mark');
  const all = [
    ...(previousChange
      ? [...previousChange.earlier, { dot: previousChange.dot, previousDigest: previousChange.previousDigest }]
      : []),
    ...lastDotPerStore(others),
  ];
  if (all.length <= countMax) return all;
  const [from, count] = [Math.min(1, countMax), all.length - countMax + 1];
  return all.toSpliced(from, count, ...lastDotPerStore(all.slice(from, from + count)));
}

function lastDotPerStore(changes: readonly Pick<CrdtEntry, 'dot'>[]): FieldEntry['earlier'] {
  const dots = changes.map(({ dot }) => dot).sort(compareDots);
  return [...new Map(dots.map((dot) => [dot.store, { dot, previousDigest: UNKNOWN_DIGEST }])).values()];
}

/** A field keeps its position when it is written again. */
function positionAmong(changes: readonly CrdtEntry[]): number | undefined {
  const positions = changes.flatMap((change) => ('place' in change && change.place > 0 ? change.place : []));
  return positions.length > 0 ? Math.min(...positions) : undefined;
}

/**
 * Under last-writer-wins, returns the conflict losers that must be saved to the ledger before these steps destroy them.
 * Say that `size` 1 has lost a conflict to `size` 2, and a step now sets `size` to 3. That drops both earlier changes,
 * so this returns the loser: the whole object with `size` 1. A step can also destroy just a part of a loser, by setting
 * `a.x` while `a` is in conflict. The loser is then returned only if its content for `a.x` survives nowhere else.
 */
export function findOverwrittenLosers(
  key: KeyView,
  type: ObjectType,
  steps: readonly FieldStep[],
): readonly WholeValue[] {
  // Every edit of fields leaves a *stamp* in the record. Without one, no fields can be in conflict.
  if (!key.viewOptions.isLww || key.parts.stamps.length === 0) return [];
  const setSteps = steps.filter(({ kind }) => kind === 'set');
  if (setSteps.length === 0 || uncompressedRecordSize({ ...key.record, ledger: [] }) > LEDGER_RECORD_BYTES_MAX)
    return [];
  const values = wholeValuesOf(key);
  const paths = (values[0]?.conflicts ?? []).map((names) => buildFieldPath(type, names));
  if (paths.some((path) => setSteps.some((set) => path.startsWith(set.path)))) return losersOf(key, values);
  const nestedFields = setSteps
    .filter((set) => paths.some((path) => set.path.startsWith(path)))
    .map(({ path }) => parseFieldPath(path));
  return values
    .slice(1)
    .filter((one) => nestedFields.length > 0 && hasUnpreservedContent(key, one, values[0] as WholeValue, nestedFields));
}

/**
 * Drops the oldest spare removals. A value that has the removed field may have arrived after the removal was written.
 * Such a removal is kept, or the field would reappear.
 */
function dropSpareRemovals(draft: Draft, objects: readonly ResolvedObject[], addedCount: number): void {
  const { type, root } = objects[0] as ResolvedObject;
  const pages = draft.key.parts.table.pagesOfFields(root.path).filter(({ summary }) => summary.spareRemovals > 0);
  if (sumPageStat(pages, 'spareRemovals') + addedCount <= 2 * SPARE_REMOVALS_KEPT[type]) return;
  const spareRemovals = decodePageChanges(pages).filter(
    (change) => change.kind === 'field' && change.removesUnstoredField,
  );
  const oldest = spareRemovals
    .sort((one, other) => other.timeMs - one.timeMs)
    .slice(SPARE_REMOVALS_KEPT[type] - addedCount);
  const paths = oldest.map(({ path }) => path);
  const stored = objects.map((object) => readStoredFields(object, paths));
  draft.drop(oldest.filter(({ path }) => !stored.some((fields) => fields.has(path))));
}

/**
 * Blanks `fields` in the winner's stored value, so that their bytes are eventually erased from disk. Values in the
 * special formats of release 0.3.0 (not *ordinary*, or *legacy*) are left as they are.
 */
function blankStored(draft: Draft, object: ResolvedObject, fields: ReadonlyMap<Path, Uint8Array>): void {
  const source = draft.key.values[0]?.sources[0];
  const stored = source && (draft.siblings.find(({ dot }) => sameDot(dot, source.dot)) as StoredValue | undefined);
  if (!stored || !isOrdinarySibling(stored) || legacyCollectionTypeOf(originalContentType(stored))) return;
  const body = blankFields(object, fields);
  if (!body || body.length >= uncompressedSizeOf(stored)) return;
  const { body: compressed, contentType } = draft.rules.compression.compress({
    body,
    contentType: originalContentType(stored),
  });
  draft.siblings = draft.siblings.map((sibling) =>
    sibling === stored ? { ...stored, body: compressed, contentType } : sibling,
  );
}

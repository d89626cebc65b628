// Turns the steps of an edit into field changes (CRDT entries), and keeps their number bounded (docs/internals/changes.md, "Size").
// A change hides the field's content in the stored values that it lists in `over`. If that content was removed or is
// large, the write also *blanks* it: replaces it with a placeholder in the stored value, to free its space.
// An increment is stored as a *count*, one store's sum of increments. A *mark* records how much of a count was
// replaced.

import { compareDots, sameDot } from '../causality/dot.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { FieldStep } from '../edits/field-plan.ts';
import { type CrdtEntry, type FieldEntry, NEVER } from '../entries/crdt-entry.ts';
import { changesIn, totalOf } from '../entries/crdt-table.ts';
import { isPlain } from '../legacy/sibling-kinds.ts';
import type { ShownObject } from '../objects/shown-object.ts';
import { plainBytesOf, typeOfValue } from '../values/compressed-value.ts';
import { digestOfJson, NO_DIGEST, UNKNOWN_DIGEST } from '../values/digests.ts';
import { EMPTY_OBJECT } from '../values/json-members.ts';
import { legacyCollectionOf, type ObjectType } from '../values/object-types.ts';
import { nameBelow, namesIn, type Path, pathOf, rootOf } from '../values/paths.ts';
import { blanked, storedAt } from '../values/stored-fields.ts';
import { CONTEXT_TALLIES_MAX } from '../view/contexts.ts';
import { hasOnlyCopy, losersOf } from '../view/hidden-values.ts';
import { plainBytesIn } from '../view/key-parts.ts';
import type { ShownKey, StoredValue } from '../view/shown-key.ts';
import { type WholeValue, wholeValuesOf } from '../view/whole-values.ts';
import { addCount } from './add-count.ts';
import type { Draft } from './draft.ts';

/**
 * The number of recent spare removals (removals of fields that no value has) that a record keeps. It drops the rest when
 * it has twice as many. They matter only to a concurrent put, which is rare for a hash or set.
 */
export const SPARE_REMOVALS_KEPT: Readonly<Record<ObjectType, number>> = { json: 256, hash: 32, set: 32 };
/**
 * The number of earlier changes that a field of a JSON object retains, at about ten bytes each. They reveal whether a put has
 * left the field unchanged. Fewer are retained if the object's changes take `SMALL_TABLE_BYTES` or more.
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
 * A losing version whose field is written again goes to the ledger as a whole object, but only if the
 * record is at most this large, because every write carries the ledger.
 */
const LEDGER_RECORD_BYTES_MAX = 32 * 1024;

type SetStep = Extract<FieldStep, { kind: 'set' }>;

/**
 * Writes the steps as field changes. `object` is the object that the steps were planned on. The
 * changes also apply to the key's other values of that type.
 */
export function writeFields(draft: Draft, object: ShownObject, steps: readonly FieldStep[]): void {
  const { key } = draft;
  const { dot, incarnation } = draft.writing;
  const others = key.values.slice(1).flatMap((value) => {
    const other = key.objectOf(value);
    return typeof other === 'object' && other.type === object.type ? { object: other, dot: value.dot } : [];
  });
  const objects = [object, ...others.map((other) => other.object)];
  const sets = steps.filter((step): step is SetStep => step.kind === 'set');
  const pathsToBlank = sets.filter(({ value, before }) => !value || isLarge(before)).map(({ path }) => path);
  const stored = objects.map((one) => storedAt(one, pathsToBlank));
  const over = key.values.flatMap(({ sources }) => sources.map(({ dot }) => dot));

  const pages = key.parts.table.pagesOfFields();
  const hasManyCountsAndMarks = totalOf(pages, 'tallies') > CONTEXT_TALLIES_MAX;
  const earlierMax =
    object.type !== 'json' ? 0 : key.parts.table.bytes < SMALL_TABLE_BYTES ? EARLIER_MAX : EARLIER_MAX_IF_LARGE;
  let lastPlace = pages.reduce((last, { summary }) => Math.max(last, summary.lastPlace), 0);
  const spare: FieldEntry[] = [];
  const written = new Set<Path>();
  // The members of a replaced object are gone, whether or not this store has blanked them.
  const isReplaced = (path: Path): boolean =>
    written.has(path) || (over[0] !== undefined && wasReplaced(over[0], draft.at(path)));
  for (const step of steps) {
    const { path } = step;
    const here = draft.at(path);
    const place = step.kind === 'set' && !step.value ? 0 : (placeAmong(here) ?? ++lastPlace);
    if (step.kind === 'count') {
      addCount(draft, path, step.by, { place, endMs: NEVER, session: EMPTY_VECTOR }, hasManyCountsAndMarks);
      continue;
    }
    // A field that is already missing may still be in conflict, if a removal won that conflict.
    const isPlainlyAbsent =
      step.before === undefined && others.length === 0 && !here.some(({ kind }) => kind === 'field');
    // Skip the removal of such an absent field, unless the stored value still has the field and no change of an
    // enclosing object hides it. The field is about to be blanked, and every blanked field must be hidden by a change.
    if (!step.value && isPlainlyAbsent && (!stored[0]?.has(path) || enclosingPaths(object.type, path).some(isReplaced)))
      continue;
    written.add(path);
    draft.drop(here);
    // A step with `EMPTY_OBJECT` makes the winner's field an object. A sibling value may already have an object there.
    // That object must keep its members, so the change does not list that sibling in `over`.
    const valuesWithObject =
      step.value === EMPTY_OBJECT ? others.filter((other) => other.object.hasObjectAt(path)) : [];
    // An object created in a missing field may merge with the object of a concurrent put. So earlier removals of its members must stay.
    const isNewObject = step.value === EMPTY_OBJECT && step.before === undefined;
    const stays = (one: CrdtEntry): boolean => isNewObject && one.kind === 'field' && !one.value;
    const below =
      object.type === 'json' && valuesWithObject.length === 0
        ? [...key.parts.table.below(path)].filter((one) => !draft.isDropped(one) && !stays(one))
        : [];
    draft.drop(below);
    const isSpare = !step.value && !stored.some((fields) => fields.has(path));
    const change: FieldEntry = {
      kind: 'field',
      path,
      dot,
      timeMs: draft.timeMs,
      incarnation,
      value: step.value,
      place,
      was: valuesWithObject.length > 0 ? NO_DIGEST : digestOfJson(object.jsonOf(step.before)),
      earlier: earlierOf(here, below, earlierMax),
      over:
        valuesWithObject.length > 0
          ? over.filter((dot) => wasReplaced(dot, here) || !valuesWithObject.some((other) => sameDot(other.dot, dot)))
          : over,
      isSpare,
    };
    if (isSpare) spare.push(change);
    else draft.add(change);
  }
  const kept = spare.slice(-SPARE_REMOVALS_KEPT[object.type]);
  for (const change of kept) draft.add(change);
  if (kept.length > 0) dropSpareRemovals(draft, objects, kept.length);
  blankStored(draft, object, stored[0] as ReadonlyMap<Path, Uint8Array>);
}

/**
 * Whether a change has replaced a stored value's content in this field. That content may be blanked,
 * so it must never become visible again.
 */
function wasReplaced(value: CrdtEntry['dot'], here: readonly CrdtEntry[]): boolean {
  return here.some((change) => change.kind === 'field' && change.over.some((dot) => sameDot(dot, value)));
}

/** The paths of the objects that enclose a field, excluding the root object. */
function enclosingPaths(type: ObjectType, path: Path): readonly Path[] {
  const paths: Path[] = [];
  for (let outer = rootOf(type); outer !== path; outer += nameBelow(outer, path)) paths.push(outer);
  return paths.slice(1);
}

function isLarge(before: SetStep['before']): boolean {
  return before !== undefined && (!(before instanceof Uint8Array) || before.length >= BLANKED_FROM_BYTES);
}

/**
 * Builds the `earlier` list of a new change. It retains the previous content's digest (`was`) for `countMax` changes,
 * always including the first change, which saw the content of the stored value. Of all other changes it keeps
 * only the last dot per store, which reveals whether a put has missed any.
 */
function earlierOf(here: readonly CrdtEntry[], below: readonly CrdtEntry[], countMax: number): FieldEntry['earlier'] {
  const last = here.find((change) => change.kind === 'field');
  const others = [...here, ...below].filter((one) => one !== last && one.kind !== 'mark');
  const all = [...(last ? [...last.earlier, { dot: last.dot, was: last.was }] : []), ...lastDotPerStore(others)];
  if (all.length <= countMax) return all;
  const [from, count] = [Math.min(1, countMax), all.length - countMax + 1];
  return all.toSpliced(from, count, ...lastDotPerStore(all.slice(from, from + count)));
}

function lastDotPerStore(changes: readonly Pick<CrdtEntry, 'dot'>[]): FieldEntry['earlier'] {
  const dots = changes.map(({ dot }) => dot).sort(compareDots);
  return [...new Map(dots.map((dot) => [dot.store, { dot, was: UNKNOWN_DIGEST }])).values()];
}

/** A field keeps its position when it is written again. */
function placeAmong(changes: readonly CrdtEntry[]): number | undefined {
  const places = changes.flatMap((change) => ('place' in change && change.place > 0 ? change.place : []));
  return places.length > 0 ? Math.min(...places) : undefined;
}

/**
 * Under last-writer-wins, the losing versions of the object (the object with the losing values of conflicting fields)
 * that must go to the ledger, because these steps overwrite a conflicting field, or a member of a losing nested object.
 */
export function losersEndedBy(key: ShownKey, type: ObjectType, steps: readonly FieldStep[]): readonly WholeValue[] {
  if (!key.viewOptions.isLww || key.parts.stamps.length === 0) return [];
  const sets = steps.filter(({ kind }) => kind === 'set');
  if (sets.length === 0 || plainBytesIn({ ...key.record, ledger: [] }) > LEDGER_RECORD_BYTES_MAX) return [];
  const values = wholeValuesOf(key);
  const paths = (values[0]?.conflicts ?? []).map((names) => pathOf(type, names));
  if (paths.some((path) => sets.some((set) => path.startsWith(set.path)))) return losersOf(key, values);
  const inside = sets.filter((set) => paths.some((path) => set.path.startsWith(path))).map(({ path }) => namesIn(path));
  return values.slice(1).filter((one) => inside.length > 0 && hasOnlyCopy(key, one, values[0] as WholeValue, inside));
}

/**
 * Drops the oldest spare removals. A value that has the removed field may have arrived after the removal was written.
 * Such a removal is kept, or the field would reappear.
 */
function dropSpareRemovals(draft: Draft, objects: readonly ShownObject[], added: number): void {
  const { type, root } = objects[0] as ShownObject;
  const pages = draft.key.parts.table.pagesOfFields(root.path).filter(({ summary }) => summary.spareRemovals > 0);
  if (totalOf(pages, 'spareRemovals') + added <= 2 * SPARE_REMOVALS_KEPT[type]) return;
  const spare = changesIn(pages).filter((change) => change.kind === 'field' && change.isSpare);
  const oldest = spare.sort((one, other) => other.timeMs - one.timeMs).slice(SPARE_REMOVALS_KEPT[type] - added);
  const paths = oldest.map(({ path }) => path);
  const stored = objects.map((object) => storedAt(object, paths));
  draft.drop(oldest.filter(({ path }) => !stored.some((fields) => fields.has(path))));
}

/** Removes the bytes of removed and overwritten fields from the stored value, so that they are eventually erased from disk. */
function blankStored(draft: Draft, object: ShownObject, fields: ReadonlyMap<Path, Uint8Array>): void {
  const source = draft.key.values[0]?.sources[0];
  const stored = source && (draft.siblings.find(({ dot }) => sameDot(dot, source.dot)) as StoredValue | undefined);
  if (!stored || !isPlain(stored) || legacyCollectionOf(typeOfValue(stored))) return;
  const body = blanked(object, fields);
  if (!body || body.length >= plainBytesOf(stored)) return;
  const { body: compressed, contentType } = draft.rules.compression.compress({
    body,
    contentType: typeOfValue(stored),
  });
  draft.siblings = draft.siblings.map((sibling) =>
    sibling === stored ? { ...stored, body: compressed, contentType } : sibling,
  );
}

// Turns the steps of an edit into changes of fields, and keeps their number bounded (docs/internals/changes.md, "Size").

import { sameDot } from '../causality/dot.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { FieldStep } from '../edits/field-plan.ts';
import { EMPTY_OBJECT } from '../edits/json-members.ts';
import { digestOfJson, NO_DIGEST } from '../objects/digests.ts';
import { type ObjectType, releasedCollectionOf } from '../objects/object-types.ts';
import { type Path, pathOf } from '../objects/paths.ts';
import type { ShownObject } from '../objects/shown-object.ts';
import { blanked, storedAt } from '../objects/stored-fields.ts';
import { isPlain } from '../released/sibling-kinds.ts';
import { CONTEXT_TALLIES_MAX } from '../shown/contexts.ts';
import { plainBytesIn } from '../shown/key-parts.ts';
import type { StoredValue } from '../shown/shown-key.ts';
import { wholeValuesOf } from '../shown/whole-values.ts';
import { plainBytesOf, typeOfValue } from '../wire/packed-value.ts';
import { addCount } from './add-count.ts';
import { changesIn, totalOf } from './change-table.ts';
import { standingCounts } from './counts.ts';
import type { Draft } from './draft.ts';
import { type FieldChange, NEVER, type RecordChange } from './record-change.ts';

/**
 * A record keeps so many of the latest removals of fields that no value has, and drops the rest when it has twice as many. They matter only
 * to a concurrent put, which is rare for a hash or set.
 */
export const SPARE_REMOVALS_KEPT: Readonly<Record<ObjectType, number>> = { json: 256, hash: 32, set: 32 };
/**
 * How many earlier changes a field of a JSON object remembers, at about ten bytes each. They tell whether a put has left the field alone. If
 * the changes of the object take `SMALL_TABLE_BYTES` or more, it remembers fewer.
 */
const EARLIER_MAX = 64;
const EARLIER_MAX_IF_LARGE = 3;
const SMALL_TABLE_BYTES = 16 * 1024;
/** An overwritten field is blanked in the stored value from this size on. For a smaller one, rewriting the value costs more than it saves. */
const BLANKED_FROM_BYTES = 256;
/** A loser whose field is written again goes to the ledger as a whole object, but not from a larger record: every write carries the ledger. */
const LEDGER_RECORD_BYTES_MAX = 32 * 1024;

type SetStep = Extract<FieldStep, { kind: 'set' }>;

/** `object` is the one that the steps were planned on. The changes also apply to the key's other values of that type. */
export function writeFields(draft: Draft, object: ShownObject, steps: readonly FieldStep[]): void {
  const { key } = draft;
  const others = key.values.slice(1).flatMap((value) => {
    const other = key.objectOf(value);
    return typeof other === 'object' && other.type === object.type ? { object: other, dot: value.dot } : [];
  });
  const objects = [object, ...others.map((other) => other.object)];
  const sets = steps.filter((step): step is SetStep => step.kind === 'set');
  const hiding = sets.filter(({ value, before }) => !value || isLarge(before)).map(({ path }) => path);
  const stored = objects.map((one) => storedAt(one, hiding));
  const over = key.values.flatMap(({ sources }) => sources.map(({ dot }) => dot));
  if (key.showing.isLww && sets.length > 0) hideLosersAt(draft, object.type, sets);

  const pages = key.parts.table.pagesOfFields();
  const hasManyTallies = totalOf(pages, 'tallies') > CONTEXT_TALLIES_MAX;
  const earlierMax =
    object.type !== 'json' ? 0 : key.parts.table.bytes < SMALL_TABLE_BYTES ? EARLIER_MAX : EARLIER_MAX_IF_LARGE;
  let lastPlace = pages.reduce((last, { summary }) => Math.max(last, summary.lastPlace), 0);
  const spare: FieldChange[] = [];
  for (const step of steps) {
    const { path } = step;
    const here = draft.at(path);
    const place = step.kind === 'set' && !step.value ? 0 : (placeAmong(here) ?? ++lastPlace);
    if (step.kind === 'count') {
      addCount(draft, path, step.by, { place, endMs: NEVER, session: EMPTY_VECTOR }, hasManyTallies);
      continue;
    }
    // A field that is missing already may still be in conflict, if a removal has won it.
    const isUnknown = step.before === undefined && others.length === 0 && !here.some(({ kind }) => kind === 'field');
    if (!step.value && isUnknown) continue;
    draft.drop(here);
    // The winner has no object in this field, but another value may. That object must keep its members, so the change ignores that value.
    const keeping = step.value === EMPTY_OBJECT ? others.filter((other) => other.object.hasObjectAt(path)) : [];
    if (object.type === 'json' && keeping.length === 0) draft.drop(key.parts.table.below(path));
    const isSpare = !step.value && !stored.some((fields) => fields.has(path));
    const change: FieldChange = {
      kind: 'field',
      path,
      dot: draft.writing.dot,
      timeMs: draft.timeMs,
      value: step.value,
      place,
      was: keeping.length > 0 ? NO_DIGEST : wasOf(object, step, here),
      earlier: earlierOf(here, earlierMax),
      over:
        keeping.length > 0
          ? over.filter((dot) => wasReplaced(dot, here) || !keeping.some((other) => sameDot(other.dot, dot)))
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

/** Whether a change has replaced what a stored value has in this field. That may be blanked, so it must never show again. */
function wasReplaced(value: RecordChange['dot'], here: readonly RecordChange[]): boolean {
  return here.some((change) => change.kind === 'field' && change.over.some((dot) => sameDot(dot, value)));
}

function isLarge(before: SetStep['before']): boolean {
  return before !== undefined && (!(before instanceof Uint8Array) || before.length >= BLANKED_FROM_BYTES);
}

/** The first change of a field is always among the earlier ones: it has found what the stored value has. */
function earlierOf(here: readonly RecordChange[], countMax: number): FieldChange['earlier'] {
  const last = here.find((change) => change.kind === 'field');
  if (!last || countMax === 0) return [];
  const all = [...last.earlier, { dot: last.dot, was: last.was }];
  return all.length > countMax ? all.toSpliced(1, all.length - countMax) : all;
}

/** A field keeps its place when it is written again. */
function placeAmong(changes: readonly RecordChange[]): number | undefined {
  const places = changes.flatMap((change) => ('place' in change && change.place > 0 ? change.place : []));
  return places.length > 0 ? Math.min(...places) : undefined;
}

/**
 * What a change notes of the field's former content. It takes that over from the change that it replaces in two cases:
 * - It writes the same again, as a retry does. Otherwise a concurrent put that has left the field alone would seem to have changed it.
 * - It makes a new object in place of a removed field. Otherwise that would be joined with the old object, if a concurrent put has it.
 */
function wasOf(object: ShownObject, { value, before }: SetStep, here: readonly RecordChange[]): number {
  const shown = digestOfJson(object.jsonOf(before));
  const isRepeat =
    before === undefined
      ? value === EMPTY_OBJECT || !value
      : here.filter(({ kind }) => kind === 'field').length + standingCounts(here).length === 1 &&
        shown === digestOfJson(value ?? undefined);
  return (isRepeat ? here.find((change) => change.kind === 'field')?.was : undefined) ?? shown;
}

/** Moves the versions of the object to the ledger if this edit is about to end one of their conflicts. */
function hideLosersAt(draft: Draft, type: ObjectType, sets: readonly SetStep[]): void {
  const { record, parts } = draft.key;
  if (parts.stamps.length === 0 || plainBytesIn({ ...record, ledger: [] }) > LEDGER_RECORD_BYTES_MAX) return;
  const [winner, ...losers] = wholeValuesOf(draft.key);
  const paths = (winner?.conflicts ?? []).map((names) => pathOf(type, names));
  if (paths.some((path) => sets.some((set) => path.startsWith(set.path)))) draft.hide(losers);
}

/** Drops the oldest spare removals. One that hides a field of a value that has arrived since stays, or that field would come back. */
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

/** Takes the bytes of removed and overwritten fields out of the stored value, so that they leave the disks. */
function blankStored(draft: Draft, object: ShownObject, fields: ReadonlyMap<Path, Uint8Array>): void {
  const source = draft.key.values[0]?.sources[0];
  const stored = source && (draft.siblings.find(({ dot }) => sameDot(dot, source.dot)) as StoredValue | undefined);
  if (!stored || !isPlain(stored) || releasedCollectionOf(typeOfValue(stored))) return;
  const body = blanked(object, fields);
  if (!body || body.length >= plainBytesOf(stored)) return;
  const { body: packed, contentType } = draft.rules.packing.pack({ body, contentType: typeOfValue(stored) });
  draft.siblings = draft.siblings.map((sibling) =>
    sibling === stored ? { ...stored, body: packed, contentType } : sibling,
  );
}

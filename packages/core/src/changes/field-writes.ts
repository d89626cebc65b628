// Turns the steps of an edit into changes of fields, and keeps their number bounded (docs/internals/changes.md, "Size").

import { sameDot } from '../causality/dot.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import type { FieldStep } from '../edits/field-plan.ts';
import { EMPTY_OBJECT } from '../edits/json-members.ts';
import { digestOfJson, NO_DIGEST } from '../objects/digests.ts';
import { releasedCollectionOf } from '../objects/object-types.ts';
import type { Path } from '../objects/paths.ts';
import type { ShownObject } from '../objects/shown-object.ts';
import { blanked, storedAt } from '../objects/stored-fields.ts';
import { isPlain } from '../released/sibling-kinds.ts';
import { plainBytesIn } from '../shown/key-parts.ts';
import type { StoredValue } from '../shown/shown-key.ts';
import { wholeValuesOf } from '../shown/whole-values.ts';
import { plainBytesOf, typeOfValue } from '../wire/packed-value.ts';
import { addCount } from './add-count.ts';
import { changesIn, totalOf } from './change-table.ts';
import type { Draft } from './draft.ts';
import { type FieldChange, NEVER, type RecordChange } from './record-change.ts';

/** A record keeps the latest `SPARE_REMOVALS_KEPT` removals of fields that no value has, and drops the rest when it has twice as many. */
export const SPARE_REMOVALS_KEPT = 32;
/** An overwritten field is blanked in the stored value from this size on. For a smaller one, rewriting the value costs more than it saves. */
const BLANKED_FROM_BYTES = 256;
/** A loser whose field is written again goes to the ledger as a whole object, but only up to this size: every write carries the ledger. */
export const LEDGER_OBJECT_BYTES_MAX = 16 * 1024;

type SetStep = Extract<FieldStep, { kind: 'set' }>;

/** `object` is the one that the steps were planned on. The changes also apply to the key's other values of that type. */
export function writeFields(draft: Draft, object: ShownObject, steps: readonly FieldStep[]): void {
  const { key } = draft;
  const others = key.values.slice(1).flatMap((value) => {
    const other = key.objectOf(value);
    return typeof other === 'object' && other.type === object.type ? other : [];
  });
  const sets = steps.filter((step): step is SetStep => step.kind === 'set');
  const hiding = sets.filter(({ value, before }) => !value || isLarge(before)).map(({ path }) => path);
  const stored = [object, ...others].map((one) => storedAt(one, hiding));
  const over = key.values.flatMap(({ sources }) => sources.map(({ dot }) => dot));
  if (key.showing.isLww && sets.length > 0) hideLosersAt(draft, sets);

  let lastPlace = key.parts.table.pagesOfFields().reduce((last, { summary }) => Math.max(last, summary.lastPlace), 0);
  const spare: FieldChange[] = [];
  for (const step of steps) {
    const { path } = step;
    const here = draft.at(path);
    const place = step.kind === 'set' && !step.value ? 0 : (placeAmong(here) ?? ++lastPlace);
    if (step.kind === 'count') {
      addCount(draft, path, step.by, { place, endMs: NEVER, session: EMPTY_VECTOR });
      continue;
    }
    // A field that is missing already may still be in conflict, if a removal has won it.
    const isUnknown = step.before === undefined && others.length === 0 && !here.some(({ kind }) => kind === 'field');
    if (!step.value && isUnknown) continue;
    draft.drop(here);
    if (object.type === 'json') draft.drop(key.parts.table.below(path));
    const isSpare = !step.value && !stored.some((fields) => fields.has(path));
    const change: FieldChange = {
      kind: 'field',
      path,
      dot: draft.writing.dot,
      timeMs: draft.timeMs,
      value: step.value,
      place,
      was: wasOf(object, step, here),
      over,
      isSpare,
    };
    if (isSpare) spare.push(change);
    else draft.add(change);
  }
  for (const change of spare.slice(-SPARE_REMOVALS_KEPT)) draft.add(change);
  if (spare.length > 0) dropSpareRemovals(draft, [object, ...others], Math.min(spare.length, SPARE_REMOVALS_KEPT));
  blankStored(draft, object, stored[0] as ReadonlyMap<Path, Uint8Array>);
}

function isLarge(before: SetStep['before']): boolean {
  return before !== undefined && (!(before instanceof Uint8Array) || before.length >= BLANKED_FROM_BYTES);
}

/** A field keeps its place when it is written again. */
function placeAmong(changes: readonly RecordChange[]): number | undefined {
  const places = changes.flatMap((change) => ('place' in change && change.place > 0 ? change.place : []));
  return places.length > 0 ? Math.min(...places) : undefined;
}

/**
 * What a change notes of the field's former content. A new object in place of a removed field notes what was removed. Otherwise it would be
 * joined with the old object, if a concurrent put still has that. A repeated removal does the same.
 */
function wasOf(object: ShownObject, { value, before }: SetStep, here: readonly RecordChange[]): number {
  if (before !== undefined) return digestOfJson(object.jsonOf(before));
  return (
    (value === EMPTY_OBJECT || !value ? here.find((change) => change.kind === 'field')?.was : undefined) ?? NO_DIGEST
  );
}

/** Moves the versions of the object to the ledger if this edit is about to end one of their conflicts. */
function hideLosersAt(draft: Draft, sets: readonly SetStep[]): void {
  const { record, parts } = draft.key;
  if (parts.stamps.length === 0 || plainBytesIn({ ...record, ledger: [] }) > LEDGER_OBJECT_BYTES_MAX) return;
  const [winner, ...losers] = wholeValuesOf(draft.key);
  const paths = (winner?.conflicts ?? []).map((names) => names.map((name) => JSON.stringify(name)).join(''));
  if (paths.some((path) => sets.some((set) => path.startsWith(set.path.slice(1)))))
    draft.hide(losers.filter(({ dot }) => !isSibling(draft, dot)));
}

function isSibling({ siblings }: Draft, dot: RecordChange['dot']): boolean {
  return siblings.some((sibling) => sameDot(sibling.dot, dot));
}

/** Drops the oldest spare removals. One that hides a field of a value that has arrived since stays, or that field would come back. */
function dropSpareRemovals(draft: Draft, objects: readonly ShownObject[], added: number): void {
  const pages = draft.key.parts.table
    .pagesOfFields(objects[0]?.root.path)
    .filter(({ summary }) => summary.spareRemovals > 0);
  if (totalOf(pages, 'spareRemovals') + added <= 2 * SPARE_REMOVALS_KEPT) return;
  const spare = changesIn(pages).filter((change) => change.kind === 'field' && change.isSpare);
  const oldest = spare.sort((one, other) => other.timeMs - one.timeMs).slice(SPARE_REMOVALS_KEPT - added);
  const stored = objects.map((object) =>
    storedAt(
      object,
      oldest.map(({ path }) => path),
    ),
  );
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

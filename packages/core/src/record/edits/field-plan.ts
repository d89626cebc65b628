// Validates an edit (a partial update) of an object's fields, and flattens it into one step per field. The edit is a
// merge patch or a field increment. For example, merging `{"a":{"x":1}}` into `{}` takes two steps: set `a` to `{}`,
// and set `a.x` to 1. The caller applies the steps.
// The object is a JSON object or a *collection*: a Redis hash, whose fields are strings, or a Redis set, whose members
// are fields with the value `true`. An edit that would put anything else into a collection is rejected as `no-entry`.

import { textOfUtf8 } from '../../base/texts.ts';
import { hasMoreEntriesThan } from '../objects/collection-size.ts';
import type { FieldValue, ObjectNode, ResolvedObject } from '../objects/resolved-object.ts';
import { type Amount, isAmountInRange, parseAmount, shortenAmount } from '../values/amount.ts';
import { parseFieldAmount } from '../values/field-amounts.ts';
import { EMPTY_OBJECT } from '../values/json-members.ts';
import { MERGE_BYTES_MAX, PATCH_FIELDS_MAX } from '../values/merge-json.ts';
import type { Path } from '../values/paths.ts';
import type { FieldIncrement, Merge } from './edit.ts';
import { COLLECTION_ENTRIES_MAX, type EditRejection } from './edit-rejections.ts';
import { type FieldPatch, readFieldPatch } from './field-patch.ts';

/**
 * Limits the total length of an edit's paths. Each field is stored with its full path, so a long name
 * counts once for every field below it.
 */
export const PLAN_PATHS_LENGTH_MAX = 4 * 1024 * 1024;

/**
 * The effect of an edit on one field:
 * - `set` gives the field the JSON `value`, or removes the field if that is `null`. `before` is its previous value.
 * - `count` adds `by` to the field's number, which gives `sum`.
 */
export type FieldStep =
  | { readonly kind: 'set'; readonly path: Path; readonly value: Uint8Array | null; readonly before: FieldValue }
  | { readonly kind: 'count'; readonly path: Path; readonly by: Amount; readonly sum: Amount };

export interface FieldPlan {
  /** The edit's JSON, parsed into nested maps. */
  readonly patch: FieldPatch;
  /** Parents come before their members. No path occurs twice. */
  readonly steps: readonly FieldStep[];
  /** The nesting depth of the patch. */
  readonly depth: number;
  /** Whether the object may grow, so that its size must be checked. Extra digits in an existing counter are ignored. */
  readonly mayGrow: boolean;
}

const QUOTE = 0x22;
const LETTER_T = 0x74;

/**
 * Computes what an edit does to an object, or why it is rejected. Both kinds of edit carry a JSON object: a merge has
 * the new values in `patch`, where `null` (or the string `removeWith`, if set) removes a field. An increment has the
 * amounts to add in `steps`. An edit with a `type` comes from the Redis front end, which has its own size limits.
 * @throws JsonError if the edit's JSON is not an object
 */
export function planFields(object: ResolvedObject, edit: Merge | FieldIncrement): FieldPlan | EditRejection {
  const [json, removeWith] = edit.kind === 'merge' ? [edit.patch, edit.removeWith] : [edit.steps];
  if (edit.type && edit.type !== object.type) return 'no-object';
  if (!edit.type && json.length > MERGE_BYTES_MAX) return 'too-large';
  try {
    const patch = readFieldPatch(json, edit.type ? undefined : PATCH_FIELDS_MAX, removeWith);
    const planner = new Planner(object, edit.kind === 'increment-fields');
    const rejection = planner.add(object.root, patch) ?? (edit.type ? undefined : planner.checkSizeLimits());
    return rejection ?? { patch, steps: planner.steps, depth: depthOf(patch), mayGrow: planner.mayGrow };
  } catch (error) {
    if (error instanceof RangeError) return 'too-large';
    throw error;
  }
}

/** The new values of the fields that a plan increments, in the order of its patch. */
export function incrementResultsOf({ steps }: FieldPlan): readonly Amount[] {
  return steps.flatMap((step) => (step.kind === 'count' ? step.sum : []));
}

function depthOf(patch: FieldPatch): number {
  let deepest = 0;
  for (const member of patch.values()) if (member instanceof Map) deepest = Math.max(deepest, depthOf(member));
  return deepest + 1;
}

class Planner {
  readonly steps: FieldStep[] = [];
  mayGrow = false;
  readonly #object: ResolvedObject;
  /** Whether the edit is a field increment rather than a merge. */
  readonly #isIncrement: boolean;
  #pathsLength = 0;
  /** The net number of fields that the edit adds. Used only for collections, which are flat. */
  #netFieldsAdded = 0;

  constructor(object: ResolvedObject, isIncrement: boolean) {
    this.#object = object;
    this.#isIncrement = isIncrement;
  }

  /**
   * Plans the steps for the members of `patch` within the object `parent`. If this edit creates `parent`, only its path
   * is passed, and it starts empty. Any CRDT entries already stored below that path are ignored, because they belong to
   * an earlier object that lost a conflict for the field.
   */
  add(parent: ObjectNode | Pick<ObjectNode, 'path'>, patch: FieldPatch): EditRejection | undefined {
    // Only an existing object has a `base`, its stored content.
    const currentValues = 'base' in parent ? this.#object.members(parent, [...patch.keys()]) : [];
    let at = 0;
    // Each `name` includes its JSON quotes, so a path is built by plain concatenation, as in `"a""x"`.
    for (const [name, member] of patch) {
      const [path, before] = [parent.path + name, currentValues[at++]];
      const rejection =
        member === null || member instanceof Uint8Array
          ? this.#addLeaf(path, member, before)
          : this.#addObject(path, member, before);
      if (rejection) return rejection;
    }
    return undefined;
  }

  checkSizeLimits(): EditRejection | undefined {
    if (this.#pathsLength > PLAN_PATHS_LENGTH_MAX) return 'too-large';
    if (this.#object.type === 'json' || this.#netFieldsAdded <= 0) return undefined;
    return hasMoreEntriesThan(this.#object, COLLECTION_ENTRIES_MAX - this.#netFieldsAdded)
      ? 'too-many-entries'
      : undefined;
  }

  #addObject(path: Path, patch: FieldPatch, before: FieldValue): EditRejection | undefined {
    if (this.#object.type !== 'json') return 'no-entry';
    const nestedObject = this.#object.objectAt(path, before);
    if (nestedObject) return this.add(nestedObject, patch);
    if (this.#isIncrement && before !== undefined) return 'no-number';
    this.mayGrow = true;
    this.#push({ kind: 'set', path, value: EMPTY_OBJECT, before });
    return this.add({ path }, patch);
  }

  #addLeaf(path: Path, value: Uint8Array | null, before: FieldValue): EditRejection | undefined {
    const { type } = this.#object;
    if (value && !(before instanceof Uint8Array && (this.#isIncrement || value.length <= before.length)))
      this.mayGrow = true;
    this.#netFieldsAdded += Number(value !== null) - Number(before !== undefined);
    if (this.#isIncrement) return type === 'set' ? 'no-entry' : this.#addIncrement(path, value, before);
    // The first byte of the JSON shows whether it is a string or `true`.
    if (value && type !== 'json' && value[0] !== (type === 'hash' ? QUOTE : LETTER_T)) return 'no-entry';
    this.#push({ kind: 'set', path, value, before });
    return undefined;
  }

  #addIncrement(path: Path, step: Uint8Array | null, before: FieldValue): EditRejection | undefined {
    const by = step ? parseAmount(shortenAmount(textOfUtf8(step))) : undefined;
    // A missing field counts as 0. A nested object is not a number.
    const start = before instanceof Uint8Array ? parseFieldAmount(this.#object.type, before) : before ? undefined : 0n;
    if (start === undefined) return 'no-number';
    if (by === undefined || !isAmountInRange(by) || !isAmountInRange(start + by)) return 'out-of-range';
    this.#push({ kind: 'count', path, by, sum: start + by });
    return undefined;
  }

  #push(step: FieldStep): void {
    this.#pathsLength += step.path.length;
    this.steps.push(step);
  }
}

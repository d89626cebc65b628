import type { ObjectType } from '../values/object-types.ts';

/**
 * A change of a key's value in place. The client need not read the value first, so it cannot overwrite what others write
 * meanwhile. TTLs are in milliseconds from the time of the edit, and `null` means for ever.
 */
export type Edit = Increment | FieldIncrement | Touch | Merge;

/** What the edits that can create a key have in common. */
interface CreatingEdit {
  /** The namespace's default TTL, for a key that this edit creates without a `ttlMs`. The node fills it in. */
  readonly defaultTtlMs?: number | null | undefined;
}

/** Whether an edit gives a key a value if it has none. */
export function createsKey(edit: Edit): boolean {
  return edit.kind === 'merge' ? edit.create === true : edit.kind !== 'touch';
}

/** Whether release 0.3.0 knew the edit. The ids of such requests are stored in registers, so they are still made as it made them. */
export function isLegacyEdit(edit: Edit): boolean {
  if (edit.kind === 'merge')
    return !edit.create && edit.ttlMs === undefined && edit.type === undefined && edit.removeWith === undefined;
  if (edit.kind !== 'increment') return edit.kind === 'touch';
  const { by } = edit;
  return Number.isSafeInteger(Number(by)) && (typeof by === 'number' || /^-?[0-9]+$/.test(by));
}

/** Adds to a number. A key without a value counts as 0. */
export interface Increment extends CreatingEdit {
  readonly kind: 'increment';
  /** The step, which may have a fraction. A string holds it as a JSON number, for more digits than a double has. */
  readonly by: number | string;
  /** Refuses a value that has a fraction, as Redis's `INCR` does. */
  readonly needsWhole?: boolean | undefined;
  /** The lowest allowed result: below it, the increment is refused. `max` is the highest. Both are only for strong namespaces. */
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  /** The TTL of the counter if this increment creates it. An existing counter keeps its expiry time. */
  readonly ttlMs?: number | null | undefined;
}

/** Adds to numbers in the fields of an object. A missing field counts as 0, and a key without a value is created. */
export interface FieldIncrement extends CreatingEdit {
  readonly kind: 'increment-fields';
  /** The bytes of a JSON object whose members are numbers, or objects of the same form. */
  readonly steps: Uint8Array;
  /** The TTL of the key if this increment creates it. An existing key keeps its expiry time. */
  readonly ttlMs?: number | null | undefined;
  /** The type that the object must have. Without it, any object will do, and a new one is a JSON object. */
  readonly type?: ObjectType | undefined;
}

/** Changes only how long the value lives. */
export interface Touch {
  readonly kind: 'touch';
  readonly ttlMs: number | null;
  /** If this is given, the value expires at this time, and `ttlMs` is ignored. */
  readonly expiresAtMs?: number | undefined;
}

/** Changes fields of an object, as in RFC 7396. */
export interface Merge extends CreatingEdit {
  readonly kind: 'merge';
  /** The merge patch, as the bytes of a JSON object. */
  readonly patch: Uint8Array;
  /** The string that removes a field in this patch. With it, `null` is a value like any other. */
  readonly removeWith?: string | undefined;
  /** Creates the key if it has no value. Such a merge also outlives a concurrent delete. */
  readonly create?: boolean | undefined;
  /** Gives the key a new TTL. Without it, the key keeps its expiry time. */
  readonly ttlMs?: number | null | undefined;
  /** The type that the object must have. Without it, any object will do, and a new one is a JSON object. */
  readonly type?: ObjectType | undefined;
}

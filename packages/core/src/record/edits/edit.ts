import type { ObjectType } from '../values/object-types.ts';

/**
 * A partial update of a key's value. The client need not read the value first, so it cannot overwrite concurrent
 * writes. TTLs are in milliseconds from the time of the edit, and `null` means no expiry.
 */
export type Edit = Increment | FieldIncrement | Touch | Merge;

/** The fields shared by all edits that can create a key. */
interface CreatingEdit {
  /** The namespace's default TTL, for a key that this edit creates without a `ttlMs`. The node fills it in. */
  readonly defaultTtlMs?: number | null | undefined;
}

/** Whether an edit creates the key if it has no value. */
export function createsKey(edit: Edit): boolean {
  return edit.kind === 'merge' ? edit.create === true : edit.kind !== 'touch';
}

/**
 * Whether the fingerprint of this edit has the short form: a merge's patch without its options, or an increment's step
 * as a number. Registers store fingerprints to recognize retries, so the result for an edit must never change.
 */
export function hasShortFingerprint(edit: Edit): boolean {
  if (edit.kind === 'merge')
    return !edit.create && edit.ttlMs === undefined && edit.type === undefined && edit.removeWith === undefined;
  if (edit.kind !== 'increment') return edit.kind === 'touch';
  const { by } = edit;
  return Number.isSafeInteger(Number(by)) && (typeof by === 'number' || /^-?[0-9]+$/.test(by));
}

/** Adds to a number. A key without a value counts as 0. */
export interface Increment extends CreatingEdit {
  readonly kind: 'increment';
  /**
   * The step, which may have a fraction. A string holds it as a JSON number of at most `AMOUNT_LENGTH_MAX` characters,
   * for more digits than a double has.
   */
  readonly by: number | string;
  /** Rejects a value that is not an integer, as Redis's `INCR` does. */
  readonly requiresInteger?: boolean | undefined;
  /**
   * The lowest allowed result: an increment that would go below it is rejected. `max` is the highest.
   * Both apply only to strong namespaces.
   */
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
  /** The required type of the object. If unset, any object type is accepted, and a new object is a JSON object. */
  readonly type?: ObjectType | undefined;
}

/** Changes only the value's TTL. */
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
  /** The string that removes a field in this patch. If set, `null` is an ordinary value. */
  readonly removeWith?: string | undefined;
  /** Creates the key if it has no value. Such a merge also survives a concurrent delete. */
  readonly create?: boolean | undefined;
  /** Gives the key a new TTL. If unset, the key keeps its expiry time. */
  readonly ttlMs?: number | null | undefined;
  /** The required type of the object. If unset, any object type is accepted, and a new object is a JSON object. */
  readonly type?: ObjectType | undefined;
}

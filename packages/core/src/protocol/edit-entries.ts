// Converts edits (partial updates) to and from the tuples that peer calls carry.
//
// An edit is sent in a *detailed form*, whose first element is a *short form* with the basic fields. The short
// form is never sent alone.

import type { Edit } from '../record/edits/edit.ts';
import type { DetailedEdit, WireEdit } from '../record/edits/edit-fields.ts';

const NO_BYTES = new Uint8Array(0);

/**
 * Encodes the short form of an edit: [kind, amount to add, min, max, TTL, JSON]. Unused positions hold '0' or `null`.
 * - `merge`: the JSON is a merge patch. The `min` position holds `removeWith`, the string that removes a field in it.
 * - `increment-fields`: the JSON has the amount to add to each field.
 * - `touch`: only sets the TTL.
 * - `increment`: the TTL is the edit's own, or else the namespace's default.
 *
 * The decoder ignores this TTL, and reads those of the detailed form.
 */
function encodeShortForm(edit: Edit): WireEdit {
  if (edit.kind === 'merge') return [edit.kind, '0', edit.removeWith ?? null, null, null, edit.patch];
  if (edit.kind === 'increment-fields') return [edit.kind, '0', null, null, null, edit.steps];
  if (edit.kind === 'touch') return [edit.kind, '0', null, null, edit.ttlMs, null];
  const { kind, by, min, max, ttlMs = edit.defaultTtlMs ?? null } = edit;
  const textOf = (bound: number | undefined): string | null => (bound === undefined ? null : String(bound));
  return [kind, String(by), textOf(min), textOf(max), ttlMs, null];
}

/**
 * Encodes the detailed form: [short form, own TTL, default TTL, a touch's expiry time, object type, flag].
 * - Each TTL is wrapped in a list, which is empty if the TTL is unset, because `null` means no expiry.
 * - The object type is what the key's value must be, if the edit changes fields: `json`, `hash` or `set`.
 * - The flag makes an increment reject a current value that is not an integer, and lets a merge create the key.
 */
export function encodeDetailedEdit(edit: Edit): DetailedEdit {
  const listOf = (ttlMs: number | null | undefined) => (ttlMs === undefined ? [] : [ttlMs]);
  const shortForm = encodeShortForm(edit);
  if (edit.kind === 'touch') return [shortForm, [edit.ttlMs], [], edit.expiresAtMs ?? null, null, false];
  const [ownTtl, defaultTtl] = [listOf(edit.ttlMs), listOf(edit.defaultTtlMs)];
  if (edit.kind === 'increment') return [shortForm, ownTtl, defaultTtl, null, null, edit.requiresInteger === true];
  return [shortForm, ownTtl, defaultTtl, null, edit.type ?? null, edit.kind === 'merge' && edit.create === true];
}

export function decodeDetailedEdit([
  shortForm,
  [ttlMs],
  [defaultTtlMs],
  expiresAtMs,
  type,
  isFlagged,
]: DetailedEdit): Edit {
  // For a merge, the `min` position carries `removeWith`.
  const [kind, by, min, max, , json] = shortForm;
  if (kind === 'touch') return { kind, ttlMs: ttlMs ?? null, expiresAtMs: expiresAtMs ?? undefined };
  if (kind === 'merge')
    return {
      kind,
      patch: json ?? NO_BYTES,
      removeWith: min ?? undefined,
      create: isFlagged,
      ttlMs,
      defaultTtlMs,
      type: type ?? undefined,
    };
  if (kind === 'increment-fields')
    return { kind, steps: json ?? NO_BYTES, ttlMs, defaultTtlMs, type: type ?? undefined };
  const numberIn = (bound: string | null): number | undefined => (bound === null ? undefined : Number(bound));
  return {
    kind: 'increment',
    by,
    requiresInteger: isFlagged,
    min: numberIn(min),
    max: numberIn(max),
    ttlMs,
    defaultTtlMs,
  };
}

import { checkPacked } from '../record/codec/compressed-value.ts';
import { sentEdit } from '../record/edits/edit-fields.ts';
import { type Change, DELETE, editsOf, type UpdateSteps, valueIn } from '../record/mutation.ts';
import { detailedEditEntries, detailedEditOf, editOf } from './edit-entries.ts';
import { EXTRA, type Extras, type ExtraTag, extraOf, sentDetails } from './extra-fields.ts';
import type { Request } from './messages.ts';

/**
 * The fields that carry a write when it is forwarded to another node, in a WRITE or CHANGE call. A `null` body means a delete.
 *
 * Two things travel elsewhere. Each call has its own field to tell a create from a put. Edits, and all else that is newer than these
 * calls, are in extra fields.
 */
export interface ChangeEntries {
  readonly body: Uint8Array | null;
  readonly contentType: string;
  readonly ttlMs: number | null;
}

export function changeEntries(
  change: Change,
  update: UpdateSteps | undefined,
): ChangeEntries & { readonly extras: Extras } {
  const { body = null, contentType = '', ttlMs = null, expiresAtMs = null } = valueIn(change) ?? {};
  const edits = editsOf(change, update);
  const extras: [ExtraTag, unknown][] = [];
  if (expiresAtMs !== null || edits.length > 0 || update)
    extras.push([
      EXTRA.details,
      [expiresAtMs, edits.map(detailedEditEntries), update?.hadValue ?? null, change.kind === 'edit'],
    ]);
  return { body, contentType, ttlMs, extras };
}

/**
 * Decodes the change that another node has sent. If the change writes a value, `kind` says whether it is a put or a create.
 * @throws MalformedBytes
 */
export function changeOf(
  request: Request,
  { body, contentType, ttlMs }: ChangeEntries,
  kind: 'put' | 'create',
): { readonly change: Change; readonly update: UpdateSteps | undefined } {
  checkPacked({ body, contentType });
  const [expiresAtMs, sent, hadValue, isEdit] = extraOf(request, EXTRA.details, sentDetails) ?? [null, [], null, false];
  const edits = sent.map(detailedEditOf);
  // A node of release 0.4.0 sends this short form until it has heard that its features are on.
  const short = extraOf(request, EXTRA.edit, sentEdit);
  const edit = isEdit ? edits.shift() : short && editOf(short);
  const update = hadValue === null ? undefined : { hadValue, edits };
  if (edit) return { change: { kind: 'edit', edit }, update };
  if (body === null) return { change: DELETE, update };
  return { change: { kind, value: { body, contentType, ttlMs, expiresAtMs: expiresAtMs ?? undefined } }, update };
}

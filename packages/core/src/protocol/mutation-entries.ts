import { DELETE, editsOf, type Mutation, type UpdateSteps, writtenValueOf } from '../record/mutation.ts';
import { checkCompressed } from '../record/values/compressed-value.ts';
import { decodeDetailedEdit, encodeDetailedEdit } from './edit-entries.ts';
import { EXTRA, type Extras, type ExtraTag, readExtraField, sentDetails } from './extra-fields.ts';
import type { Request } from './messages.ts';

/**
 * The fields that carry a write when it is forwarded to another node, in a WRITE or CHANGE call. A `null` body means a
 * delete, unless the write is an edit (a partial update). Two things are sent separately. Whether the write is a create
 * or a put is in another field of the call. Edits and an absolute expiry time are in an extra field, an optional field
 * at the end of the message.
 */
export interface WireMutation {
  readonly body: Uint8Array | null;
  readonly contentType: string;
  readonly ttlMs: number | null;
}

/** Encodes a write for forwarding. `update` is set if the write is the last step of a read-modify-write. */
export function mutationToWire(
  mutation: Mutation,
  update: UpdateSteps | undefined,
): WireMutation & { readonly extras: Extras } {
  const { body = null, contentType = '', ttlMs = null, expiresAtMs = null } = writtenValueOf(mutation) ?? {};
  const edits = editsOf(mutation, update);
  const extras: [ExtraTag, unknown][] = [];
  if (expiresAtMs !== null || edits.length > 0 || update)
    extras.push([
      EXTRA.details,
      [expiresAtMs, edits.map(encodeDetailedEdit), update?.hadValue ?? null, mutation.kind === 'edit'],
    ]);
  return { body, contentType, ttlMs, extras };
}

/**
 * Decodes the change that another node has sent. If the change writes a value, `kind` says whether it is a put or a create.
 * @throws MalformedBytes
 */
export function mutationFromWire(
  request: Request,
  { body, contentType, ttlMs }: WireMutation,
  kind: 'put' | 'create',
): { readonly mutation: Mutation; readonly update: UpdateSteps | undefined } {
  checkCompressed({ body, contentType });
  const [expiresAtMs, encodedEdits, hadValue, isEdit] = readExtraField(request, EXTRA.details, sentDetails) ?? [
    null,
    [],
    null,
    false,
  ];
  const edits = encodedEdits.map(decodeDetailedEdit);
  // With `isEdit`, the first edit is the write itself. `hadValue` is `null` unless the write ends a read-modify-write.
  const edit = isEdit ? edits.shift() : undefined;
  const update = hadValue === null ? undefined : { hadValue, edits };
  if (edit) return { mutation: { kind: 'edit', edit }, update };
  if (body === null) return { mutation: DELETE, update };
  return { mutation: { kind, value: { body, contentType, ttlMs, expiresAtMs: expiresAtMs ?? undefined } }, update };
}

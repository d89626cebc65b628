import { createsKey, type Edit } from './edits/edit.ts';

/**
 * What a write does to a key. A write keeps this form all the way from the service, through forwarding and consensus, to the store.
 *
 * Only the type of the value differs along the way. As a client sends it, the value is uncompressed, and may lack a TTL, so that the
 * namespace's default applies. After the write has been checked, the value is a `ValueToStore`.
 */
export type Mutation<Value = ValueToStore> =
  /** Writes a value, whether or not the key has one. */
  | { readonly kind: 'put'; readonly value: Value }
  /** Writes a value only if the key has no live value. */
  | { readonly kind: 'create'; readonly value: Value }
  | { readonly kind: 'delete' }
  /** A partial update, such as an increment. It acts on whatever value the key has when the write is applied. */
  | { readonly kind: 'edit'; readonly edit: Edit };

/** A value as it will be stored: possibly compressed, and with the namespace's default TTL filled in if the client gave none. */
export interface ValueToStore {
  readonly body: Uint8Array;
  readonly contentType: string;
  /** The TTL, counted from the moment when the write is applied. With `null` the value never expires. */
  readonly ttlMs: number | null;
  /** If this is given, the value expires at this time, and `ttlMs` is ignored. */
  readonly expiresAtMs?: number | undefined;
}

/**
 * Marks a write in an eventual namespace as the final step of a read-modify-write. The store rejects the write if it
 * has made another write to the key since the read, or if the key was created or has become absent.
 */
export interface UpdateSteps {
  /** Whether the read found a value. */
  readonly hadValue: boolean;
  /** Edits that are applied after the write's mutation, in the same transaction. */
  readonly edits: readonly Edit[];
}

export const DELETE = { kind: 'delete' } as const;

/** The value that a put or a create writes. `undefined` for other mutations. */
export function writtenValueOf<Value>(mutation: Mutation<Value>): Value | undefined {
  return mutation.kind === 'put' || mutation.kind === 'create' ? mutation.value : undefined;
}

/** All edits of a write, in order. */
export function editsOf(mutation: Mutation<unknown>, update: UpdateSteps | undefined): readonly Edit[] {
  const laterEdits = update?.edits ?? [];
  return mutation.kind === 'edit' ? [mutation.edit, ...laterEdits] : laterEdits;
}

/**
 * Whether the write's effect depends on whether the key has a value. A `create` needs a key without one. A delete needs
 * a value, and so does an edit that cannot create the key: a new TTL, or a JSON merge patch without its `create` flag.
 */
export function dependsOnPresence(mutation: Mutation<unknown>): boolean {
  return mutation.kind === 'edit' ? !createsKey(mutation.edit) : mutation.kind !== 'put';
}

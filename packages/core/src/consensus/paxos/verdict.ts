// The result (verdict) of applying a client's change to a register.

import type { StoreId } from '../../base/ids.ts';
import type { VersionVector } from '../../record/causality/version-vector.ts';
import type { EditRejection } from '../../record/edits/edit-rejections.ts';

export type VerdictKind =
  /** The change was applied, and created a new version. */
  | 'changed'
  /** A delete found no live value. */
  | 'unchanged'
  | 'condition-failed'
  /** A create found a live value. */
  | 'exists'
  /** The same request was applied before. */
  | 'repeated'
  /** Another request was applied with the same idempotency key. */
  | 'key-reused'
  /**
   * The register has no room for more idempotency keys. Only a transaction, which stores the idempotency key in a
   * separate record, can apply this request (`overflowed-requests.ts`).
   */
  | 'too-many-requests'
  /**
   * The client has since sent a later write in the same write slot (`client-writes.ts`), and the register has recorded
   * that write. This write is not applied.
   */
  | 'superseded'
  /** The register cannot determine whether a duplicate of this write was applied. This write is not applied. */
  | 'forgotten'
  | EditRejection;

/** The result of a change, for its client. */
export interface Verdict {
  readonly kind: VerdictKind;
  /** The new version, or the current one if the request changed nothing; 0 for a register that was never written. */
  readonly version: number;
  readonly timeMs: number;
  readonly expiresAtMs: number | null;
  /** Whether there was a live value before. */
  readonly existed: boolean;
  /** The store that created this version; `null` for a register that was never written. */
  readonly writer: StoreId | null;
  /**
   * The session token stored with the current value, if that value caused the write to be rejected (for example by a failed
   * condition). The client's session must merge this token, because the rejection reveals the value just as a read does.
   */
  readonly seen: VersionVector;
  /** The resulting numbers of an increment (`Edited.counter`). If the increment was rejected as out of bounds, the unchanged number. */
  readonly counter?: string | undefined;
}

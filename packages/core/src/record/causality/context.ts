// Defines the causal context that a client receives with a read and sends back with its next write of the key.
// `record/view/contexts.ts` builds contexts from records.

import { type Dot, sameDot } from './dot.ts';
import type { Totals } from './totals.ts';
import { covers, EMPTY_VECTOR, meet, type VersionVector, withDot } from './version-vector.ts';

/**
 * The causal context of a key: the writes that a client has seen, which its next write replaces.
 *
 * Usually a version vector is enough. But say that the client's write 7 at store A became a sibling of A's write 5,
 * which the client never read. A vector that covers 7 would cover 5 too, so `extraDot` names write 7 alone.
 */
export interface Context {
  readonly vector: VersionVector;
  readonly extraDot?: Dot | undefined;
  /**
   * For a counter: each store's share of it (its subtotal), as the client saw it. The client's write replaces these amounts, and later
   * increments still count.
   */
  readonly totals?: Totals | undefined;
  /** Like `totals`, for counters in fields, keyed by the digests of their paths. Empty if the client saw more than a context can hold. */
  readonly fieldTotals?: ReadonlyMap<number, Totals> | undefined;
  /**
   * An object with *changes* (CRDT entries from partial updates) can show several conflicting values. This field is set
   * if the client replaces only one of them, and says which. It is either the digest of that value, in which case
   * `vector` is empty, or the constant `SELECT_BY_DOT`, in which case the dot `extraDot` identifies the value.
   */
  readonly valueSelector?: number | undefined;
  /**
   * If a field has the conflicting contents 1 and 2, the value is shown in two versions, one with each. This is the
   * digest of the version that the client replaces. Set only with `SELECT_BY_DOT`.
   */
  readonly versionDigest?: number | undefined;
  /**
   * Writes that the writers of the key's values had seen, and that the client has thus seen indirectly. Two uses:
   * - The client read a value whose writer had seen write W, at a replica that lacks W. The client's write records that
   *   it comes after W (`CausalMetadata.seen`), but neither waits for W nor replaces it.
   * - The client replaces only sibling X (`SELECT_BY_DOT`). Sibling Y's writer had seen the change `paid`, so `paid` is
   *   now part of Y, and the client read X without it. A store that lacks Y still shows `paid` in X. Finding the change
   *   listed here, the store keeps it, or no value would show `paid` until Y arrives. See "Replacing one of several
   *   values" in docs/internals/changes.md.
   */
  readonly inherited?: VersionVector | undefined;
  /**
   * The *incarnation* that the client read: one lifetime of the key, from its creation until it is deleted or expires.
   * A store that lacks the record adds the write to this incarnation instead of starting a new one. Unset if the record
   * had neither causal metadata nor an expiry.
   */
  readonly incarnation?: SeenIncarnation | undefined;
}

export interface SeenIncarnation {
  /** The time of the write that created the key. */
  readonly firstMs: number;
  /**
   * The time from which the key has no visible value: 0 if it is deleted, `EXPIRED_BEFORE_READ`, or infinity if it never
   * expires.
   */
  readonly endMs: number;
}

/**
 * The `endMs` for a client that found the key expired. The real time would not do: it could not be told from that of a
 * value which has expired only since the client read it.
 */
export const EXPIRED_BEFORE_READ = 1;

/** When the key expires that the client has read. `undefined` if it never does, or if the client found no value. */
export function seenExpiryMs({ incarnation }: Context): number | undefined {
  const endMs = incarnation?.endMs ?? 0;
  return endMs > EXPIRED_BEFORE_READ && Number.isFinite(endMs) ? endMs : undefined;
}

/** The incarnation of a value without causal metadata, such as a strong key's. It says only when the value expires. */
export function incarnationEndingAt(expiresAtMs: number | null): SeenIncarnation | undefined {
  return expiresAtMs === null ? undefined : { firstMs: 0, endMs: expiresAtMs };
}

/**
 * The `valueSelector` of a context in which `vector` covers everything that the client read, and `extraDot` is the dot
 * of the one value that it replaces. An object that was built only by partial updates has no dot, so `extraDot` is then
 * unset.
 */
export const SELECT_BY_DOT = 1;

/**
 * Added to a path's digest in `fieldTotals`, to flag increments that belong to a value which the client keeps:
 * - The client replaces a Redis set, and the counter is a field of a conflicting Redis hash.
 * - The client replaces sibling X, but the increments are part of sibling Y, because only Y's writer had seen them.
 * Normally, if a write reaches a store before the increments that it replaces, the store notes their total, and
 * subtracts it when they arrive. It skips flagged totals, because the kept value would lose those increments.
 */
export const OTHER_VALUE_DIGEST_OFFSET = 2 ** 42;

export const EMPTY_CONTEXT: Context = { vector: EMPTY_VECTOR };

export function hasSeen({ vector, extraDot }: Context, dot: Dot): boolean {
  return covers(vector, dot) || (extraDot !== undefined && sameDot(extraDot, dot));
}

/**
 * The context of a client that was shown only one of several siblings. The client's write replaces that sibling and
 * keeps the others. Pass `totals` if the value shown was a number that included the increments of a counter.
 * The vector is empty on purpose. A vector for just a part of the key's history could cover a write W, but not the
 * older value V that W replaced. At a store that still has V, W would then count as merged, and V would come back.
 */
export function contextOfOneSibling({ dot }: { readonly dot: Dot }, totals?: Totals): Context {
  return totals ? { vector: EMPTY_VECTOR, extraDot: dot, totals } : { vector: EMPTY_VECTOR, extraDot: dot };
}

/** Restricts a context to the writes that `vector` covers too. */
export function restrictContextTo(context: Context, vector: VersionVector): Context {
  const extraDot = context.extraDot && covers(vector, context.extraDot) ? context.extraDot : undefined;
  const { totals, fieldTotals, valueSelector } = context;
  return { vector: meet(context.vector, vector), extraDot, totals, fieldTotals, valueSelector };
}

/**
 * The smallest vector that covers every write in the context. If a record's vector is at least this high in every entry, the record
 * includes all that the client has seen.
 */
export function coveringVector({ vector, extraDot }: Context): VersionVector {
  return extraDot ? withDot(vector, extraDot) : vector;
}

// Applies a put or a delete to a record. The write replaces the siblings that its client has seen, and keeps the rest.
// The client's *context* says what it has seen: the writes that a version vector covers, and possibly one more write
// (`extraDot`).
//
// A last-writer-wins namespace keeps siblings too, but readers see only the latest, the *winner*. When a write replaces
// siblings that have lost, they move to the ledger.
//
// See "Merging records" in docs/internals/replication.md.

import type { StoreId } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';
import type { CausalMetadata, Incarnation } from '../causality/causal-metadata.ts';
import { type Context, coveringVector, hasSeen, restrictContextTo, SELECT_BY_DOT } from '../causality/context.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import { nextTimeMs, TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { covers, descends, join, sequenceIn, type VersionVector, withDot } from '../causality/version-vector.ts';
import {
  compareSiblings,
  EMPTY_RECORD,
  isLive,
  type LedgerEntry,
  type Sibling,
  type VersionedRecord,
} from '../entries/record.ts';
import { isValueOrTombstone } from '../legacy/sibling-kinds.ts';
import { type LedgerPolicy, ledgerEntryOf, mergeLedgers } from './ledger.ts';

/** The parameters of a write: its dot, the wall-clock time, and the writer's session token. */
export interface WriteStamp {
  readonly dot: Dot;
  readonly wallMs: number;
  readonly session: VersionVector;
  /** The lifetime of the key that the write belongs to. A new one starts whenever a write finds the key absent. */
  readonly incarnation: Incarnation;
}

export interface NewValue {
  /** `null` deletes, and leaves a tombstone. */
  readonly body: Uint8Array | null;
  readonly contentType: string;
  readonly expiresAtMs: number | null;
  readonly session: VersionVector;
  readonly causal?: CausalMetadata | undefined;
}

/**
 * The maximum number of siblings (concurrent values) that a client's write may leave at a key. A client
 * that sends the same old context with every write adds a sibling each time, and each write stores them
 * all again. Clients that merge what they read never get near the limit.
 * Merges between replicas ignore the limit: every sibling is an acknowledged write, and regions
 * separated by a network partition may each have added this many.
 */
export const SIBLINGS_MAX = 100;

/**
 * Adds `value` to the record under `dot`, and drops all tombstones and the siblings that `context` has seen. The record
 * must have no partial updates, such as increments. If the context has an `extraDot`, this replica must already have
 * that write.
 *
 * A write without a context replaces all that this replica holds, so only truly concurrent writes become siblings.
 * `ledgerPolicy` is set only in a last-writer-wins namespace.
 */
export function updateRecord(
  current: VersionedRecord | undefined,
  context: Context | undefined,
  value: NewValue,
  dot: Dot,
  wallMs: number,
  ledgerPolicy?: LedgerPolicy,
): VersionedRecord {
  const oldRecord = current ?? EMPTY_RECORD;
  const seen = effectiveContext(oldRecord, context, ledgerPolicy !== undefined);
  const timeMs = nextTimeMs(wallMs, current);
  const survivingSiblings = context ? keptSiblings(oldRecord, seen, wallMs) : EMPTY_RECORD.siblings;
  const { body, contentType, expiresAtMs, session, causal } = value;
  const sibling: Sibling = { dot, timeMs, body, contentType, expiresAtMs, session, causal };
  const siblings = survivingSiblings.length === 0 ? [sibling] : [sibling, ...survivingSiblings].sort(compareSiblings);
  invariant(
    siblings[0] === sibling || timeMs === TIME_MS_MAX,
    'rule 3 of merging: a write is later than the values that it keeps',
  );
  const newLedgerEntries = ledgerPolicy
    ? ledgerEntriesForWrite(oldRecord, context, seen, { timeMs, wallMs }, ledgerPolicy)
    : EMPTY_RECORD.ledger;
  return {
    vector: withDot(join(oldRecord.vector, seen.vector), dot),
    siblings,
    ledger:
      ledgerPolicy || oldRecord.ledger.length > 0
        ? mergeLedgers(oldRecord.ledger, newLedgerEntries, timeMs)
        : oldRecord.ledger,
  };
}

/**
 * The siblings that a write leaves in place: those that its client has not seen, with two exceptions.
 * - Tombstones are always dropped. That is safe, because the record's vector still covers the deleted writes.
 * - If all values of the record have expired, they are dropped too.
 * In both cases, another replica may have garbage-collected the record, so keeping them would make the replicas differ.
 */
function keptSiblings(oldRecord: VersionedRecord, seen: Context, wallMs: number): readonly Sibling[] {
  const unseen = oldRecord.siblings.filter(({ dot: siblingDot, body }) => body !== null && !hasSeen(seen, siblingDot));
  return unseen.length === 0 || oldRecord.siblings.some((one) => isLive(one, wallMs)) ? unseen : [];
}

/**
 * Whether a write must be rejected because it adds a value to a key, and leaves more than
 * `SIBLINGS_MAX` values. A key that is already above the limit still accepts writes that do not
 * increase the number. Tombstones are not counted, because the next write drops them.
 */
export function addsTooManySiblings(oldRecord: VersionedRecord | undefined, { siblings }: VersionedRecord): boolean {
  if (siblings.length <= SIBLINGS_MAX) return false;
  return countValues(siblings) > Math.max(SIBLINGS_MAX, countValues(oldRecord?.siblings ?? []));
}

function countValues(siblings: readonly Sibling[]): number {
  return siblings.filter((sibling) => isValueOrTombstone(sibling) && sibling.body !== null).length;
}

/**
 * The context that a write actually uses, which decides the siblings that it replaces.
 *
 * In a last-writer-wins namespace, the client's context is restricted to the writes that this replica has. The client may have seen a write
 * W elsewhere that has not arrived here. W may have won over other values, and only a store that holds those values can put them into the
 * ledger. So the new write does not replace W, and their timestamps decide between them later.
 *
 * If a key in such a namespace has reached `SIBLINGS_MAX`, the write replaces all siblings, since the ledger can keep them.
 */
export function effectiveContext(
  { vector, siblings }: VersionedRecord,
  context: Context | undefined,
  isLastWriterWins: boolean,
): Context {
  if (!context) return { vector };
  if (!isLastWriterWins) return context;
  return siblings.length < SIBLINGS_MAX ? restrictContextTo(context, vector) : { vector };
}

/**
 * Returns the values that a write moves to the ledger, in a last-writer-wins namespace. The ledger is for
 * values that readers never saw, so it gets the replaced values that had lost a conflict.
 * If the write replaces this replica's winner, the winner goes to the ledger too in two cases: the writer had not seen it, or had
 * seen writes that this replica lacks. The writer may then have read a different winner, at another replica.
 * `context` is what the client sent, and `seen` is its `effectiveContext`.
 */
export function ledgerEntriesForWrite(
  oldRecord: VersionedRecord,
  context: Context | undefined,
  seen: Context,
  { timeMs, wallMs }: { readonly timeMs: number; readonly wallMs: number },
  policy: LedgerPolicy,
): readonly LedgerEntry[] {
  const winner = oldRecord.siblings[0];
  const isWinnerKnown =
    context === undefined ||
    (winner !== undefined && hasSeen(context, winner.dot) && descends(oldRecord.vector, coveringVector(context)));
  return oldRecord.siblings
    .slice(isWinnerKnown ? 1 : 0)
    .filter((sibling) => sibling.body !== null && hasSeen(seen, sibling.dot))
    .map((sibling) => ledgerEntryOf(sibling, timeMs, wallMs, policy));
}

/**
 * Detects a write between a client's read and its put, for clients that prefer a rejection to a conflict.
 * Returns `true` if both of these hold:
 * - `store` has written the key since the client read it. Writes of other stores alone do not count: they may be
 *   concurrent anyway, and waiting for them to pause could starve the client.
 * - The key has a value or a tombstone that the client has not seen. It need not come from `store`, whose write another
 *   store may have replaced. Partial updates alone do not count, because a put preserves them.
 */
export function hasNewerWriteAt(store: StoreId, record: VersionedRecord, context: Context, wallMs: number): boolean {
  const { vector, extraDot, valueSelector } = context;
  const seen = coveringVector(context);
  if (sequenceIn(record.vector, store) <= sequenceIn(seen, store)) return false;
  const unseen = record.siblings.filter((one) => isValueOrTombstone(one) && !covers(seen, one.dot));
  // The remaining cases depend on the form of the context.
  // The client read siblings X and Y, and replaces only X, whose dot is `extraDot`. That adds no conflict as long as X
  // is still here, and no write has folded partial updates into X (`foldedMs`). Unseen siblings then do not count,
  // because the client's own writes may have created them.
  const isUnchangedTarget = (one: Sibling): boolean =>
    extraDot !== undefined && sameDot(one.dot, extraDot) && !one.causal?.foldedMs;
  if (valueSelector === SELECT_BY_DOT && record.siblings.some(isUnchangedTarget)) return false;
  // The usual case: the vector covers all that the client has read.
  if (vector.size > 0) return unseen.length > 0;
  // The context names only the value to replace, by its dot. The client may have read the other values too, so they
  // count only if the named value is gone.
  if (extraDot) return unseen.length > 0 && !record.siblings.some(({ dot }) => sameDot(dot, extraDot));
  // The context names only the value to replace, by its hash (`valueSelector`), so the other values do not count. Or it
  // is empty: the client saw no value, so any live value is new to it.
  return valueSelector === undefined && unseen.some((one) => isLive(one, wallMs));
}

import { type Context, hasSeen, vectorBeyond, withinVector } from './context.ts';
import { overwriteCounter } from './counter.ts';
import type { Dot } from './dot.ts';
import { nextTimeMs, TIME_MS_MAX } from './hybrid-clock.ts';
import { mergeLedgers } from './ledger.ts';
import { compareSiblings, EMPTY_RECORD, type LedgerEntry, type Sibling, type VersionedRecord } from './record.ts';
import { isPlainRecord, plainOf } from './shown.ts';
import { isValue } from './sibling-kinds.ts';
import { descends, join, type VersionVector, withDot } from './version-vector.ts';

export interface NewValue {
  /** `null` deletes, and leaves a tombstone. */
  readonly body: Uint8Array | null;
  readonly contentType: string;
  readonly expiresAtMs: number | null;
  readonly session: VersionVector;
}

/**
 * How many concurrent values a write may leave at a key. A client that sends the same old context with every write adds one each time,
 * and each write stores them all again. Clients that merge what they read never have as many. Merges do not keep to this: each value
 * was acknowledged, and regions that are cut off from each other may each have added as many.
 */
export const SIBLINGS_MAX = 100;

/** How long hidden values stay readable in a last-writer-wins namespace. Namespaces that show siblings have no policy. */
export interface LedgerPolicy {
  readonly keepMs: number;
}

/**
 * Writes a value to a record: drops tombstones and the siblings that the context has seen, joins the context into the vector, and
 * adds the new value under `dot`. A write without a context replaces what this replica holds, so only writes that were truly concurrent become
 * siblings. The replica must already have the write that the context names as `own`.
 */
export function updateRecord(
  current: VersionedRecord | undefined,
  context: Context | undefined,
  value: NewValue,
  dot: Dot,
  wallMs: number,
  ledgerPolicy?: LedgerPolicy,
): VersionedRecord {
  const before = current ?? EMPTY_RECORD;
  const seen = seenOf(before, context, ledgerPolicy !== undefined);
  const timeMs = nextTimeMs(wallMs, current);
  if (context?.totals || !isPlainRecord(before)) {
    const plain = { ...before, siblings: before.siblings.filter(isValue).map(plainOf) };
    const hidden = ledgerPolicy ? hiddenBy(plain, context, seen, { timeMs, wallMs }, ledgerPolicy) : [];
    return overwriteCounter(before, seen, context, { dot, timeMs, ...value }, hidden);
  }
  // Tombstones go even if the context has not seen them: the vector covers what they hide. Another replica may have removed them
  // already, and would otherwise hold another record.
  const kept = before.siblings.filter(({ dot: written, body }) => body !== null && !hasSeen(seen, written));
  const sibling: Sibling = { dot, timeMs, ...value };
  const siblings = [sibling, ...kept].sort(compareSiblings);
  const hidden = ledgerPolicy ? hiddenBy(before, context, seen, { timeMs, wallMs }, ledgerPolicy) : [];
  return {
    vector: withDot(join(before.vector, seen.vector), dot),
    siblings,
    ledger: ledgerPolicy || before.ledger.length > 0 ? mergeLedgers(before.ledger, hidden, siblings[0]) : before.ledger,
  };
}

/**
 * Whether a write has made more siblings than a key may have. A write that adds none never has, nor has a delete: the next write drops
 * its tombstone.
 */
export function addsTooManySiblings(before: VersionedRecord | undefined, { siblings }: VersionedRecord): boolean {
  if (siblings.length <= SIBLINGS_MAX) return false;
  return valuesIn(siblings) > Math.max(SIBLINGS_MAX, valuesIn(before?.siblings ?? []));
}

function valuesIn(siblings: readonly Sibling[]): number {
  return siblings.filter((sibling) => isValue(sibling) && sibling.body !== null).length;
}

/**
 * What the write replaces. If the last writer wins, that is only what has arrived here. Values that have not arrived may hide
 * others, and only a store that has those can put them into the ledger. Between them and the new value, the clock decides.
 * Where too many values have arrived, the write replaces them all, since the ledger can keep them.
 */
function seenOf(
  { vector, siblings }: VersionedRecord,
  context: Context | undefined,
  isLastWriterWins: boolean,
): Context {
  if (!context) return { vector };
  if (!isLastWriterWins) return context;
  return siblings.length < SIBLINGS_MAX ? withinVector(context, vector) : { vector };
}

/**
 * The values for the ledger: those that the write drops and that readers could not see. The winner was visible, so it is left out,
 * except if the writer had not seen it, or has seen more than this replica has. Then another value may have won where the writer read.
 */
function hiddenBy(
  before: VersionedRecord,
  context: Context | undefined,
  seen: Context,
  { timeMs, wallMs }: { readonly timeMs: number; readonly wallMs: number },
  { keepMs }: LedgerPolicy,
): readonly LedgerEntry[] {
  const winner = before.siblings[0];
  const isWinnerKnown =
    context === undefined ||
    (winner !== undefined && hasSeen(context, winner.dot) && descends(before.vector, vectorBeyond(context)));
  return before.siblings
    .slice(isWinnerKnown ? 1 : 0)
    .filter((sibling) => sibling.body !== null && hasSeen(seen, sibling.dot))
    .map((sibling) => {
      // Not longer than the value lives. Computed as a duration, because the record's own time may be ahead of the clock.
      const livesMs = sibling.expiresAtMs === null ? keepMs : Math.max(0, sibling.expiresAtMs - Math.floor(wallMs));
      const keepUntilMs = Math.min(timeMs + Math.min(keepMs, livesMs), TIME_MS_MAX);
      return { sibling, hiddenAtMs: timeMs, keepUntilMs };
    });
}

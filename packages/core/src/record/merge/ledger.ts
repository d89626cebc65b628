// The ledger of a record keeps the values that lost to a concurrent write in a last-writer-wins namespace, so that they can be
// restored for a while. They are called hidden values. Replicas that have seen the same writes must have the same ledger, so
// nothing here depends on the local clock or on the order of merges.

import { compareDots } from '../causality/dot.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { compareSiblings, type LedgerEntry, type Sibling } from '../entries/record.ts';
import { uncompressedSizeOf } from '../values/compressed-value.ts';
import { compareSiblingVariants } from './forms.ts';

/** The maximum number of hidden values (losers of last-writer-wins conflicts) per key. Beyond that, the oldest are dropped. */
export const LEDGER_ENTRIES_MAX = 100;
/** Limits the hidden values of one key, so that they cannot make its record too large to send. */
export const LEDGER_BYTES_MAX = 16 * 1024 * 1024;

/** How long a last-writer-wins namespace keeps values that lost a conflict. Namespaces that show siblings have no such policy. */
export interface LedgerPolicy {
  readonly keepMs: number;
}

/**
 * Builds the entry for a value that a write with the timestamp `timeMs` moves to the ledger, at wall-clock time
 * `wallMs`. The ledger does not keep `causal`, the metadata about what the value's writer had seen.
 */
export function ledgerEntryOf(
  { causal: _causal, ...sibling }: Sibling,
  timeMs: number,
  wallMs: number,
  { keepMs }: LedgerPolicy,
): LedgerEntry {
  // An entry is not kept beyond its value's expiry. The remaining TTL is computed as a duration, because the record's timestamps may be
  // ahead of the wall clock.
  const remainingTtlMs = sibling.expiresAtMs === null ? keepMs : Math.max(0, sibling.expiresAtMs - Math.floor(wallMs));
  return { sibling, hiddenAtMs: timeMs, keepUntilMs: Math.min(timeMs + Math.min(keepMs, remainingTtlMs), TIME_MS_MAX) };
}

export function compareLedgerEntries(left: LedgerEntry, right: LedgerEntry): number {
  return compareSiblings(left.sibling, right.sibling);
}

/**
 * Whether two entries are identical. Equal dots are not enough, because replicas can hold different bytes (*variants*)
 * for one write, such as compressed and uncompressed.
 */
export function sameLedgerEntry(left: LedgerEntry, right: LedgerEntry): boolean {
  return (
    left.hiddenAtMs === right.hiddenAtMs &&
    left.keepUntilMs === right.keepUntilMs &&
    compareDots(left.sibling.dot, right.sibling.dot) === 0 &&
    compareSiblingVariants(left.sibling, right.sibling) === 0
  );
}

/**
 * Builds a record's ledger from entries in any order. No local clock is used, so all replicas get the same ledger, in whatever order they
 * merge.
 * - An entry is dropped if it has expired by `lastTimeMs`, the time of the record's last write.
 * - A value that occurs twice is kept once, with the earlier time at which it was hidden.
 * - If there are too many entries or bytes, the values that were written last stay.
 */
export function buildLedger(entries: readonly LedgerEntry[], lastTimeMs: number | undefined): readonly LedgerEntry[] {
  const byDot = new Map<string, LedgerEntry>();
  for (const entry of entries) {
    if (entry.keepUntilMs <= (lastTimeMs ?? 0)) continue;
    const name = `${entry.sibling.dot.store}:${entry.sibling.dot.sequence}`;
    const other = byDot.get(name);
    byDot.set(name, other ? preferredEntry(other, entry) : entry);
  }
  const kept: LedgerEntry[] = [];
  let bytes = 0;
  for (const entry of [...byDot.values()].sort(compareLedgerEntries)) {
    bytes += uncompressedSizeOf(entry.sibling);
    if (kept.length === LEDGER_ENTRIES_MAX || bytes > LEDGER_BYTES_MAX) break;
    kept.push(entry);
  }
  return kept;
}

/**
 * Chooses between two ledger entries for the same write: the one that was made first. Say that the write set `size` to
 * 1 in an object, and lost. An entry holds the whole object as it was when the entry was made. Partial updates may have
 * changed the object before the second entry was made, so that entry may no longer have `size` 1.
 */
function preferredEntry(one: LedgerEntry, other: LedgerEntry): LedgerEntry {
  const order =
    other.hiddenAtMs - one.hiddenAtMs ||
    other.keepUntilMs - one.keepUntilMs ||
    compareSiblingVariants(other.sibling, one.sibling);
  return order < 0 ? other : one;
}

/** Merges two ledgers. Returns `local` itself if nothing changes, so that callers can compare by identity. */
export function mergeLedgers(
  local: readonly LedgerEntry[],
  incoming: readonly LedgerEntry[],
  lastTimeMs: number | undefined,
): readonly LedgerEntry[] {
  if (local.length === 0 && incoming.length === 0) return local;
  const merged = buildLedger([...local, ...incoming], lastTimeMs);
  const equalsLocal =
    merged.length === local.length && merged.every((entry, at) => sameLedgerEntry(entry, local[at] as LedgerEntry));
  return equalsLocal ? local : merged;
}

// The data model of a record, a replica's state for one eventual key: its version vector, siblings, ledger and changes (CRDT entries).

import type { CausalMetadata } from '../causality/causal-metadata.ts';
import { compareDots, type Dot } from '../causality/dot.ts';
import { EMPTY_VECTOR, type VersionVector } from '../causality/version-vector.ts';
import type { CrdtTable } from './crdt-table.ts';

/** One of several concurrent values of a key, or the tombstone that a delete leaves. */
export interface Sibling {
  readonly dot: Dot;
  /** Milliseconds of the hybrid clock. Used for display and last-writer-wins, never for causality. */
  readonly timeMs: number;
  /** The value's bytes as they were sent; `null` is a tombstone. */
  readonly body: Uint8Array | null;
  /**
   * The media type of the value. Release 0.3.0 kept counts and TTLs as siblings with internal types (record/legacy/sibling-kinds.ts),
   * which clients never see.
   */
  readonly contentType: string;
  /**
   * When the value expires, in milliseconds since 1970 on the cluster clock. `null` if it never does.
   * If the key had changes, its tombstone keeps the time at which the key would have expired. An increment that is
   * concurrent with the delete, and so survives it, expires then.
   */
  readonly expiresAtMs: number | null;
  /**
   * The writer's session token, or an empty vector if the writer had no session. A session that reads this value joins the token into its
   * own token, so that it also sees everything that the writer had seen.
   */
  readonly session: VersionVector;
  /** The state in which the write found its key, used to resolve it against concurrent partial updates. */
  readonly causal?: CausalMetadata | undefined;
}

/**
 * A value that is kept for a while so that it can be restored. Readers did not see it, because it lost to a concurrent value in a
 * last-writer-wins namespace. A later write then moved it from the siblings to the ledger.
 */
export interface LedgerEntry {
  readonly sibling: Sibling;
  /** The timestamp of the write that moved the value to the ledger. */
  readonly hiddenAtMs: number;
  /** The entry expires once a write of the record has at least this timestamp. No local clock is involved, so all replicas agree. */
  readonly keepUntilMs: number;
}

/**
 * What a replica holds for one key. It is a dotted version vector set (Almeida et al., *Scalable and accurate causality tracking
 * for eventually consistent stores*, 2014).
 *
 * Invariants, which `updateRecord` and `mergeRecords` keep and `decodeRecord` checks:
 * 1. `vector` covers the dot of every sibling, ledger entry and change.
 * 2. `siblings` and `ledger` are ordered by `compareSiblings`, winner first. No dot occurs twice.
 */
export interface VersionedRecord {
  readonly vector: VersionVector;
  readonly siblings: readonly Sibling[];
  readonly ledger: readonly LedgerEntry[];
  /** The CRDT entries written by partial updates. Unset if there are none, and never empty. */
  readonly changes?: CrdtTable | undefined;
}

export const EMPTY_RECORD: VersionedRecord = { vector: EMPTY_VECTOR, siblings: [], ledger: [] };

/** Orders siblings by descending time, then by descending dot. The first is the winner, and is the same for all readers. */
export function compareSiblings(left: Sibling, right: Sibling): number {
  return right.timeMs - left.timeMs || compareDots(right.dot, left.dot);
}

/** Whether readers may see this sibling: it is a value, and has not expired. Expired values are hidden before they are removed. */
export function isLive(sibling: Pick<Sibling, 'body' | 'expiresAtMs'>, wallMs: number): boolean {
  return sibling.body !== null && (sibling.expiresAtMs === null || sibling.expiresAtMs > wallMs);
}

/**
 * The highest timestamp among the record's values, tombstones and changes. Every partial update leaves a change for
 * the key as a whole (`keyLevelChanges`, latest first), so the changes of fields need not be checked.
 */
export function latestWriteTimeMs({
  siblings,
  changes,
}: Pick<VersionedRecord, 'siblings' | 'changes'>): number | undefined {
  const siblingMs = siblings[0]?.timeMs;
  const changeMs = changes?.keyLevelChanges[0]?.timeMs;
  return changeMs === undefined ? siblingMs : Math.max(changeMs, siblingMs ?? 0);
}

/** Returns the record with these changes, omitting the field if there are none. */
export function withChanges(
  { vector, siblings, ledger }: VersionedRecord,
  changes: CrdtTable | undefined,
): VersionedRecord {
  return changes && !changes.isEmpty ? { vector, siblings, ledger, changes } : { vector, siblings, ledger };
}

/**
 * Whether any write of the record has left causal metadata: `causal` in a sibling, or `incarnation` (which lifetime of
 * the key it belongs to) in a change. As in `latestWriteTimeMs`, the changes of fields need not be checked.
 */
export function hasCausalMetadata({ siblings, changes }: VersionedRecord): boolean {
  return (
    siblings.some(({ causal }) => causal) || (changes?.keyLevelChanges.some(({ incarnation }) => incarnation) ?? false)
  );
}

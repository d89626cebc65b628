// Merges two replicas' records of an eventual key: their siblings, ledgers and *changes* (the CRDT entries of partial
// updates). Two replicas can hold different bytes for the same sibling, for example if only one has compressed it.
// Of these *variants*, every replica keeps the same one (`forms.ts`).

import { sameDot } from '../causality/dot.ts';
import { covers, descends, EMPTY_VECTOR, join, type VectorLookup } from '../causality/version-vector.ts';
import {
  compareSiblings,
  EMPTY_RECORD,
  type LedgerEntry,
  latestWriteTimeMs,
  type Sibling,
  type VersionedRecord,
} from '../entries/record.ts';
import { isCompressed } from '../legacy/sibling-kinds.ts';
import { compareSiblingVariants } from './forms.ts';
import { mergeLedgers, sameLedgerEntry } from './ledger.ts';
import { type MergedChanges, mergeChanges } from './merge-changes.ts';

export interface MergeOutcome {
  readonly record: VersionedRecord;
  /** Whether the merge changed the local record, so that `record` must be stored. */
  readonly changed: boolean;
  /** Whether `record` equals the incoming record, so that the incoming bytes can be stored unchanged. */
  readonly equalsIncoming: boolean;
  /** Whether the merge combined conflicting changes, which set one field to different values. */
  readonly hasFieldConflicts: boolean;
}

const NO_CHANGES: MergedChanges = {
  changes: undefined,
  equalsLocal: true,
  equalsIncoming: true,
  hasFieldConflicts: false,
};

/**
 * Merges another store's record into the local record. A sibling or a change is kept if the other side has it too, or
 * has not seen its dot. The vectors are joined by maximum. The merge is commutative, associative and idempotent.
 *
 * This store's `claims` keep late and duplicate messages from resurrecting old values, even after the record was
 * garbage-collected (Gonçalves et al., *DottedDB*, 2017). Suppose that the claim on store A is 20, and A's write 15
 * arrives. It was merged here before. If the local record lacks it, it has been replaced, so it is not added again.
 * Pass an empty vector to merge only the two records.
 */
export function mergeRecords(
  local: VersionedRecord | undefined,
  incoming: VersionedRecord,
  claims: VectorLookup = EMPTY_VECTOR,
): MergeOutcome {
  if (replacesAllOf(local ?? EMPTY_RECORD, incoming, claims))
    return { record: incoming, changed: true, equalsIncoming: true, hasFieldConflicts: false };
  return mergeEntries(local, incoming, claims);
}

/**
 * Detects the common case, which needs no new record: the incoming record is a single new write that
 * has seen everything in the local record.
 */
function replacesAllOf(local: VersionedRecord, incoming: VersionedRecord, claims: VectorLookup): boolean {
  if (incoming.siblings.length !== 1 || !hasOnlySiblings(local) || !hasOnlySiblings(incoming)) return false;
  const { dot } = incoming.siblings[0] as Sibling;
  const isKnown = covers(local.vector, dot) || covers(claims, dot);
  return !isKnown && descends(incoming.vector, local.vector);
}

function hasOnlySiblings({ ledger, changes }: VersionedRecord): boolean {
  return ledger.length === 0 && changes === undefined;
}

function mergeEntries(
  local: VersionedRecord | undefined,
  incoming: VersionedRecord,
  claims: VectorLookup,
): MergeOutcome {
  const localRecord = local ?? EMPTY_RECORD;
  const hasChanges = localRecord.changes !== undefined || incoming.changes !== undefined;
  const compare = hasChanges ? compareSiblingVariants : compareCompression;
  const keptLocal: Sibling[] = [];
  let isLocalKept = true;
  for (const sibling of localRecord.siblings) {
    const kept = covers(incoming.vector, sibling.dot) ? survivingVariant(sibling, incoming.siblings, compare) : sibling;
    if (kept) keptLocal.push(kept);
    if (kept !== sibling) isLocalKept = false;
  }
  // Normally, what `claims` covers is not added again. There is one exception:
  // 1. A counter is deleted. That leaves a tombstone and *marks*: changes that record the deleted amounts.
  // 2. This store garbage-collects the record. Store B still has it, increments the counter, and sends the record.
  // 3. B's record still has the tombstone and the marks, which `claims` covers. Without them, this store would have the
  //    same vector as B, but different bytes. Tombstones and marks show no data, so this store accepts them again.
  const readmitsCollected = !local && hasChanges && !descends(claims, incoming.vector);
  const addedSiblings = incoming.siblings.filter(
    ({ dot, body }) =>
      !covers(localRecord.vector, dot) && (!covers(claims, dot) || (readmitsCollected && body === null)),
  );
  const siblings = addedSiblings.length === 0 ? keptLocal : [...keptLocal, ...addedSiblings].sort(compareSiblings);
  const mergedChanges = hasChanges ? mergedChangesOf(localRecord, incoming, claims, readmitsCollected) : NO_CHANGES;
  const { changes, hasFieldConflicts } = mergedChanges;
  const ledger = mergeLedgers(localRecord.ledger, incoming.ledger, latestWriteTimeMs({ siblings, changes }));
  const vector = join(localRecord.vector, incoming.vector);
  const isUnchanged = isLocalKept && addedSiblings.length === 0 && mergedChanges.equalsLocal;
  const changed = local
    ? !isUnchanged || ledger !== localRecord.ledger || vector !== localRecord.vector
    : !isUnchanged || !descends(claims, incoming.vector);
  const record = changes ? { vector, siblings, ledger, changes } : { vector, siblings, ledger };
  return {
    record,
    changed,
    equalsIncoming: changed && mergedChanges.equalsIncoming && isSame(record, incoming, compare),
    hasFieldConflicts,
  };
}

function mergedChangesOf(
  local: VersionedRecord,
  incoming: VersionedRecord,
  claims: VectorLookup,
  readmitsMarks: boolean,
): MergedChanges {
  return mergeChanges(
    {
      changes: local.changes,
      hasSeen: ({ dot, kind }) =>
        covers(local.vector, dot) || (covers(claims, dot) && !(readmitsMarks && kind === 'mark')),
    },
    { changes: incoming.changes, hasSeen: ({ dot }) => covers(incoming.vector, dot) },
  );
}

/** Orders the variants of one sibling, preferred first. */
type VariantComparator = (one: Sibling, other: Sibling) => number;

/**
 * A cheaper `compareSiblingVariants` for records without changes, which prefers the compressed variant. That suffices
 * unless a variant was *folded* (stored again with changes applied, at the time `causal.foldedMs`), or an import has
 * dropped the `causal` metadata of one variant.
 */
function compareCompression(one: Sibling, other: Sibling): number {
  if (one.causal?.foldedMs || one.causal?.foldedMs !== other.causal?.foldedMs)
    return compareSiblingVariants(one, other);
  return Number(isCompressed(other)) - Number(isCompressed(one));
}

/**
 * Decides the fate of a local sibling whose dot the other record has seen. Returns `undefined` if the
 * other record has replaced it, and otherwise the preferred of its two variants.
 */
function survivingVariant(
  localSibling: Sibling,
  others: readonly Sibling[],
  compare: VariantComparator,
): Sibling | undefined {
  const other = others.find(({ dot }) => sameDot(dot, localSibling.dot));
  return other && (compare(other, localSibling) < 0 ? other : localSibling);
}

function isSame(record: VersionedRecord, other: VersionedRecord, compare: VariantComparator): boolean {
  const isSameSibling = (one: Sibling, at: number): boolean => {
    const theirs = other.siblings[at] as Sibling;
    return one === theirs || (sameDot(one.dot, theirs.dot) && compare(one, theirs) === 0);
  };
  return (
    record.siblings.length === other.siblings.length &&
    record.ledger.length === other.ledger.length &&
    record.vector.size === other.vector.size &&
    descends(other.vector, record.vector) &&
    record.siblings.every(isSameSibling) &&
    record.ledger.every((entry, at) => sameLedgerEntry(entry, other.ledger[at] as LedgerEntry))
  );
}

import type { StoreId } from '../base/ids.ts';
import { covers, descends, type VersionVector } from '../record/causality/version-vector.ts';
import { type VersionedRecord, withChanges } from '../record/entries/record.ts';

/**
 * The four *rules of removal*, by which a store garbage-collects a record that has only tombstones or expired values.
 * Each function below implements one. They rely on *claims*: for each store, the sequence up to which a replica has
 * merged that store's writes. Without any one of the rules, deleted values are resurrected or new values are lost:
 * `change-stream.property.test.ts` disables each rule to demonstrate this. Expired records have one more rule, in
 * `expiry-promise.ts`.
 */

/**
 * Another store's report of its replication progress. `claims` covers every write that the store had merged when it reported, including its
 * own writes.
 */
export interface ClaimReport {
  readonly id: StoreId;
  readonly claims: VersionVector;
  /** The reporting store has promised not to extend the TTL of values that expire by this time (`ExpiryPromise`). */
  readonly pastMs: number;
}

/**
 * The two progress reports that this store keeps per peer. Tombstone removal may rely on the older
 * report. The newer report is pending until this store has merged the same writes.
 */
export interface PeerClaimReports {
  /** The latest report for which this store has itself merged every write that the report covers. Tombstone removal relies only on it. */
  readonly usable: ClaimReport | undefined;
  /** A newer report, which replaces `usable` once this store has merged all the writes that it covers. */
  readonly pending: ClaimReport | undefined;
}

export const NO_REPORTS: PeerClaimReports = { usable: undefined, pending: undefined };

/**
 * Adds a peer's latest report of which writes it has merged. Tombstone removal may rely on the report only once this store has merged the
 * same writes (rule 1 of removal). Otherwise a record could look deleted merely because a write that was concurrent with the delete has not
 * arrived yet. `merged` holds the claims of this store.
 */
export function addReport(
  { usable, pending }: PeerClaimReports,
  latest: ClaimReport,
  merged: VersionVector,
): PeerClaimReports {
  // A peer gets a new id with a new disk. Reports under its former id no longer count.
  const isMerged = ({ id, claims }: ClaimReport) => id === latest.id && descends(merged, claims);
  if (isMerged(latest)) return { usable: latest, pending: undefined };
  if (pending && isMerged(pending)) return { usable: pending, pending: latest };
  const keepIfSameStoreId = (report: ClaimReport | undefined) => (report?.id === latest.id ? report : undefined);
  return { usable: keepIfSameStoreId(usable), pending: keepIfSameStoreId(pending) ?? latest };
}

/**
 * Whether a replica has merged every write in a record's version vector, and has promised not to extend the
 * TTL of values that expired by `endMs`, which is 0 for a deleted record. By rule 2 of removal, this must hold
 * for all replicas. Having merged just the delete is not enough, because a replica that missed another of the
 * writes could still send a value that the record has replaced.
 */
export function allowsRemoval(
  report: Omit<ClaimReport, 'id'> | undefined,
  vector: VersionVector,
  endMs: number,
): boolean {
  return report !== undefined && descends(report.claims, vector) && report.pastMs >= endMs;
}

/**
 * The starting point for a write to a key without a record, chosen so that the write supersedes any removed tombstone (rule 3 of
 * removal). It has no values. Its version vector, `removed`, covers all records that this store has removed.
 * Without it, a tombstone that other replicas still hold would count as concurrent with the new value. The tombstone
 * would stay as a sibling of the value, or even hide it if the delete came from a fast clock.
 */
export function baseRecordForNewKey(removed: VersionVector | undefined): VersionedRecord | undefined {
  return removed && removed.size > 0 ? { vector: removed, siblings: [], ledger: [] } : undefined;
}

/**
 * Drops the values and changes (CRDT entries) of `record` that a peer has already garbage-collected (rule 4 of removal:
 * absence is a deletion). Call this when the peer, asked for the key, had no record. `claims` are the peer's claims
 * from before that request. If they cover a value, the peer once had that value, and so must have removed it.
 *
 * Returns `record` itself if no value is dropped, and `undefined` if the claims cover the whole record.
 */
export function withoutCollectedByPeer(record: VersionedRecord, claims: VersionVector): VersionedRecord | undefined {
  if (descends(claims, record.vector)) return undefined;
  // Two things stay even if the peer has removed them: marks, which record how much of a counter was overwritten, and
  // the tombstones of a record that still has changes. When the peer receives this record's newer writes, it takes both
  // back (`mergeRecords`), so that the replicas end up identical.
  const changes = record.changes?.filter(({ dot, kind }) => !covers(claims, dot) || kind === 'mark');
  const siblings = record.siblings.filter(({ dot, body }) => !covers(claims, dot) || (changes && body === null));
  if (siblings.length === record.siblings.length && changes === record.changes) return record;
  const ledger = record.ledger.filter(({ sibling }) => !covers(claims, sibling.dot));
  return withChanges({ vector: record.vector, siblings, ledger }, changes);
}

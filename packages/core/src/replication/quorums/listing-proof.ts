// A listing at level `strong` asks several replicas for a *page*: their stored rows for a range of keys. This file decides for which
// keys those rows already prove the current value, so that only the remaining keys need a quorum read each.

import { sameBytes } from '../../base/bytes.ts';
import type { StoreName } from '../../base/ids.ts';
import { type Quorum, satisfiesQuorum } from '../../cluster/placement/quorum.ts';
import {
  decodeRegister,
  isAbsentInRegister,
  isLastAcceptedChosen,
  isRegisterBytes,
} from '../../consensus/codec/register-codec.ts';
import { compareBallots } from '../../consensus/paxos/ballot.ts';
import { type Proposal, proposalAsRecord } from '../../consensus/paxos/register.ts';
import { decodeRecord } from '../../record/codec/record-codec.ts';
import type { VersionedRecord } from '../../record/entries/record.ts';
import { addReply, staleReplicas, startRead } from './read.ts';

/** The rows that the replicas returned for one key of a listing, by replica. A replica that returned no row for the key has no entry. */
export type RowsByReplica = ReadonlyMap<StoreName, Uint8Array>;

export interface ProvenValue {
  /** The key's current value, as a record. `undefined` for a register that was never written. */
  readonly record: VersionedRecord | undefined;
}

/**
 * The current value of one key of a strong listing, if the rows that the replicas sent (`rowsByReplica`) prove it. A tombstone proves that the
 * key is absent. If the result is `undefined`, the caller must read the key from a quorum. The rows must have been read after the
 * client's request began, from stores that may count in a quorum.
 */
export function findProvenValue(rowsByReplica: RowsByReplica, quorum: Quorum): ProvenValue | undefined {
  if (!satisfiesQuorum(quorum, rowsByReplica)) return undefined;
  const [first] = rowsByReplica.values();
  return isRegisterBytes(first as Uint8Array)
    ? proveFromRegisters(rowsByReplica, quorum)
    : proveFromRecords(rowsByReplica, quorum);
}

/**
 * Whether a replica may omit a row from its response to a listing of a strong namespace. It omits
 * tombstones that it knows to be chosen, so that a range with many deleted keys is cheap to list. A
 * tombstone that is only accepted must be sent, because it may never be chosen.
 * The listing may still treat a key as absent if a majority returns no row for it. Any value that was
 * chosen before the listing began was accepted by one replica of that majority. That replica omits the
 * key only if a later tombstone is chosen, so the value is deleted.
 * @throws MalformedBytes
 */
export function mayOmitFromListing(row: Uint8Array): boolean {
  return isRegisterBytes(row) && isLastAcceptedChosen(row) && isAbsentInRegister(row);
}

/**
 * Finds a register's current value from the rows that the replicas returned for a listing. A value is proven if one replica knows that
 * it is chosen, and a majority has accepted no higher ballot.
 *
 * A read of a single key (`findChosenProposal`) also trusts a ballot that a majority has accepted. That would be unsafe
 * here, because the majority could include a disk that has since been lost and replaced. A read detects this by sending
 * the store ids of all replicas with its query, but a listing does not send them.
 */
function proveFromRegisters(rowsByReplica: RowsByReplica, quorum: Quorum): ProvenValue | undefined {
  const states = [...rowsByReplica].map(([store, row]) => ({ store, ...decodeRegister(row) }));
  let chosen: Proposal | undefined;
  for (const { committed } of states)
    if (committed && (!chosen || compareBallots(committed.ballot, chosen.ballot) > 0)) chosen = committed;
  if (!chosen) return undefined;
  const { ballot, value } = chosen;
  // A row with only a Paxos promise does not count. Its replica may have accepted a later tombstone, garbage-collected
  // the tombstone's row, and then made a promise in a new, empty row.
  const withoutHigherBallot = states.filter(({ accepted }) => accepted && compareBallots(accepted.ballot, ballot) <= 0);
  if (!satisfiesQuorum(quorum, new Set(withoutHigherBallot.map(({ store }) => store)))) return undefined;
  // A value with an expiry time needs a quorum read, because the replicas' clocks decide whether it has
  // expired, and listing responses do not include those clocks.
  if (value && value.body !== null && value.expiresAtMs !== null) return undefined;
  // The value carries an intent, the pending write of a transaction. Only a read can determine whether it has
  // committed.
  if (value?.markers?.intent?.next) return undefined;
  return { record: proposalAsRecord(chosen) };
}

/**
 * Finds the current record of a key in an eventual namespace, by merging the rows that the replicas returned for a listing. The result
 * counts only if a majority already holds the merged record, because otherwise read repair is needed first (`readQuorum`).
 */
function proveFromRecords(rowsByReplica: RowsByReplica, quorum: Quorum): ProvenValue | undefined {
  const rows = [...rowsByReplica.values()];
  const first = rows[0] as Uint8Array;
  if (rows.every((row) => sameBytes(row, first))) return { record: decodeRecord(first) };
  let read = startRead([...rowsByReplica.keys()], quorum);
  for (const [store, bytes] of rowsByReplica) read = addReply(read, store, decodeRecord(bytes));
  const stale = staleReplicas(read);
  const upToDate = new Set([...rowsByReplica.keys()].filter((store) => !stale.includes(store)));
  return satisfiesQuorum(quorum, upToDate) ? { record: read.merged } : undefined;
}

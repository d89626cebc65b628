// Builds register rows that hold only a *chosen* value: one that a Paxos majority has accepted. Such rows pass
// definitions and strong keys to other stores without a Paxos round.

import type { RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, encodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Ballot } from '@meridian/core/consensus/paxos/ballot';
import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import type { RowToMerge } from '../store/rows/merge-rows.ts';

/** Builds the row of a register in which `value` was chosen with `ballot`. Any replica can merge this row into its store. */
export function buildChosenValueRow(key: RecordKey, ballot: Ballot, value: RegisterValue | null): RowToMerge {
  const chosen = { ballot, value };
  // `isHearsay` would mark the accepted value as copied from other replicas after a disk loss, and so not as a vote.
  return { key, bytes: encodeRegister({ promised: ballot, accepted: chosen, committed: chosen, isHearsay: false }) };
}

/**
 * Reduces a register's row to its chosen value, to send it to another store. Returns `undefined` if no value is known to be
 * chosen. Undecided proposals are omitted. The Paxos promise is omitted too, because a store that copied it would reject even
 * the proposer that received the promise. Rows that are not registers are returned unchanged.
 */
export function reduceToChosenValue({ key, bytes }: RowToMerge): RowToMerge | undefined {
  if (!isRegisterBytes(bytes)) return { key, bytes };
  const { committed } = decodeRegister(bytes);
  return committed && buildChosenValueRow(key, committed.ballot, committed.value);
}

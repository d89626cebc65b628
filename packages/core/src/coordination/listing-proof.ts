import type { VersionedRecord } from '../causality/record.ts';
import type { StoreName } from '../ids.ts';
import { isEnough, type Quorum } from '../placement/quorum.ts';
import { sameBytes } from '../wire/bytes.ts';
import { decodeRecord } from '../wire/record-codec.ts';
import { decodeRegister, isAbsentInRegister, isRegisterBytes, isSettledRegister } from '../wire/register-codec.ts';
import { compareBallots } from './paxos/ballot.ts';
import { type Proposal, registerRecord } from './paxos/register.ts';
import { addReply, staleReplicas, startRead } from './read.ts';

/** The rows of one key on the pages of several replicas. A replica whose page has no row for it is not included. */
export type Shown = ReadonlyMap<StoreName, Uint8Array>;

export interface Proven {
  /** `undefined` for a register that was never written. */
  readonly record: VersionedRecord | undefined;
}

/**
 * The answer of a read at level strong, if the pages alone prove it. They must be from after the read began, and from stores that may
 * count in a quorum. `undefined` if they prove nothing: then the key must be read by itself. A tombstone proves that a key is absent.
 */
export function provenBy(shown: Shown, quorum: Quorum): Proven | undefined {
  if (!isEnough(quorum, shown)) return undefined;
  const [first] = shown.values();
  return isRegisterBytes(first as Uint8Array) ? registerIn(shown, quorum) : recordIn(shown, quorum);
}

/**
 * Whether a replica may leave out the row on a page of a strong namespace: if the key is deleted, and the replica knows that the
 * tombstone is chosen. Otherwise a range with many deleted keys would cost much more than what is listed of it.
 *
 * A key that no page of a majority shows is absent. Suppose that a value was chosen before the pages were read. Then one of these
 * replicas has accepted it, and its tombstone must have a higher ballot. So the value was deleted before the page was read.
 * A tombstone that is only accepted proves nothing: a minority may have it. @throws MalformedBytes
 */
export function mayBeLeftOut(row: Uint8Array): boolean {
  return isRegisterBytes(row) && isSettledRegister(row) && isAbsentInRegister(row);
}

/**
 * A value is proven if one replica knows it to be chosen and a majority has accepted nothing above it. This is the second rule of
 * `chosenBy` (coordination/paxos/register-read.ts). The first one, that a majority has accepted the same ballot, must not be used here:
 * it is safe only if the question names all replicas, so that they refuse to count together with a store that was replaced. Requests for
 * pages do not name them.
 */
function registerIn(shown: Shown, quorum: Quorum): Proven | undefined {
  const states = [...shown].map(([store, row]) => ({ store, ...decodeRegister(row) }));
  let chosen: Proposal | undefined;
  for (const { committed } of states)
    if (committed && (!chosen || compareBallots(committed.ballot, chosen.ballot) > 0)) chosen = committed;
  if (!chosen) return undefined;
  const { ballot, value } = chosen;
  const notAbove = states.filter(({ accepted }) => !accepted || compareBallots(accepted.ballot, ballot) <= 0);
  if (!isEnough(quorum, new Set(notAbove.map(({ store }) => store)))) return undefined;
  // Only the clocks of the replicas can tell whether it has expired, and pages do not contain them.
  if (value && value.body !== null && value.expiresAtMs !== null) return undefined;
  return { record: registerRecord(chosen) };
}

/** A record is proven if a majority holds all that any replica showed. Then nothing has to be written back (see `readQuorum`). */
function recordIn(shown: Shown, quorum: Quorum): Proven | undefined {
  const rows = [...shown.values()];
  const first = rows[0] as Uint8Array;
  if (rows.every((row) => sameBytes(row, first))) return { record: decodeRecord(first) };
  let read = startRead([...shown.keys()], quorum);
  for (const [store, bytes] of shown) read = addReply(read, store, decodeRecord(bytes));
  const stale = staleReplicas(read);
  const upToDate = new Set([...shown.keys()].filter((store) => !stale.includes(store)));
  return isEnough(quorum, upToDate) ? { record: read.merged } : undefined;
}

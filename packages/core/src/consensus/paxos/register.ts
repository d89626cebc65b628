// The data model of a register, a replica's Paxos state for one strong key: its values, proposals and transaction markers.

import type { Sequence, StoreId } from '../../base/ids.ts';
import type { VersionVector } from '../../record/causality/version-vector.ts';
import type { VersionedRecord } from '../../record/entries/record.ts';
import type { ProposerId } from './ballot.ts';
import { type Ballot, ZERO_BALLOT } from './ballot.ts';

/** A change that the register has applied. A retry of the same request gets the same result and is not applied twice. */
export interface AppliedRequest {
  /**
   * Identifies the request, in up to 32 characters. With an idempotency key, it is a hash of that key
   * and a hash of the request. Otherwise the proposer generates it.
   */
  readonly id: string;
  /**
   * Whether the client sent an idempotency key. If so, the entry is kept for at least `REQUEST_KEEP_MS`. Otherwise it is kept only
   * while its proposer may retry.
   */
  readonly hasIdempotencyKey: boolean;
  /** The version that the change created. This field and the following fields form the result that a retry gets. */
  readonly version: number;
  readonly timeMs: number;
  readonly expiresAtMs: number | null;
  /** Whether the key had a value, neither deleted nor expired, before the change. */
  readonly existed: boolean;
  /** The store that proposed the change. `null` without an idempotency key, and in rows written by releases that did not store it. */
  readonly writer: StoreId | null;
  /** The result of an increment. Stored only for requests with an idempotency key. */
  readonly counter?: string | undefined;
  /** The encoded results of a transaction. Set only in the separate register that stores them for retries. */
  readonly answer?: Uint8Array | undefined;
}

/** The value of a register. Immutable: each change makes a new one with the next version. */
export interface RegisterValue {
  /**
   * Counts the changes of the register, from 1. It jumps ahead if the key may have been deleted and garbage-collected
   * (`baseVersionForNextChange`). No two values of a register ever have the same version, so it serves as the `ETag`.
   */
  readonly version: number;
  /** The store whose node proposed this value. */
  readonly writer: StoreId;
  /** When the value was written, in milliseconds of a hybrid clock. It rises with the version, and is used only for display. */
  readonly timeMs: number;
  /** The bytes that the client sent. `null` is a tombstone. */
  readonly body: Uint8Array | null;
  readonly contentType: string;
  /**
   * When the value expires, in wall-clock milliseconds; `null` if it never does. Clients see an expired
   * value as absent only once a tombstone has been chosen in its place.
   */
  readonly expiresAtMs: number | null;
  /** The session token of the client that wrote this value. A session that reads the value merges this token into its own token. */
  readonly session: VersionVector;
  /** The recent changes that the register remembers in order to recognize retries, oldest first. */
  readonly requests: readonly AppliedRequest[];
  /**
   * Serves clients' retries of writes without an idempotency key: the recent results, under the id that the client gave
   * each write. Encoded by `client-writes-codec.ts`, and decoded only by proposers.
   */
  readonly clientWrites?: Uint8Array | undefined;
  /**
   * What transactions have left in the value. Set from the key's first transaction on, even when no marker remains, so
   * that a restore can tell which keys may belong to a transaction.
   */
  readonly markers?: Markers | undefined;
}

/** A value proposed under a ballot. `value` is `null` for a register that was never written. */
export interface Proposal {
  readonly ballot: Ballot;
  readonly value: RegisterValue | null;
}

/**
 * The state of an acceptor for one register. It is on disk before a reply that depends on it is sent.
 *
 * Invariants, which acceptor.ts keeps and register-codec.ts checks:
 * 1. `promised` is at least the ballot of `accepted`, and neither ballot ever decreases.
 * 2. The ballot of `accepted` is at least that of `committed`. If the ballots are equal, both fields hold the same object.
 * 3. If `isHearsay` is true, `accepted` has a higher ballot than `committed`.
 * 4. `missed` is set only while nothing is accepted.
 */
export interface RegisterState {
  readonly promised: Ballot;
  readonly accepted: Proposal | undefined;
  /** The last proposal that this replica knows to be chosen. A read at level `eventual` may return it. */
  readonly committed: Proposal | undefined;
  /**
   * Whether `accepted` is only a copy, taken from other replicas when this store replaced a lost disk. It is reported
   * to proposers, because the lost disk may have accepted it. It does not count as a vote, because this store never
   * accepted it and may have promised a higher ballot.
   */
  readonly isHearsay: boolean;
  /**
   * The ballot of a chosen value that this replica may have missed. Another replica sent the value, but it was not
   * merged, because it may instead be an old value of a key that was since deleted and removed here (`floor.ts`). No
   * replica removes the key until a quorum read has determined which case applies.
   */
  readonly missed?: Ballot | undefined;
}

export const EMPTY_REGISTER: RegisterState = {
  promised: ZERO_BALLOT,
  accepted: undefined,
  committed: undefined,
  isHearsay: false,
};

/** Whether the register holds a tombstone or was never written. Does not check whether a value has expired. */
export function isAbsent(value: RegisterValue | null): value is null | (RegisterValue & { readonly body: null }) {
  return value === null || value.body === null;
}

/** Presents a chosen value as a record with one sibling, for listings, exports and eventual reads. Its dot is `(writer, version)`. */
export function proposalAsRecord(committed: Proposal | undefined): VersionedRecord | undefined {
  const value = committed?.value;
  if (!value || isPlaceholder(value)) return undefined;
  const { writer, timeMs, body, contentType, expiresAtMs, session } = value;
  const sequence = value.version as Sequence;
  const sibling = { dot: { store: writer, sequence }, timeMs, body, contentType, expiresAtMs, session };
  return { vector: new Map([[writer, sequence]]), siblings: [sibling], ledger: [] };
}

/** One attempt to commit a transaction. It is committed once the intents of all its keys are chosen. */
export interface TransactionAttempt {
  /** Also the id under which the written keys remember the request (`proposalRequestId`). */
  readonly id: string;
  readonly proposer: ProposerId;
  /** The transaction's keys, without their namespace id. */
  readonly keys: readonly string[];
  /** For each key, the round of the only ballot under which its intent is proposed. */
  readonly rounds: readonly number[];
}

/** A transaction's provisional write, stored alongside the key's value until the attempt is decided. */
export interface Intent {
  readonly attempt: TransactionAttempt;
  /** The key's value if the attempt commits. It has no markers itself. `undefined` if the key is only read or checked. */
  readonly next: RegisterValue | undefined;
}

/** What transactions leave in a value: at most one intent, and a *commit marker* per recently committed attempt. */
export interface Markers {
  readonly intent: Intent | undefined;
  /** Committed attempts that may still have intents on other keys. */
  readonly commitMarkers: readonly TransactionAttempt[];
}

/**
 * Whether this is a placeholder tombstone, which a transaction stores for a key without a value so that the key can
 * carry markers. To clients, the key looks as if it had never been written.
 */
export function isPlaceholder(value: RegisterValue | null): boolean {
  return value?.markers !== undefined && value.writer === '';
}

// The calls between the replicas of strong keys: Paxos, transaction markers, read leases, and the removal of registers.

import {
  bytes,
  clampedList,
  flag,
  list,
  nullable,
  optional,
  struct,
  text,
  type ValueOf,
  wholeNumber,
} from '../codec.ts';
import { call, extra } from '../declaration.ts';
import {
  attemptId,
  floor,
  namespaceId,
  namespaceIds,
  proposer,
  recordKey,
  STORES_MAX,
  storeId,
  storeName,
  storeNames,
} from '../fields.ts';
import { registerValue } from './strong.ts';

/** The maximum number of registers in one call. */
export const REGISTERS_MAX = 1024;
const TOMBSTONES_MAX = 10_000;

const knownValue = struct({
  questionIndex: wholeNumber,
  // For an accept, the proposed value is sent as a delta against the value that the proposer holds. Other questions
  // carry the hash of the held value.
  isDelta: flag,
  deltaOrHash: bytes,
});
export type KnownValue = ValueOf<typeof knownValue>;

const reportedOutcome = struct({ id: attemptId, isResolved: flag });
export type ReportedOutcome = ValueOf<typeof reportedOutcome>;

const READER_FIELDS = {
  reader: storeId,
  // An id that changes whenever the reader's process restarts.
  run: text(64),
  // A fingerprint of the reader's view of the stores and the layout.
  view: text(64),
};

/** The leases that a reader requests from one store. */
const leaseList = struct({
  ...READER_FIELDS,
  // A group's leases cover only the values written by the stores in `scope`, or all values if it is `null`.
  groups: list(struct({ scope: nullable(storeNames), namespaces: namespaceIds }), 16),
});
export type LeaseList = ValueOf<typeof leaseList>;

/**
 * Per namespace, the *lease number*, or `null` if no lease is granted. The number is a random id that a renewal keeps,
 * so a different number tells the reader that its lease had lapsed.
 */
const leaseNumbers = list(nullable(text(64)), 100_000);

export const CONSENSUS_CALLS = {
  /** Carries a batch of *questions* (Paxos messages) to an acceptor. */
  register: call(
    6,
    {
      keys: list(recordKey, REGISTERS_MAX),
      // One per key, encoded by register-question-codec.ts.
      questions: bytes,
      // The large values that the proposer already holds, so that they need not be sent in full.
      knownValues: extra(30, list(knownValue, REGISTERS_MAX)),
    },
    struct({
      storeId,
      // In the order of the questions, encoded by register-reply-codec.ts.
      replies: bytes,
      // Per reply, the stores that hold read leases on its register.
      readers: optional(
        list(struct({ replyIndex: wholeNumber, stores: list(storeId, STORES_MAX) }), REGISTERS_MAX),
        [],
      ),
      // Set if and only if the call has `knownValues`: the indexes of the replies that omit their value.
      leftOut: optional(list(wholeNumber, REGISTERS_MAX)),
    }),
  ),
  /**
   * Asks a replica for a register's value with its transaction *markers*: an intent (a provisional write) and commit
   * markers. Unless the read must be linearizable, the replica returns the value that it knows to be chosen.
   */
  inspect: call(
    22,
    { key: recordKey, isLinearizable: flag },
    struct({
      value: registerValue,
      // Only a local read reports the round of the replica's Paxos promise, and `removalStamp`.
      promisedRound: wholeNumber,
      // Changes whenever the replica agrees to remove deleted keys. If two reads of an absent key return the same text,
      // the key was not created and removed in between.
      removalStamp: nullable(text(300)),
      // The key's attempts that are known to have committed.
      outcomes: optional(clampedList(reportedOutcome, 4096)),
    }),
  ),
  /**
   * Tells a replica the status of an attempt, so that it proposes the register's value again without the markers that
   * are no longer needed. The status is `last` if the attempt has committed, and no other key still has its intent.
   */
  resolve: call(23, { key: recordKey, attemptId, status: text(16) }, flag),
  /**
   * A reader's request for read leases on namespaces. With leases from a majority, it may serve strong reads from its
   * own store. Nodes send it only with an empty list, which releases the leases: `renewLeases` requests them.
   */
  lease: call(16, { ...READER_FIELDS, namespaces: namespaceIds }, leaseNumbers),
  /**
   * Requests or renews many leases. The replica remembers the list, so once it has responded, later calls send only
   * `listId`. The result is `null` if the lease numbers are the same as in the response that `answerId` names. A store
   * that does not know `listId` grants nothing, and returns no `answerId`.
   */
  renewLeases: call(
    28,
    { listId: text(32), answerId: nullable(text(32)), list: nullable(leaseList) },
    nullable(struct({ answerId: nullable(text(32)), numbers: leaseNumbers })),
  ),
  /** Asks a replica to let a reader's lease expire. It responds, with its own store id, only once that has happened. */
  endLease: call(17, { reader: storeId, namespace: namespaceId }, storeId),
  /** Asks a replica to agree to the removal of deleted registers of one namespace. */
  tombstones: call(
    12,
    {
      // All replicas of the keys.
      members: list(struct({ name: storeName, id: storeId }), STORES_MAX),
      // The store must persist this floor.
      floor,
      // Each key, with the ballot of its tombstone.
      tombstones: list(struct({ key: recordKey, round: wholeNumber, proposer }), TOMBSTONES_MAX),
    },
    // Whether the store agrees for each key, and the highest round that it has promised for those keys.
    struct({ storeId, agreed: list(flag, TOMBSTONES_MAX), promisedRound: wholeNumber }),
  ),
};

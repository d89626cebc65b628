// The messages between nodes. A *lane* is one of the TCP connections between two nodes, each for traffic of a different
// priority. A message without a response may be lost.

import type { StoreId } from '../base/ids.ts';
import { ADDRESS_LENGTH_MAX, LINK_CHANGE_LENGTH_MAX, LOGGED_REQUEST_ID_LENGTH_MAX } from '../base/request-limits.ts';
import { channel } from './calls/operations.ts';
import type { Call } from './calls.ts';
import {
  anything,
  bytes,
  clampedText,
  converted,
  entry,
  flag,
  list,
  nullable,
  orUndefined,
  struct,
  text,
  unused,
  type ValueOf,
  wholeNumber,
} from './codec.ts';
import { extra, extraList, extraNumber, message } from './declaration.ts';
import {
  attemptId,
  namespaceId,
  proposer,
  recordKey,
  reportedNamespaceId,
  rows,
  sequence,
  storeId,
  storeName,
  transactionName,
  vector,
  vectorEntries,
} from './fields.ts';
import { ping } from './ping.ts';

/** The maximum number of keys, attempts, rows or published messages in one notice. */
const NOTICES_MAX = 4096;
export const SENT_HOT_KEYS_MAX = 64;
export const SENT_DISTANCES_MAX = 64;

/** The store that streams its changes, and the store that receives them. */
const STREAM_FIELDS = { origin: storeId, follower: storeId };

/** The *epoch* of the sender's layout, which increases by one with each phase of a layout change. */
const epoch = extraNumber(9);

const deltaRow = struct({
  rowIndex: wholeNumber,
  // Whether the delta only refers to the row, which the receiver must get from another store of its region.
  isAtNeighbour: flag,
  // For a record, its sequence at the origin store; 0 for other rows.
  sequence: wholeNumber,
});
export type DeltaRow = ValueOf<typeof deltaRow>;

/** How long a forwarded write remains allowed to take effect. */
const permit = struct({
  // A time that the receiver's monotonic clock had reached when the write was sent, or `null` before the first ping of
  // the connection.
  sentAtMs: nullable(wholeNumber),
  // The maximum time after `sentAtMs` for which the write may take effect.
  validMs: wholeNumber,
});
export type SentPermit = ValueOf<typeof permit>;

export const FIGURES_LENGTH_MAX = 4000;
/** The error of a failed call (errors.ts). `figuresJson` has its structured details. */
const failure = struct({ code: text(64), detail: clampedText(1000), figuresJson: clampedText(FIGURES_LENGTH_MAX) });
export type Failure = ValueOf<typeof failure>;

export const MESSAGES = {
  /**
   * Opens the exchange on a connection, and describes the sender's store. The claims reveal a rolled-back disk. If the
   * sender has merged the receiver's writes up to 900, but the receiver's own sequence is only 700, the receiver runs on
   * an old snapshot. It then takes a new store id.
   */
  hello: message(0, {
    storeName,
    storeId,
    sequence,
    isBootstrapped: flag,
    claims: vectorEntries,
    // Where the sender serves clients: a host name of at most 253 characters, and a port.
    httpAddress: extra(172, text(ADDRESS_LENGTH_MAX)),
  }),
  ping,
  /** The response to a ping, whose `wallMs` it repeats. */
  pong: message(5, {
    wallMs: wholeNumber,
    // The number of the last `ClaimUpdate` that has arrived; 0 for none.
    confirmedClaims: extra(12, wholeNumber),
    // Confirms that the sender still waits for the writes that it has forwarded.
    permitRenewal: extra(
      45,
      struct({
        // Repeats the ping's `monotonicMs`.
        pingedAtMs: wholeNumber,
        // The call id up to which the sender has abandoned its calls because the peer was unresponsive.
        givenUpTo: wholeNumber,
      }),
    ),
    // New settings for emulated links, as the JSON body of `POST /admin/wan`. Such a pong responds to no ping.
    changedLinks: extra(14, text(LINK_CHANGE_LENGTH_MAX)),
  }),
  /**
   * Identifies the cluster that the sender's store belongs to (`StoreOrigin`), so that stores of different clusters do
   * not replicate to each other. It precedes the hello, and is sent again when it changes. Despite its name, it is
   * unrelated to the origin of a change stream.
   */
  origin: message(19, {
    // The cluster's id and name.
    id: nullable(text(64)),
    name: text(255),
    formerNames: unused([]),
    isBlank: unused(false),
    storeId: converted<StoreId | undefined, readonly StoreId[]>(list(storeId, 1), {
      toWire: (id) => (id === undefined ? [] : [id]),
      fromWire: ([id]) => id,
    }),
    // Asks the receiver to send its own origin.
    wantsReply: flag,
  }),

  /** Asks a store to start streaming its changes. */
  follow: message(1, {
    ...STREAM_FIELDS,
    // How far the follower has read the origin's stream. The stream resumes at this sequence.
    cursor: sequence,
    // The sequence up to which the follower has merged all of the origin's writes.
    claim: sequence,
    // Asks for all records. Otherwise only records with writes of the origin are sent.
    isBootstrap: flag,
    // The number that identifies this stream.
    stream: wholeNumber,
    epoch,
  }),
  /** Asks a store to stop streaming its changes to this node, because another node of the same shared store receives them. */
  unfollow: message(9, { ...STREAM_FIELDS, stream: wholeNumber }),
  /** A batch of a change stream: the origin's rows between the sequences `from` and `upTo`. */
  replicationBatch: message(2, {
    ...STREAM_FIELDS,
    from: sequence,
    upTo: sequence,
    // The batch reaches the end of a consistent view of the origin's index, so no write up to `upTo` is missing.
    isWhole: flag,
    rows,
    stream: wholeNumber,
    // Which rows are deltas.
    deltas: extra(31, list(deltaRow, 100_000)),
  }),
  /** The follower has read the stream up to `cursor`, and has all of the origin's writes up to `claim` on its disk. */
  applied: message(3, { ...STREAM_FIELDS, cursor: sequence, claim: sequence }),
  /** Notifies the other nodes of a shared store that a database transaction was committed. */
  committed: message(10, {
    storeId,
    from: sequence,
    upTo: sequence,
    // Unset if there are too many to send.
    rows: orUndefined(list(struct({ key: recordKey, sequence, record: bytes }), NOTICES_MAX)),
    // Whether the store's replication positions, metadata entries or id have changed too.
    changesState: flag,
    // A counter that increases by one with each transaction that changes anything.
    version: wholeNumber,
    // The transaction's unique name. `version` alone is ambiguous, because a restored database reissues versions.
    name: transactionName,
    // The name of the store's previous transaction. A node that knows that transaction has missed none.
    nameBefore: transactionName,
  }),

  /** A remote call. On the wire, the call follows these fixed fields, and its extra fields join these (`wire.ts`). */
  request: message(6, {
    // The call id, which the response repeats.
    id: wholeNumber,
    // The id of the client's request, for the logs.
    requestId: clampedText(LOGGED_REQUEST_ID_LENGTH_MAX),
    // The time remaining until the caller's deadline.
    timeoutMs: wholeNumber,
    epoch,
    permit: extra(45, permit),
    // The id of a forwarded write that the receiver must start before this one.
    follows: extra(174, wholeNumber),
  }),
  /** `result` is in its wire form, because only the caller knows which kind of call it belongs to. */
  response: message(7, { id: wholeNumber, failure: nullable(failure), result: anything }),
  /** The sender has stopped waiting for the response to the call with this id. */
  cancel: message(17, { id: wholeNumber }),

  /** Notifies replicas that proposals were chosen. */
  chosen: message(8, {
    proposer,
    keys: list(recordKey, NOTICES_MAX),
    // The round of each key's ballot.
    rounds: list(wholeNumber, NOTICES_MAX),
    // How many of these messages the sender has sent on this connection, including this one.
    notices: extraNumber(81),
  }),
  /** Notifies other nodes of transaction outcomes, which saves them a round of reads. */
  decided: message(11, {
    committed: list(attemptId, NOTICES_MAX),
    // The attempts that are applied on all their keys, so that their commit markers can be removed.
    resolved: list(attemptId, NOTICES_MAX),
    firstDistanceMs: unused(0),
    // Per namespace, the sender's *distance* in ms: its round trip to a majority of the replicas, plus its round trip to
    // the farthest replica. Distances decide which node orders the requests for a hot key.
    distances: extraList(38, list(entry(reportedNamespaceId, wholeNumber), SENT_DISTANCES_MAX)),
    // Keys on which requests conflict. `isChanging` is false if transactions conflict on it although they only read it.
    hotKeys: extraList(34, list(struct({ key: recordKey, isChanging: flag }), SENT_HOT_KEYS_MAX)),
    // Hot keys that the sender's region uses, and how much longer it expects several regions to use each. This reports
    // no conflict, so it does not extend the time for which a key is hot.
    usedKeys: extraList(71, list(struct({ key: recordKey, sharedMs: wholeNumber }), SENT_HOT_KEYS_MAX)),
  }),
  /** A batch of messages for subscribers. */
  published: message(12, {
    // A random id of the sending process, and the batch's number within that process. Together they identify duplicates.
    processId: text(32),
    number: wholeNumber,
    // Each run has consecutive messages of one channel. `isShard` is set for Redis's `SPUBLISH`.
    runs: list(
      struct({ namespace: namespaceId, isShard: flag, channel, bodies: list(bytes, NOTICES_MAX) }),
      NOTICES_MAX,
    ),
    // The writes that the publishers had made before these messages.
    precedingWrites: extra(28, vector, ({ size }) => size === 0),
  }),

  /** A fragment of a large message in the bulk lane, which carries low-priority data. A *flow* is one class of its traffic. */
  fragment: message(13, {
    flow: wholeNumber,
    // The number and the length refer to the whole message. A length of 0 means that the rest will not be sent.
    number: wholeNumber,
    length: wholeNumber,
    // The byte offset of `part` in the whole message.
    from: wholeNumber,
    part: bytes,
  }),
  /** Measures a lane: the bytes of bulk data that were sent on it before this message, and the sender's clock. */
  mark: message(14, { sentBytes: wholeNumber, sentAtMs: wholeNumber }),
  /** The response to a mark, which repeats its fields. */
  markSeen: message(15, { sentBytes: wholeNumber, sentAtMs: wholeNumber }),
  /** Lists the flows of the bulk lane in which the sender has overdue data. */
  backlog: message(16, { flows: list(wholeNumber, 16) }),
  /** Tests a connection. The transport itself echoes the message on the same connection. */
  echo: message(18, { isReturning: flag, padding: bytes }),
};

export type MessageKind = keyof typeof MESSAGES;

/** A message of one of these kinds, such as `{ kind: 'cancel', id }`. */
export type Message<Kinds extends MessageKind = MessageKind> = {
  readonly [Kind in Kinds]: { readonly kind: Kind } & ValueOf<(typeof MESSAGES)[Kind]> &
    (Kind extends 'request' ? { readonly call: Call } : unknown);
}[Kinds];

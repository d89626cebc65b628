import type { NamespaceId } from '../base/ids.ts';
import {
  bytes,
  exactValue,
  flag,
  list,
  nullable,
  oneOfOrLater,
  requireShape,
  type Shape,
  type TupleShape,
  text,
  tuple,
  type ValueOf,
  wholeNumber,
  withOptionalFields,
} from '../base/shape.ts';
import type { ProposerId } from '../consensus/paxos/ballot.ts';
import { allCalls, type Call } from './calls.ts';
import {
  extraFields,
  KIND,
  recordKey,
  requestId,
  rows,
  sequence,
  storeId,
  storeName,
  transactionName,
  vector,
  type WireRows,
} from './message-fields.ts';

/**
 * The kinds of message between nodes. Each message is an array whose first field is its kind. Records are sent as the bytes of
 * `record-codec.ts`. The calls that a REQUEST can carry are in `calls.ts`, and the optional fields that can end any message are in
 * `extra-fields.ts`. Each constant in lower case is a *shape*, which validates a value: `wholeNumber` is a non-negative
 * integer, `flag` a boolean, and `text(n)` a string of limited length. A *lane* is one of the TCP connections between
 * two nodes, each for traffic of a different priority.
 */

export const HELLO = 0;
export const FOLLOW = 1;
export const REPLICATION_BATCH = 2;
export const APPLIED = 3;
export const PING = 4;
export const PONG = 5;
export const REQUEST = 6;
export const RESPONSE = 7;
export const CHOSEN = 8;
export const UNFOLLOW = 9;
export const COMMITTED = 10;
export const DECIDED = 11;
export const PUBLISHED = 12;
export const FRAGMENT = 13;
export const MARK = 14;
export const MARK_SEEN = 15;
export const BACKLOG = 16;
export const CANCEL = 17;
export const ECHO = 18;
export const ORIGIN = 19;

/**
 * The hello message: opens the exchange on a connection, and describes the sender's store.
 * The claims (replication watermarks) reveal a rolled-back disk. If the sender has merged the receiver's writes up to
 * 900, but the receiver's own sequence is only 700, the receiver runs on an old snapshot. It then takes a new store id.
 */
const hello = tuple(
  { kind: exactValue(HELLO) },
  { storeName },
  { storeId },
  { sequence },
  { isBootstrapped: flag },
  { claims: vector },
);
/** One store (the follower) asks another (the origin) to start streaming its changes. */
const follow = tuple(
  { kind: exactValue(FOLLOW) },
  { origin: storeId },
  { follower: storeId },
  // How far the follower has read the origin's stream. The stream resumes at this sequence.
  { cursor: sequence },
  // The sequence up to which the follower has merged all of the origin's writes.
  { claim: sequence },
  // Asks for all records. Otherwise only records with writes of the origin are sent.
  { isBootstrap: flag },
  // The number that identifies this stream.
  { stream: wholeNumber },
);
/** Asks a store to stop streaming its changes to this node, because another node on the same shared store now receives them. */
const unfollow = tuple(
  { kind: exactValue(UNFOLLOW) },
  { origin: storeId },
  { follower: storeId },
  { stream: wholeNumber },
);
/** A batch of a change stream: the origin's rows between the sequences `from` and `upTo`. */
const replicationBatch = tuple(
  { kind: exactValue(REPLICATION_BATCH) },
  { origin: storeId },
  { follower: storeId },
  { from: sequence },
  { upTo: sequence },
  // The batch reaches the end of a consistent view of the origin's index, so no write up to `upTo` is missing.
  { isWhole: flag },
  { rows },
  { stream: wholeNumber },
);
export const REPLICATION_BATCH_FIELD = replicationBatch.field;
/** The receiver of a change stream acknowledges that changes are on its disk. */
const applied = tuple(
  { kind: exactValue(APPLIED) },
  { origin: storeId },
  { follower: storeId },
  // The stream was read up to here.
  { cursor: sequence },
  // All of the origin's writes up to here are merged.
  { claim: sequence },
);
/** The heartbeat, which describes the sender and its store. */
const ping = tuple(
  { kind: exactValue(PING) },
  { wallMs: wholeNumber },
  { storeId },
  { sequence },
  { isBootstrapped: flag },
  { claims: vector },
  // A hash of the namespaces that the sender knows.
  { catalogHash: wholeNumber },
  // Whether its store is responding.
  { isServing: flag },
);
export const PING_FIELD = ping.field;
/** The response to a ping. It echoes the wall-clock time that the ping carried. */
const pong = tuple({ kind: exactValue(PONG) }, { wallMs: wholeNumber });

/** A remote call. */
const request = tuple(
  { kind: exactValue(REQUEST) },
  // The call id, which the response repeats.
  { id: wholeNumber },
  // The id of the client's request, for the logs.
  { requestId },
  // The time remaining until the caller's deadline.
  { timeoutMs: wholeNumber },
  { call: oneOfOrLater([...allCalls]) as Shape<Call> },
);
export const REQUEST_FIELD = request.field;
/** The error in the response to a failed call (errors.ts). `figuresJson` has its structured details. */
const failure = tuple({ code: text(64) }, { detail: text(1000) }, { figuresJson: text(4000) });
export type Failure = ValueOf<typeof failure>;
/** The result in the response to a call. Any value passes here: results differ by call, so the caller validates them. */
const result: Shape<unknown> = { name: 'result', check: (_value): _value is unknown => true };
const response = tuple({ kind: exactValue(RESPONSE) }, { id: wholeNumber }, { failure: nullable(failure) }, { result });
export const RESPONSE_FIELD = response.field;

/** Notifies replicas that proposals were chosen. The message has no response, and may be lost. */
const chosen = tuple(
  { kind: exactValue(CHOSEN) },
  { proposer: text<ProposerId>(260) },
  { keys: list(recordKey, 4096) },
  // The round of each key's ballot.
  { rounds: list(wholeNumber, 4096) },
);
export const CHOSEN_FIELD = chosen.field;

/** Notifies the other nodes that share a store that a database transaction was committed. */
const committed = tuple(
  { kind: exactValue(COMMITTED) },
  { storeId },
  { from: sequence },
  { upTo: sequence },
  // `null` if there are too many to send.
  { rows: nullable(list(tuple({ key: recordKey }, { sequence }, { record: bytes }), 4096)) },
  // Whether the store's replication positions, metadata entries or id have changed too.
  { changesState: flag },
  // A counter that increases by one with each transaction that changes anything.
  { version: wholeNumber },
  // The transaction's unique name. `version` alone is ambiguous, because a restored database reissues versions.
  { name: transactionName },
  // The name of the store's previous transaction. A node that knows that transaction has missed none.
  { nameBefore: transactionName },
);

/** Notifies other nodes of transaction outcomes, which saves them a round of reads. The message has no response, and may be lost. */
const decided = tuple(
  { kind: exactValue(DECIDED) },
  // The ids of committed attempts. An attempt is one try to commit a transaction in a strong namespace.
  { committed: list(text(32), 4096) },
  // The ids of attempts that are applied on all their keys, so that the proofs of their commit (commit markers) can be
  // removed.
  { resolved: list(text(32), 4096) },
  // The sender's round-trip time to a majority of the replicas, plus that to the farthest one, for the first namespace
  // that the message concerns. The extra field `distances` has this time for each namespace.
  { majorityRttMs: wholeNumber },
);
export const DECIDED_FIELD = decided.field;

/** Consecutive published messages of one channel. */
const publishedRun = tuple(
  { namespace: text<NamespaceId>(200) },
  // Whether the channel is a shard channel, as in Redis's `SPUBLISH`.
  { isShard: flag },
  // The channel name, encoded as one character per byte.
  { channel: text(1024) },
  { bodies: list(bytes, 4096) },
);
/** A batch of messages for subscribers. It may be lost. */
const published = tuple(
  { kind: exactValue(PUBLISHED) },
  // A random id of the sending process, and the batch's number within that process. Together they identify duplicates.
  { processId: text(32) },
  { number: wholeNumber },
  { runs: list(publishedRun, 4096) },
);
export const PUBLISHED_FIELD = published.field;

/**
 * A fragment of a large message in the bulk lane, which carries low-priority data. A *flow* is one class of traffic
 * within that lane.
 */
const fragment = tuple(
  { kind: exactValue(FRAGMENT) },
  { flow: wholeNumber },
  // The number and the length refer to the whole message. A length of 0 means that the remaining fragments will not be sent.
  { number: wholeNumber },
  { length: wholeNumber },
  // The byte offset of `part` in the whole message.
  { from: wholeNumber },
  { part: bytes },
);
/** Measures a lane: carries the number of bytes of bulk data sent on the lane before this message, and the sender's clock time. */
const mark = tuple({ kind: exactValue(MARK) }, { sentBytes: wholeNumber }, { sentAtMs: wholeNumber });
export const MARK_FIELD = mark.field;
/** The response to a mark, which repeats its fields. */
const markSeen = tuple({ kind: exactValue(MARK_SEEN) }, { sentBytes: wholeNumber }, { sentAtMs: wholeNumber });
/** Lists the flows of the bulk lane in which the sender has overdue data. */
const backlog = tuple({ kind: exactValue(BACKLOG) }, { flows: list(wholeNumber, 16) });
export const BACKLOG_FIELD = backlog.field;
/** Signals that the sender has stopped waiting for the response to the call with this id. */
const cancel = tuple({ kind: exactValue(CANCEL) }, { id: wholeNumber });
/** Tests a connection. The transport itself echoes the message on the same connection. */
const echo = tuple({ kind: exactValue(ECHO) }, { isReturning: flag }, { padding: bytes });
export const ECHO_FIELD = echo.field;

const ORIGIN_IDS_MAX = 256;
const FORMER_NAMES_MAX = 32;
/**
 * Identifies the cluster that the sender's store belongs to (`StoreOrigin`), so that stores of different clusters do
 * not replicate to each other. It precedes the hello, and is sent again when it changes. Despite its name, it is
 * unrelated to the origin of a change stream.
 */
const origin = tuple(
  { kind: exactValue(ORIGIN) },
  // The cluster's id and name.
  { id: nullable(text(64)) },
  { name: text(255) },
  // The next two fields are unused: nodes send no names, and `false`.
  { formerNames: list(text(255), FORMER_NAMES_MAX) },
  { isBlank: flag },
  // The first is the store's own id. Nodes send no others.
  { storeIds: list(storeId, ORIGIN_IDS_MAX) },
  // Asks the receiver to send its own ORIGIN message.
  { wantsReply: flag },
);
export const ORIGIN_FIELD = origin.field;

const messages = [
  hello,
  follow,
  replicationBatch,
  applied,
  ping,
  pong,
  request,
  response,
  chosen,
  unfollow,
  committed,
  decided,
  published,
  fragment,
  mark,
  markSeen,
  backlog,
  cancel,
  echo,
  origin,
] as const;

/** The shape of all messages. It selects by the message's kind, and also accepts kinds that only later versions know. */
export const message: Shape<readonly [number, ...unknown[]]> = oneOfOrLater(
  messages.map((kind) => withOptionalFields(kind as TupleShape<readonly [number, ...unknown[]]>, extraFields)),
);
export type Message = ValueOf<(typeof messages)[number]>;
export type MessageKind = Message[typeof KIND];
export type Hello = ValueOf<typeof hello>;
export type Follow = ValueOf<typeof follow>;
export type ReplicationBatch = ValueOf<typeof replicationBatch>;

export function rowsOf(sent: ReplicationBatch): WireRows {
  return sent[REPLICATION_BATCH_FIELD.rows];
}

export type Applied = ValueOf<typeof applied>;
export type Ping = ValueOf<typeof ping>;
export type Pong = ValueOf<typeof pong>;
export type Request = ValueOf<typeof request>;
export type CallResponse = ValueOf<typeof response>;
export type Unfollow = ValueOf<typeof unfollow>;
export type Decided = ValueOf<typeof decided>;
export type Published = ValueOf<typeof published>;
export type Committed = ValueOf<typeof committed>;
export type Fragment = ValueOf<typeof fragment>;
export type MarkSeen = ValueOf<typeof markSeen>;
export type ChosenBallots = ValueOf<typeof chosen>;

/**
 * Checks a message that was received. The kind of a message or call may be one that only later versions of the program know.
 * @throws MalformedBytes if `value` is not a message
 */
export function checkMessage(value: unknown): Message {
  return requireShape(message as Shape<Message>, value);
}

export function hasExtraFields(sent: Message): boolean {
  const shape: { readonly length: number } | undefined = messages[sent[KIND]];
  return shape !== undefined && sent.length > shape.length;
}

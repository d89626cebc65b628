import type { NamespaceId } from '../base/ids.ts';
import {
  bytes,
  ensure,
  extended,
  flag,
  list,
  nullable,
  oneOfOrLater,
  only,
  type Shape,
  type TupleShape,
  text,
  tuple,
  type ValueOf,
  whole,
} from '../base/shape.ts';
import type { ProposerId } from '../consensus/paxos/ballot.ts';
import { allCalls, type Call } from './calls.ts';
import {
  extraFields,
  type RowEntries,
  recordKey,
  requestId,
  rows,
  sequence,
  storeId,
  storeName,
  transactionName,
  vector,
} from './message-fields.ts';

/**
 * The kinds of message between nodes. Each message is an array whose first field is its kind. The comments list the other fields
 * in order. Records are sent as the bytes of `record-codec.ts`. The calls that a REQUEST can carry are in `calls.ts`, and the
 * optional fields that can end any message are in `extra-fields.ts`.
 */

export const GREETING = 0;
export const FOLLOW = 1;
export const REPLICATION_BATCH = 2;
export const APPLIED = 3;
export const PING = 4;
export const PONG = 5;
export const REQUEST = 6;
export const ANSWER = 7;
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

/**
 * The first message on a connection. Fields: the sender's store name, store id and sequence, whether that store is bootstrapped, and its claims.
 *
 * The claims let the receiver detect that it runs on an old copy of its disk: the sender then claims more of the receiver's writes than the
 * receiver has. The receiver takes a new store id in that case.
 */
const greeting = tuple(only(GREETING), storeName, storeId, sequence, flag, vector);
/**
 * One store (the follower) asks another (the origin) to start streaming its changes. Fields:
 * - the ids of origin and follower;
 * - the origin's sequence at which the stream resumes;
 * - the follower's claim on the origin's writes;
 * - whether to send all records, to bootstrap the follower. Otherwise only records with writes of the origin are sent;
 * - the number that identifies this stream.
 */
const follow = tuple(only(FOLLOW), storeId, storeId, sequence, sequence, flag, whole);
/**
 * Asks a store to stop streaming its changes to this node, because another node on the same shared store now receives them. Fields: the ids
 * of the sending and the receiving store, and the number that identifies the stream.
 */
const unfollow = tuple(only(UNFOLLOW), storeId, storeId, whole);
/**
 * A batch of a change stream. Fields:
 * - the ids of the sending store (the origin) and the receiving store (the follower);
 * - the sequences `from` and `upTo` that the batch covers;
 * - whether the batch reaches the end of a consistent view of the origin's index, so that no write up to `upTo` is missing;
 * - the rows, and the number that identifies the stream.
 */
const changes = tuple(only(REPLICATION_BATCH), storeId, storeId, sequence, sequence, flag, rows, whole);
/**
 * The receiver of a change stream acknowledges that changes are on its disk. Fields: the ids of the sending and the receiving store, the
 * sequence up to which the stream was read (the cursor), and the sequence up to which all of the sender's writes are merged (the claim).
 */
const applied = tuple(only(APPLIED), storeId, storeId, sequence, sequence);
/**
 * The heartbeat. Fields:
 * - the sender's wall clock in milliseconds;
 * - its store's id and sequence, whether that store is bootstrapped, and its claims;
 * - a hash of the namespaces that the sender knows;
 * - whether its store is responding.
 */
const ping = tuple(only(PING), whole, storeId, sequence, flag, vector, whole, flag);
/** The answer to a ping. It echoes the wall-clock time that the ping carried. */
const pong = tuple(only(PONG), whole);

/** A remote call. Fields: an id that the answer repeats, the client's request id for the logs, the time left in ms, and the call. */
const request = tuple(only(REQUEST), whole, requestId, whole, oneOfOrLater(allCalls) as Shape<Call>);
/** The error in the answer to a failed call. Fields: the error code (errors.ts), the detail, and the figures as JSON. */
const failure = tuple(text(64), text(1000), text(4000));
export type Failure = ValueOf<typeof failure>;
/** The result in the answer to a call. Any value passes here: results differ by call, so the caller checks them. */
const result: Shape<unknown> = { name: 'result', check: (_value): _value is unknown => true };
const answer = tuple(only(ANSWER), whole, nullable(failure), result);

/**
 * Tells replicas that proposals were chosen. Fields: the proposer, the record keys, and the round of each key's ballot. The
 * message has no answer, and may be lost.
 */
const chosen = tuple(only(CHOSEN), text<ProposerId>(260), list(recordKey, 4096), list(whole, 4096));

/**
 * Tells the other nodes that share a store that a transaction was committed. Fields: store id, the sequences `from` and `upTo`,
 * the rows with their sequences (null if there are too many to send), whether anything besides rows has changed, the
 * transaction's version and name, and the name of the transaction before it.
 */
const committed = tuple(
  only(COMMITTED),
  storeId,
  sequence,
  sequence,
  nullable(list(tuple(recordKey, sequence, bytes), 4096)),
  flag,
  whole,
  transactionName,
  transactionName,
);

/**
 * Tells other nodes of transactions, which saves them a round of reads. Fields: the ids of committed attempts, those of attempts whose notes
 * can go, and the sender's round trip to a majority in ms. The message has no answer, and may be lost.
 */
const decided = tuple(only(DECIDED), list(text(32), 4096), list(text(32), 4096), whole);

/**
 * Messages for subscribers. Fields: an id of the sender's process, the number of this batch, and runs of messages. Each run has its
 * namespace, whether its channel is a shard channel, the channel with one character for each byte, and the bodies. It may be lost.
 */
const published = tuple(
  only(PUBLISHED),
  text(32),
  whole,
  list(tuple(text<NamespaceId>(200), flag, text(1024), list(bytes, 4096)), 4096),
);

/**
 * A part of a large message in the bulk lane. Fields: the message's flow, its number, its length, where the part begins, and the part. A
 * length of 0 says that the rest will not come.
 */
const fragment = tuple(only(FRAGMENT), whole, whole, whole, whole, bytes);
/** Measures a lane. Fields: how many bytes of bulk data were sent in it before this message, and the time by the sender's clock. */
const mark = tuple(only(MARK), whole, whole);
/** The answer to a mark, with the same fields. */
const markSeen = tuple(only(MARK_SEEN), whole, whole);
/** Names the flows of the bulk lane in which the sender has data that is late. */
const backlog = tuple(only(BACKLOG), list(whole, 16));
/** Says that the sender no longer waits for the answer to the call with this id. */
const cancel = tuple(only(CANCEL), whole);
/** Tests a connection. The transport itself sends it back on the same one. Fields: whether it is on its way back, and any bytes. */
const echo = tuple(only(ECHO), flag, bytes);

const messages = [
  greeting,
  follow,
  changes,
  applied,
  ping,
  pong,
  request,
  answer,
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
] as const;

export const message: Shape<readonly [number, ...unknown[]]> = oneOfOrLater(
  messages.map((kind) => extended(kind as TupleShape<readonly [number, ...unknown[]]>, extraFields)),
);
export type Message = ValueOf<(typeof messages)[number]>;
export type Greeting = ValueOf<typeof greeting>;
export type Follow = ValueOf<typeof follow>;
export type ReplicationBatch = ValueOf<typeof changes>;

export function rowsOf(sent: ReplicationBatch): RowEntries {
  return sent[6];
}

export type Applied = ValueOf<typeof applied>;
export type Ping = ValueOf<typeof ping>;
export type Pong = ValueOf<typeof pong>;
export type Request = ValueOf<typeof request>;
export type Answer = ValueOf<typeof answer>;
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
  return ensure(message as Shape<Message>, value);
}

export function hasExtras(sent: Message): boolean {
  const known: { readonly length: number } | undefined = messages[sent[0]];
  return known !== undefined && sent.length > known.length;
}

import type { ProposerId } from '../coordination/paxos/ballot.ts';
import { allCalls, type Call, strictCall } from './calls.ts';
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
import { EXTRA_FIELDS_SINCE, PROTOCOL_VERSION } from './protocol.ts';
import {
  bytes,
  ensure,
  extended,
  flag,
  list,
  nullable,
  oneOf,
  oneOfOrLater,
  only,
  type Shape,
  type TupleShape,
  text,
  tuple,
  type ValueOf,
  whole,
} from './shape.ts';

/**
 * All messages between nodes. Each is an array with a fixed order of fields, and the first field is the kind of message. The
 * comments name the other fields in order. Records are sent as the bytes of `record-codec.ts`. What a REQUEST can ask is in `calls.ts`, and what
 * can follow the fields of any message is in `extra-fields.ts`.
 */

export const GREETING = 0;
export const FOLLOW = 1;
export const CHANGES = 2;
export const APPLIED = 3;
export const PING = 4;
export const PONG = 5;
export const REQUEST = 6;
export const ANSWER = 7;
export const CHOSEN = 8;
export const UNFOLLOW = 9;
export const COMMITTED = 10;

/**
 * The first message on a connection. Store name, store id, sequence, whether the store is filled, its claims. A receiver
 * whose own sequence is lower than in these claims runs on an old copy of its disk, and takes a new id.
 */
const greeting = tuple(only(GREETING), storeName, storeId, sequence, flag, vector);
/**
 * Receiver to origin: start sending changes. Origin, follower, cursor, applied, whether to send all records and not only the
 * origin's own writes, number of the stream.
 */
const follow = tuple(only(FOLLOW), storeId, storeId, sequence, sequence, flag, whole);
/**
 * Receiver to origin: stop sending changes, because another node of the store receives them. Origin, follower, number of the
 * stream.
 */
const unfollow = tuple(only(UNFOLLOW), storeId, storeId, whole);
/**
 * Origin to receiver: changes. Origin, follower, from, upTo, whether the receiver has a complete view of the index up to
 * `upTo` now, rows, number of the stream.
 */
const changes = tuple(only(CHANGES), storeId, storeId, sequence, sequence, flag, rows, whole);
/** Receiver to origin: the changes are durable. Origin, follower, cursor, applied. */
const applied = tuple(only(APPLIED), storeId, storeId, sequence, sequence);
/**
 * The sender's wall clock in milliseconds, store id, sequence, whether the store is filled, its claims, a fingerprint of the
 * namespaces that it knows, whether the store answers the sender.
 */
const ping = tuple(only(PING), whole, storeId, sequence, flag, vector, whole, flag);
/** The answer to a ping: its wall clock. */
const pong = tuple(only(PONG), whole);

/** Id for the answer, request id for the logs, time left in ms, call. */
const requestWith = (call: Shape<Call>) => tuple(only(REQUEST), whole, requestId, whole, call);
const request = requestWith(strictCall);
/** Error code (errors.ts), detail, figures as JSON. */
const failure = tuple(text(64), text(1000), text(4000));
export type Failure = ValueOf<typeof failure>;
/** Results differ by call, so the caller checks them. */
const result: Shape<unknown> = { name: 'result', check: (_value): _value is unknown => true };
const answer = tuple(only(ANSWER), whole, nullable(failure), result);

/**
 * Proposals of one proposer that are known to be chosen: the proposer, record keys, and the round of each. It has no answer
 * and may be lost.
 */
const chosen = tuple(only(CHOSEN), text<ProposerId>(260), list(recordKey, 4096), list(whole, 4096));

/**
 * Between nodes that share a store: a transaction was committed. Store, from, upTo, rows with their sequences (null: too many to
 * send), whether anything besides rows has changed, the transaction's version and name, the name of the one before it.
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
] as const;
/** For version 9, which has no extra fields. */
export const strictMessage = oneOf(messages);
export const messageWith = (known: Parameters<typeof oneOfOrLater>[0]) =>
  oneOfOrLater(
    messages
      .with(REQUEST, requestWith(oneOfOrLater(known) as Shape<Call>))
      .map((kind) => extended(kind as TupleShape<readonly [number, ...unknown[]]>, extraFields)),
  );
export const message = messageWith(allCalls);
export type Message = ValueOf<(typeof messages)[number]>;
export type Greeting = ValueOf<typeof greeting>;
export type Follow = ValueOf<typeof follow>;
export type Changes = ValueOf<typeof changes>;

export function rowsOf(sent: Changes): RowEntries {
  return sent[6];
}

export type Applied = ValueOf<typeof applied>;
export type Ping = ValueOf<typeof ping>;
export type Pong = ValueOf<typeof pong>;
export type Request = ValueOf<typeof request>;
export type Answer = ValueOf<typeof answer>;
export type Unfollow = ValueOf<typeof unfollow>;
export type Committed = ValueOf<typeof committed>;
export type ChosenBallots = ValueOf<typeof chosen>;

/**
 * Checks a message that was received in this version of the protocol. From version 10 on, the kind of a message or call may
 * be one that only later versions of the program know.
 * @throws MalformedBytes if `value` is not a message
 */
export function checkMessage(value: unknown, version = PROTOCOL_VERSION): Message {
  return ensure(version < EXTRA_FIELDS_SINCE ? strictMessage : (message as Shape<Message>), value);
}

/** Removes extra fields from a message if this version of the protocol does not support them. */
export function messageFor(version: number, sent: Message): Message {
  return version < EXTRA_FIELDS_SINCE && hasExtras(sent) ? (sent.slice(0, -1) as unknown as Message) : sent;
}

export function hasExtras(sent: Message): boolean {
  const known: { readonly length: number } | undefined = messages[sent[0]];
  return known !== undefined && sent.length > known.length;
}

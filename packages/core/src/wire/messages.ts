import type { ProposerId } from '../coordination/paxos/ballot.ts';
import type { Edit } from '../edits/edit.ts';
import type { NamespaceId, RecordKey, Sequence, StoreId, StoreName } from '../ids.ts';
import { BACKUPS_SINCE, EDITS_SINCE, EXTRA_FIELDS_SINCE, LEASES_SINCE, PROTOCOL_VERSION } from './protocol.ts';
import {
  anything,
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
 * comments name the other fields in order, and after `->` those of the result. Records are sent as the bytes of
 * `record-codec.ts`.
 */

const sequence = whole as Shape<number> as Shape<Sequence>;
const storeId = text<StoreId>(220);
const storeName = text<StoreName>(64);
/** A namespace id, NUL, and a key of up to 1,024 bytes. */
const recordKey = text<RecordKey>(1200);
/** Allows for more stores than a cluster will ever have had. */
const vector = list(tuple(storeId, sequence), 4096);
/** Allows for more rows than any page has. */
const rows = list(tuple(recordKey, bytes), 100_000);
/** What stands for removed registers: round, version. */
const floor = tuple(whole, whole);
const requestId = text(128);
const transactionName = text(128);
const extraFields = list(tuple(whole, anything), 32);

/** A version vector on the wire. */
export type VectorEntries = ValueOf<typeof vector>;
/** What a client has seen of a key: a vector, and optionally a write of the client beyond it. */
const context = tuple(vector, nullable(tuple(storeId, sequence)));
export type ContextEntries = ValueOf<typeof context>;
export type RowEntries = ValueOf<typeof rows>;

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

export const READ = 0;
export const MERGE = 1;
export const WRITE = 2;
export const SCAN = 3;
export const STATUS = 4;
export const FETCH = 5;
export const REGISTER = 6;
export const CHANGE = 7;
export const CONSULT = 8;
export const LATEST = 9;
export const ABSENT = 10;
export const DIGESTS = 11;
export const TOMBSTONES = 12;
export const REMOVED = 13;
export const BACKUP = 14;
export const SCAN_BACK = 15;
export const LEASE = 16;
export const END_LEASE = 17;

/** Record key, what the store must have of the session. -> record, store, whether it may count in a quorum, staleness. */
const read = tuple(only(READ), recordKey, nullable(vector));
/** Rows to merge durably. -> store, how many rows changed something, how many of these are conflicts now. */
const merge = tuple(only(MERGE), rows);
/**
 * Record key, body (null deletes), content type, time to live in ms (null: forever), context, session, level, conditions (1:
 * only if the key has no value).
 */
const write = tuple(
  only(WRITE),
  recordKey,
  nullable(bytes),
  text(255),
  nullable(whole),
  nullable(context),
  vector,
  text(16),
  whole,
);
/**
 * From, to, maximum of rows, maximum of bytes, what the store must have of the session, whether to send fingerprints instead
 * of records.
 */
const scan = tuple(only(SCAN), recordKey, recordKey, whole, whole, nullable(vector), flag);
const status = tuple(only(STATUS));
/** Keys of the records to send. */
const fetch = tuple(only(FETCH), list(recordKey, 10_000));

/** How many registers one call may ask about. */
export const REGISTERS_MAX = 1024;
/** Record keys, and a proposer's question for each, encoded by register-question-codec.ts. -> store, its replies. */
const register = tuple(only(REGISTER), list(recordKey, REGISTERS_MAX), bytes);
/**
 * A forwarded write of a register. Record key, id of the client's request with its idempotency key, body (null deletes),
 * content type, time to live in ms, session, condition, versions in the condition.
 */
const change = tuple(
  only(CHANGE),
  recordKey,
  nullable(text(32)),
  nullable(bytes),
  text(255),
  nullable(whole),
  vector,
  text(16),
  list(whole, 64),
);
/** A forwarded linearizable read of a register. Record key. */
const consult = tuple(only(CONSULT), recordKey);

/** To a node that shares the store: which transaction is the latest that it knows? -> store, version and name of the transaction. */
const latest = tuple(only(LATEST));

/**
 * Which of these keys has the store removed? -> store, what it had merged before it looked (empty if it may lack records for another
 * reason), for each key whether the store should hold it and does not.
 */
const absent = tuple(only(ABSENT), list(recordKey, 10_000));

/**
 * Digests of all records between two keys, for a comparison. The key before them, the last one, about how many keys each digest is for.
 * -> store, the last key of the answer, the digests (repair/range-digests.ts).
 */
const digests = tuple(only(DIGESTS), recordKey, recordKey, whole);

/**
 * May registers of one namespace be removed? All replicas of the keys with the ids of their disks, the floor that the store must have from
 * then on, for each key the round and the proposer of its tombstone. -> store, for each key whether the store agrees.
 */
const tombstones = tuple(
  only(TOMBSTONES),
  list(tuple(storeName, storeId), 4096),
  floor,
  list(tuple(recordKey, whole, text<ProposerId>(260)), 10_000),
);

/** What has the store removed of these namespaces? -> store, for each the floor of its registers, and what the removed records had seen. */
const removed = tuple(only(REMOVED), list(text<NamespaceId>(200), 100_000));

/**
 * Copy the store to this target, encrypted for this public key. `null`, `null`: only say how far the last copies are. -> for each target, as in
 * `StoreBackup`: state, target, start, time of the complete state, records, bytes, thousandths that are done, problem.
 */
const backup = tuple(only(BACKUP), nullable(text(2048)), nullable(text(4096)));

/**
 * The last rows of a range, in reverse. From, to, maximum of rows, maximum of bytes, what the store must have of the session, whether to leave
 * out deleted keys. -> `listedResult`
 */
const scanBack = tuple(only(SCAN_BACK), recordKey, recordKey, whole, whole, nullable(vector), flag);

/**
 * Asks for leases, or with no namespaces gives them up. The reader's store and the run of its process, a fingerprint of the stores and the layout
 * that it knows, namespaces. -> `leaseResult`
 */
const lease = tuple(only(LEASE), storeId, text(64), text(64), list(text<NamespaceId>(200), 100_000));

/** Let the lease of this reader in this namespace run out, and answer then. -> store */
const endLease = tuple(only(END_LEASE), storeId, text<NamespaceId>(200));

const calls = [read, merge, write, scan, status, fetch, register, change, consult, latest] as const;
/** With those that version 9 does not know. */
const callsOfVersion10 = [...calls, absent, digests, tombstones, removed] as const;
const allCalls = [...callsOfVersion10, backup, scanBack, lease, endLease] as const;
export type Call = ValueOf<(typeof allCalls)[number]>;
/** For version 9. */
const strictCall = oneOf(calls) as Shape<unknown> as Shape<Call>;

export const readResult = tuple(nullable(bytes), storeId, flag, nullable(whole));
export const mergeResult = tuple(storeId, whole, whole);
/**
 * Store, sequence of the write (0 if nothing was written), what its writer has seen then, time, expiry, whether the key had
 * a value before, replicas asked, replicas answered, rounds, what the session has seen if the write was refused.
 */
export const writeResult = tuple(storeId, sequence, context, whole, nullable(whole), flag, whole, whole, whole, vector);
/** Store, rows, whether these are the last ones of the range, whether the store may count in a quorum, staleness. */
export const scanResult = tuple(storeId, rows, flag, flag, nullable(whole));
/** Store, its replies in the order of the questions, encoded by register-reply-codec.ts. */
export const registerResult = tuple(storeId, bytes);
/** For replies that name readers: their place among the replies, and these readers. */
const namedReaders = list(tuple(whole, list(storeId, 4096)), REGISTERS_MAX);
export const fencedRegisterResult = extended(registerResult, namedReaders) as Shape<
  readonly [...RegisterResult, ValueOf<typeof namedReaders>?]
>;
export type FencedRegisterResult = ValueOf<typeof fencedRegisterResult>;
/** For each namespace the number of the lease; null if none is granted. */
export const leaseResult = list(nullable(text(64)), 100_000);
export const endLeaseResult = storeId;
/**
 * Store, verdict, version, time, expiry, whether the key had a value before, the writer of the version, rounds, replicas asked,
 * replicas answered, and, if nothing was written, what the writer of the existing value had seen.
 */
export const changeResult = tuple(
  storeId,
  text(32),
  whole,
  whole,
  nullable(whole),
  flag,
  nullable(storeId),
  whole,
  whole,
  whole,
  vector,
);
/** Store, bytes of the value, rounds, replicas asked, replicas answered. */
export const consultResult = tuple(storeId, bytes, whole, whole, whole);
/** Records, bytes used, sequence. */
export const statusResult = tuple(whole, whole, sequence);
export const fetchResult = rows;
export const latestResult = tuple(storeId, whole, transactionName);
export const absentResult = tuple(storeId, vector, list(flag, 10_000));
export const digestsResult = tuple(storeId, recordKey, bytes);
export const tombstonesResult = tuple(storeId, list(flag, 10_000));
const storeBackup = tuple(
  text<'none' | 'running' | 'done' | 'failed'>(16),
  nullable(text(2048)),
  nullable(whole),
  nullable(whole),
  whole,
  whole,
  whole,
  nullable(text(1000)),
);
/** Of each target. */
export const backupResult = list(storeBackup, 100);
export const removedResult = tuple(storeId, list(tuple(floor, vector), 100_000));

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
const strictMessage = oneOf(messages);
const messageWith = (known: Parameters<typeof oneOfOrLater>[0]) =>
  oneOfOrLater(
    messages
      .with(REQUEST, requestWith(oneOfOrLater(known) as Shape<Call>))
      .map((kind) => extended(kind as TupleShape<readonly [number, ...unknown[]]>, extraFields)),
  );
const message = messageWith(allCalls);
export type Message = ValueOf<(typeof messages)[number]>;
export type Greeting = ValueOf<typeof greeting>;
export type Follow = ValueOf<typeof follow>;
export type Changes = ValueOf<typeof changes>;

export function rowsOf(sent: Changes): RowEntries {
  return sent[6];
}

/** The length of all records together. */
export function bytesOfRows(entries: RowEntries): number {
  let bytes = 0;
  for (const [, record] of entries) bytes += record.length;
  return bytes;
}

export type Applied = ValueOf<typeof applied>;
export type Ping = ValueOf<typeof ping>;
export type Pong = ValueOf<typeof pong>;
export type Request = ValueOf<typeof request>;
export type Answer = ValueOf<typeof answer>;
export type Unfollow = ValueOf<typeof unfollow>;
export type Committed = ValueOf<typeof committed>;
export type ChosenBallots = ValueOf<typeof chosen>;
export type ReadCall = ValueOf<typeof read>;
export type WriteCall = ValueOf<typeof write>;
export type ScanCall = ValueOf<typeof scan>;
export type ScanBackCall = ValueOf<typeof scanBack>;
export type WriteResult = ValueOf<typeof writeResult>;
export type RegisterCall = ValueOf<typeof register>;
export type RegisterResult = ValueOf<typeof registerResult>;
export type ChangeCall = ValueOf<typeof change>;
export type ChangeResult = ValueOf<typeof changeResult>;
export type ConsultCall = ValueOf<typeof consult>;
export type ConsultResult = ValueOf<typeof consultResult>;
export type DigestsCall = ValueOf<typeof digests>;
export type LatestResult = ValueOf<typeof latestResult>;
export type AbsentCall = ValueOf<typeof absent>;
export type TombstonesCall = ValueOf<typeof tombstones>;
export type RemovedCall = ValueOf<typeof removed>;
export type LeaseCall = ValueOf<typeof lease>;
export type LeaseResult = ValueOf<typeof leaseResult>;
export type EndLeaseCall = ValueOf<typeof endLease>;
export type BackupCall = ValueOf<typeof backup>;
export type BackupResult = ValueOf<typeof storeBackup>;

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

function hasExtras(sent: Message): boolean {
  const known: { readonly length: number } | undefined = messages[sent[0]];
  return known !== undefined && sent.length > known.length;
}

/**
 * Extra fields of a message: pairs of a tag and a value, in a list at its end. Receivers ignore tags that they do not know,
 * so a new tag needs no new version of the protocol. A field that must not be ignored may be sent only after `meridian
 * upgrade finish`.
 */
export const EXTRA = {
  /** PING: the versions of the sender's program and store, as `announcedVersions`. */
  versions: 1,
  /** REQUEST: the user on whose behalf the sender asks. Reserved. */
  principal: 2,
  /** PING: what the sender knows of the layout, as `announcedLayout`. */
  layout: 3,
  /** CHANGES, REQUEST, ANSWER: how the values are compressed. Reserved. */
  compression: 4,
  /** PING: digests of the data in the sender's store. Reserved. */
  digests: 5,
  /** PING, within a region: what clients have used of their limits, as `reportedUsage`. */
  usage: 6,
  /** REQUEST with a CHANGE: further ids of the client's request, as `otherRequestIds`. */
  otherIds: 7,
  /** PING: what namespaces with a quota take in the sender's store, as `reportedNamespaces`. */
  namespaceBytes: 8,
  /** REQUEST, FOLLOW: the epoch of the running layout that the sender follows (`whole`). PING: how far its store is, as `announcedEpoch`. */
  epoch: 9,
  /** PING: what the sender's store has got in the change of the layout that is under way, as `announcedSize`. */
  copied: 10,
  /** REQUEST with a SCAN for a listing: whether to leave out deleted keys (`leavesOutDeleted`). The result is a `listedResult`. */
  listing: 11,
  /**
   * PING: which claims the ping has, as `toldClaims`. A sender leaves out claims only for a receiver that has confirmed them before, so nodes
   * that ignore this get all. PONG: what the receiver has, as `confirmedClaims`.
   */
  claims: 12,
  /** PING: what operators must know of the sender, as `announcedProblems`. */
  problems: 13,
  /** PONG, between nodes that emulate links: a change of them, as `changedLinks`. It answers no ping. */
  links: 14,
  /** PING, if the cluster file names receivers of alerts: what the sender knows of alerts, as `announcedAlerts`. */
  alerts: 15,
  /**
   * REQUEST with a WRITE or CHANGE: what to change of the value that is there, as `sentEdit`, instead of writing the body. Only once all nodes
   * know version 11. The result is an `editedWriteResult` or `editedChangeResult`.
   */
  edit: 16,
  /** REQUEST with a WRITE: `Context.totals`, as `sentTotals`. The result is an `editedWriteResult`. */
  totals: 17,
  /** PING: the sender has lately not told all replicas of a value that is chosen, as `hasUntold`. */
  untold: 18,
} as const;
/** Of the program, as text; of the protocol: that of the program that made the store, and the one that is needed to open it. */
export const announcedVersions = tuple(text(64), whole, whole);
export type AnnouncedVersions = ValueOf<typeof announcedVersions>;
/** Clients and milliseconds (`RateBuckets`): first by address, then by name. */
export const reportedUsage = tuple(list(tuple(text(64), whole), 10_000), list(tuple(text(16_384), whole), 10_000));
export type ReportedUsage = ValueOf<typeof reportedUsage>;
/** Ids of namespaces and bytes. */
export const reportedNamespaces = list(tuple(text<NamespaceId>(80), whole), 10_000);
export type ReportedNamespaces = ValueOf<typeof reportedNamespaces>;
/** A fingerprint of the layout in the sender's cluster file, and the names of the stores that it cannot reach. */
export const announcedLayout = tuple(whole, list(storeName, 4096));
export type AnnouncedLayout = ValueOf<typeof announcedLayout>;
/** The epoch of the running layout on the sender's disk, and whether its store has done what it has to do in it. */
export const announcedEpoch = tuple(whole, flag);
/** Keys and bytes. */
export const announcedSize = tuple(whole, whole);
/** The fields `number`, `since` and `changes` of a `ClaimUpdate`. The claims of the ping are `all`. */
export const toldClaims = tuple(whole, whole, list(whole, 8192));
/** The number of the last `ClaimUpdate` that has arrived; 0 for none. */
export const confirmedClaims = whole;
export const PROBLEMS_MAX = 20;
export const PROBLEM_LENGTH_MAX = 300;
/** A phrase for each, without a subject. */
export const announcedProblems = list(text(PROBLEM_LENGTH_MAX), PROBLEMS_MAX);
const alertName = text(64);
const alertSubject = text(300);
export const ALERTS_TOLD_MAX = 200;
/**
 * Whether the sender fails to reach the receivers. The alerts that it sees: name, what it concerns, since when. What receivers were told last
 * of each alert: likewise, when they were told, whether it was over, and when any node last saw it.
 */
export const announcedAlerts = tuple(
  flag,
  list(tuple(alertName, alertSubject, whole), ALERTS_TOLD_MAX),
  list(tuple(alertName, alertSubject, whole, whole, flag, whole), ALERTS_TOLD_MAX),
);
export type AnnouncedAlerts = ValueOf<typeof announcedAlerts>;
/** The body of `POST /admin/wan`. */
export const changedLinks = text(100_000);
export const requestEpoch = whole;
export const leavesOutDeleted = flag;
export const hasUntold = flag;
/**
 * The edge up to which the page goes (`node/requests/direction.ts`; null: it covers the range), and what a session has seen of the keys that
 * were left out.
 */
const coverage = tuple(nullable(recordKey), vector);
/** Nodes that do not know `EXTRA.listing` send no coverage, and all rows. */
export const listedResult = extended(scanResult, coverage) as Shape<
  readonly [...ValueOf<typeof scanResult>, ValueOf<typeof coverage>?]
>;
/** Kind, what to add, the least and the greatest result, lifetime in ms (null: for ever), the fields to merge: see `edit-entries.ts`. */
export const sentEdit = tuple(
  text<Edit['kind']>(16),
  text(32),
  nullable(text(32)),
  nullable(text(32)),
  nullable(whole),
  nullable(bytes),
);
export type SentEdit = ValueOf<typeof sentEdit>;
/** The value of a counter afterwards, in digits. */
const countedValue = nullable(text(64));
/** Store, sequence, what its part of the counter had counted then. */
export const sentTotals = list(tuple(storeId, sequence, text(64)), 4096);
export type SentTotals = ValueOf<typeof sentTotals>;
/** The value of a counter afterwards, and what its writer has seen of it. */
const counted = tuple(countedValue, nullable(sentTotals));
export const editedWriteResult = extended(writeResult, counted) as Shape<
  readonly [...WriteResult, ValueOf<typeof counted>?]
>;
export type EditedWriteResult = ValueOf<typeof editedWriteResult>;
export const editedChangeResult = extended(changeResult, countedValue) as Shape<
  readonly [...ChangeResult, ValueOf<typeof countedValue>?]
>;
export type EditedChangeResult = ValueOf<typeof editedChangeResult>;
/** `ChangeRequest.otherIds`. */
export const otherRequestIds = list(text(32), 16);
export type ExtraTag = (typeof EXTRA)[keyof typeof EXTRA];
export type Extras = readonly (readonly [ExtraTag, unknown])[];

export function withExtras<Of extends Message>(sent: Of, fields: Extras): Of {
  return [...sent, fields] as unknown as Of;
}

/** The value of an extra field, or `undefined` if it is missing or has another shape. */
export function extraOf<Value>(received: Message, tag: ExtraTag, shape: Shape<Value>): Value | undefined {
  if (!hasExtras(received)) return undefined;
  const fields = received[received.length - 1] as unknown as ValueOf<typeof extraFields>;
  const value = fields.find(([found]) => found === tag)?.[1];
  return shape.check(value) ? value : undefined;
}

/** The shapes of all messages and results as text. Nodes with the same version of the protocol must have the same shapes. */
export function wireShapes(version = PROTOCOL_VERSION): string {
  return [
    version < EXTRA_FIELDS_SINCE ? strictMessage : version < BACKUPS_SINCE ? messageWith(callsOfVersion10) : message,
    readResult,
    mergeResult,
    writeResult,
    scanResult,
    statusResult,
    fetchResult,
    registerResult,
    changeResult,
    consultResult,
    latestResult,
    ...(version < EXTRA_FIELDS_SINCE
      ? []
      : [announcedVersions, absentResult, digestsResult, tombstonesResult, removedResult]),
    ...(version < BACKUPS_SINCE ? [] : [backupResult, listedResult]),
    ...(version < EDITS_SINCE ? [] : [sentEdit, sentTotals, editedWriteResult, editedChangeResult]),
    ...(version < LEASES_SINCE ? [] : [fencedRegisterResult, leaseResult, endLeaseResult]),
  ]
    .map((shape) => shape.name)
    .join('\n');
}

import type { NamespaceId } from '../base/ids.ts';
import {
  bytes,
  extended,
  flag,
  list,
  nullable,
  only,
  type Shape,
  text,
  tuple,
  type ValueOf,
  whole,
} from '../base/shape.ts';
import type { ProposerId } from '../consensus/paxos/ballot.ts';
import { detailedEdit } from '../record/edits/edit-fields.ts';
import type { ResetReason } from '../replication/watch/position.ts';
import {
  context,
  extraFields,
  floor,
  recordKey,
  rows,
  sequence,
  storeId,
  storeName,
  transactionName,
  vector,
} from './message-fields.ts';

/**
 * The remote calls that one node makes to another in a REQUEST message, and their results. Each call is an array whose first
 * field is one of these numbers. The comments list the other fields in order.
 */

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
export const READ_MANY = 18;
export const WRITE_MANY = 19;
export const WATCH = 20;
export const TRANSACT = 21;
export const INSPECT = 22;
export const RESOLVE = 23;
export const CUT = 24;
export const SUBSCRIBERS = 25;
export const READ_STEP = 26;
export const WRITE_STEP = 27;

/**
 * Reads one key from a replica. Fields: the record key, and a session token whose writes the store must have before it answers. Result: the
 * record, the store's id, whether the store may count in a quorum, and how stale the store may be.
 */
const read = tuple(only(READ), recordKey, nullable(vector));
/**
 * Has a replica merge rows durably. Result: the store's id, how many rows changed something, and how many of those now have
 * conflicts.
 */
const merge = tuple(only(MERGE), rows);
/**
 * Forwards a write of an eventual key to a replica. Fields: record key, body (null deletes), content type, time to live in ms
 * (null: for ever), context, session token, consistency level, and conditions (1: only if the key has no value).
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
 * Reads a page of a range of keys. Fields: first key, end of the range, maximum rows, maximum bytes, a session token whose writes the store
 * must have before it answers, and whether to send hashes of the records instead of the records (for repair).
 */
const scan = tuple(only(SCAN), recordKey, recordKey, whole, whole, nullable(vector), flag);
const status = tuple(only(STATUS));
/** Fetches the stored rows of a list of keys. */
const fetch = tuple(only(FETCH), list(recordKey, 10_000));

/** How many registers one call may ask about. */
export const REGISTERS_MAX = 1024;
/**
 * Carries a batch of Paxos messages to an acceptor. Fields: the record keys, and one question for each, encoded by
 * register-question-codec.ts. Result: `registerResult`.
 */
const register = tuple(only(REGISTER), list(recordKey, REGISTERS_MAX), bytes);
/**
 * Forwards a write of a register. Fields: record key, id of the client's request (null without an idempotency key), body (null
 * deletes), content type, time to live in ms, session token, kind of condition, and the versions in the condition.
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
/** Forwards a linearizable read of the register with this record key. */
const consult = tuple(only(CONSULT), recordKey);

/**
 * Asks a node that shares this node's store for the latest transaction that it knows of. Result: the store's id, and the
 * transaction's version and name.
 */
const latest = tuple(only(LATEST));

/**
 * Asks which of these keys the store has deleted and garbage-collected. A missing record proves a deletion only if the store had merged the
 * write, so the result includes its claims. Result:
 * - the store's id;
 * - its claims from before it looked the keys up, or none if it cannot vouch for its data;
 * - for each key, whether the store is a replica of the key but has no record of it.
 */
const absent = tuple(only(ABSENT), list(recordKey, 10_000));

/**
 * Asks for the digests of a range of keys, to compare two stores. Fields: the key before the range, its last key, and about how
 * many keys each digest should cover. Result: the store's id, the last key covered, and the digests (replication/digests/range-digests.ts).
 */
const digests = tuple(only(DIGESTS), recordKey, recordKey, whole);

/**
 * Asks a replica to agree to the removal of deleted registers of one namespace. Fields:
 * - the names and ids of all replicas of the keys;
 * - the floor that the store must remember from then on: an upper bound on the ballot rounds and versions of removed registers;
 * - each key, with the ballot (round and proposer) of its tombstone.
 *
 * Result: the store's id, for each key whether the store agrees, and the highest round that it has promised for those keys.
 */
const tombstones = tuple(
  only(TOMBSTONES),
  list(tuple(storeName, storeId), 4096),
  floor,
  list(tuple(recordKey, whole, text<ProposerId>(260)), 10_000),
);

/**
 * Asks for a summary of what the store has garbage-collected in these namespaces. Result: the store's id, and for each namespace:
 * - an upper bound on the ballot rounds and versions of the removed registers;
 * - a version vector that covers all removed records.
 */
const removed = tuple(only(REMOVED), list(text<NamespaceId>(200), 100_000));

/**
 * Has a node back up its store. Fields: the target, and the public key to encrypt for. If both are `null`, the node only reports on its
 * last backups.
 *
 * The result has an entry for each target: the backup's state, the target, the start time, the time up to which the target has all changes,
 * the numbers of records and bytes, the progress in thousandths, and any problem.
 */
const backup = tuple(only(BACKUP), nullable(text(2048)), nullable(text(4096)));

/**
 * Reads a page from the end of a range, in reverse order. Fields: first key, end of the range, maximum rows, maximum bytes, a session token
 * whose writes the store must have before it answers, and whether to leave out deleted keys. Result: `listedResult`.
 */
const scanBack = tuple(only(SCAN_BACK), recordKey, recordKey, whole, whole, nullable(vector), flag);

/**
 * Asks a replica for read leases on namespaces. An empty list of namespaces gives up the leases. Fields: the asking store's id, an id of
 * this run of its process, a fingerprint of its view of the stores and the layout, and the namespaces. Result: `leaseResult`.
 */
const lease = tuple(only(LEASE), storeId, text(64), text(64), list(text<NamespaceId>(200), 100_000));

/**
 * Asks a replica to let a reader's read lease in a namespace expire. Fields: the reader's store id, and the namespace. The replica answers,
 * with its own store id, only once the lease has expired.
 */
const endLease = tuple(only(END_LEASE), storeId, text<NamespaceId>(200));

/** How many reads or writes one call may carry. */
export const SHARED_MAX = 256;
/** Several READ calls without session tokens. Result: `readManyResult`. */
const readMany = tuple(only(READ_MANY), list(recordKey, SHARED_MAX));
/** Several WRITE calls, each with its extra fields. Result: `writeManyResult`. */
const writeMany = tuple(only(WRITE_MANY), list(tuple(write, extraFields), SHARED_MAX));

/** The most keys and prefixes that one WATCH call names. */
export const WATCH_SCOPES_MAX = 64;
/** The fields of a watcher's `Place`, in their order. */
const watchPlace = tuple(sequence, whole, sequence, nullable(whole), nullable(text(1025)));
/**
 * Reads a page for watchers. Fields: the namespace, the id that the store must have, the keys (a text, and whether it is a prefix), the
 * place to read from (null asks for the present place), and how long to wait for a change. Result: `watchResult`.
 */
const watch = tuple(
  only(WATCH),
  text<NamespaceId>(200),
  storeId,
  list(tuple(text(1024), flag), WATCH_SCOPES_MAX),
  nullable(watchPlace),
  whole,
);

/** What a step of a transaction writes: a value (body, content type, time to live, expiry), an edit, or with neither a delete. */
const stepChange = tuple(nullable(tuple(bytes, text(255), nullable(whole), nullable(whole))), nullable(detailedEdit));
/** Fields: key, whether it is a `get`, the change (null for a `get` or `check`), and the condition as in a CHANGE call. */
const transactionStep = tuple(text(1024), flag, nullable(stepChange), text(16), list(whole, 64));
/**
 * Forwards a transaction. Fields: namespace, steps, session token, the idempotency record (key and id), whether it is a read for update,
 * whether it may only be a repeat, and the keys on which the caller has met contention. Result: `transactResult`.
 */
const transact = tuple(
  only(TRANSACT),
  text<NamespaceId>(200),
  list(transactionStep, 1_000),
  vector,
  nullable(tuple(text(1024), text(32))),
  flag,
  flag,
  list(text(1024), 100),
);
/**
 * Asks a replica for a register's value with its traces. Fields: record key, and whether the read must be linearizable. Otherwise the
 * replica answers what it knows to be chosen. Result: `inspectResult`.
 */
const inspect = tuple(only(INSPECT), recordKey, flag);
/** Has a replica propose a register without the traces that can go. Fields: record key, the id of an attempt, and its status or `last`. */
const resolveTraces = tuple(only(RESOLVE), recordKey, text(32), text(16));
/** A step of a cut, which ends the backups of all stores together. Fields: the step, the target, and the cut's id. Result: `cutResult`. */
const cut = tuple(
  only(CUT),
  text<'lead' | 'lead-now' | 'prepare' | 'hold' | 'copy' | 'release' | 'abandon' | 'stored'>(16),
  text(2048),
  text(32),
);
/**
 * Asks a node how many subscriptions it has. Fields: the namespace, the kind of subscription, the names (null asks for all), and what the
 * names begin with. Result: `subscribersResult`.
 */
const subscribers = tuple(
  only(SUBSCRIBERS),
  text<NamespaceId>(200),
  text<'channel' | 'shard' | 'pattern'>(16),
  nullable(list(text(1024), 10_000)),
  text(1024),
);

const STEP_KEYS_MAX = 10_000;
/**
 * Reads keys at their decider, as they were at one moment. Fields: the keys, and the name of a turn to take on them first. Without keys, it
 * ends that turn. Result: `readStepResult`.
 */
const readStep = tuple(only(READ_STEP), list(recordKey, STEP_KEYS_MAX), nullable(text(64)));
/**
 * Writes and reads keys in one transaction of their decider. Each key has a WRITE call, its extra fields, and a flag that says whether the
 * key is written. Otherwise the call's change is a placeholder. Result: `writeStepResult`.
 */
const writeStep = tuple(only(WRITE_STEP), list(tuple(write, extraFields, flag), STEP_KEYS_MAX));

export const allCalls = [
  read,
  merge,
  write,
  scan,
  status,
  fetch,
  register,
  change,
  consult,
  latest,
  absent,
  digests,
  tombstones,
  removed,
  backup,
  scanBack,
  lease,
  endLease,
  readMany,
  writeMany,
  watch,
  transact,
  inspect,
  resolveTraces,
  cut,
  subscribers,
  readStep,
  writeStep,
] as const;
export type Call = ValueOf<(typeof allCalls)[number]>;

export const readResult = tuple(nullable(bytes), storeId, flag, nullable(whole));
export const mergeResult = tuple(storeId, whole, whole);
/**
 * The result of a WRITE call. Fields:
 * - the store's id, and the sequence of the write (0 if nothing was written);
 * - the client's new context, the time of the write, and its expiry;
 * - whether the key had a value before;
 * - how many replicas were asked, how many answered, and how many rounds of messages it took;
 * - if the write was refused, the writes that the client learns of from the refusal. They are added to its session token.
 */
export const writeResult = tuple(storeId, sequence, context, whole, nullable(whole), flag, whole, whole, whole, vector);
/**
 * The result of a SCAN call. Fields: store id, rows, whether these are the last rows of the range, whether the store may count in a quorum,
 * and how stale the store may be.
 */
export const scanResult = tuple(storeId, rows, flag, flag, nullable(whole));
/** The result of a REGISTER call: the store's id, and its replies in the order of the questions, encoded by register-reply-codec.ts. */
export const registerResult = tuple(storeId, bytes);
/**
 * Appended to the result of a REGISTER call: which stores hold read leases on the registers. Each pair has the index of a reply in that
 * result, and the ids of the lease holders for that reply's register.
 */
const namedReaders = list(tuple(whole, list(storeId, 4096)), REGISTERS_MAX);
export const fencedRegisterResult = extended(registerResult, namedReaders) as Shape<
  readonly [...RegisterResult, ValueOf<typeof namedReaders>?]
>;
export type FencedRegisterResult = ValueOf<typeof fencedRegisterResult>;
/** The result of a REGISTER call that names known values. It ends with the indexes of the replies that leave such a value out. */
export const shortRegisterResult = tuple(storeId, bytes, namedReaders, list(whole, REGISTERS_MAX));
export type ShortRegisterResult = ValueOf<typeof shortRegisterResult>;
/** The result of a LEASE call: for each namespace the number of the lease, or null if none is granted. */
export const leaseResult = list(nullable(text(64)), 100_000);
export const endLeaseResult = storeId;
/**
 * The result of a CHANGE call, which forwards a write of a register. Fields:
 * - the store's id, and the verdict;
 * - the version, its time, and its expiry;
 * - whether the key had a value before, and which store wrote the version;
 * - how many rounds of messages it took, how many replicas were asked, and how many answered;
 * - if nothing was written, the session token that is stored with the existing value.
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
/** The result of a CONSULT call. Fields: store id, the encoded register value, rounds, replicas asked, and replicas that answered. */
export const consultResult = tuple(storeId, bytes, whole, whole, whole);
/** The result of a STATUS call: the store's number of records, the bytes that it uses, and its latest sequence. */
export const statusResult = tuple(whole, whole, sequence);
export const fetchResult = rows;
export const latestResult = tuple(storeId, whole, transactionName);
export const absentResult = tuple(storeId, vector, list(flag, 10_000));
export const digestsResult = tuple(storeId, recordKey, bytes);
export const agreementResult = tuple(storeId, list(flag, 10_000), whole);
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
/** The result of a BACKUP call: the state of the store's backup to each target. */
export const backupResult = list(storeBackup, 100);
export const removedResult = tuple(storeId, list(tuple(floor, vector), 100_000));

/**
 * Appended to a page of a key listing, because the page may cover more keys than it has rows. Fields:
 * - how far in the key range the store has scanned, or null if it scanned the whole range;
 * - the writes of the deleted keys that were left out of the page. The client's session token must cover them too.
 */
const coverage = tuple(nullable(recordKey), vector);
/** The result of a scan for a key listing. */
export const listedResult = extended(scanResult, coverage) as Shape<
  readonly [...ValueOf<typeof scanResult>, ValueOf<typeof coverage>?]
>;
/** The numbers after an increment (`Edited.counter`). */
const countedValue = nullable(text(1_000_000));
/** The subtotals of a counter as a client saw them. Each entry has a store id, that store's sequence, and its subtotal at that write. */
export const sentTotals = list(tuple(storeId, sequence, text(64)), 4096);
export type SentTotals = ValueOf<typeof sentTotals>;
const sentFieldTotals = list(tuple(whole, sentTotals), 4096);
/** `Context.fieldTotals` and `Context.shownAs`. */
export const sentFieldContext = tuple(nullable(sentFieldTotals), nullable(whole));
export type SentFieldContext = ValueOf<typeof sentFieldContext>;
/**
 * Appended to the result of an edit: the counter's new value, and each store's share of the counter, for the writer's new context.
 * That of a put or delete also has the totals of fields.
 */
export const ofCounter = tuple(countedValue, nullable(sentTotals));
export const counted = extended(ofCounter, sentFieldTotals) as Shape<
  readonly [...ValueOf<typeof ofCounter>, ValueOf<typeof sentFieldTotals>?]
>;
/** When the incarnation of a key began, and one more than the time at which it ends, or 0 if it has no end. */
export const sentIncarnation = tuple(whole, whole);
export type SentIncarnation = ValueOf<typeof sentIncarnation>;
/** The incarnation of the key may follow. */
export const editedWriteResult = extended(writeResult, counted, sentIncarnation) as Shape<
  readonly [...WriteResult, ValueOf<typeof counted>?, SentIncarnation?]
>;
export type EditedWriteResult = ValueOf<typeof editedWriteResult>;
/** The result of each call in a READ_MANY or WRITE_MANY. `null` says that nothing was done, and that this call must be sent alone. */
export const readManyResult = list(nullable(readResult), SHARED_MAX);
export const writeManyResult = list(nullable(editedWriteResult), SHARED_MAX);
/** The store's id, how stale it may be, and the record of each key. `null` says that the records are too large together. */
export const readStepResult = nullable(tuple(storeId, nullable(whole), list(nullable(bytes), STEP_KEYS_MAX)));
export type ReadStepResult = ValueOf<typeof readStepResult>;
/** The result for each key, with its record if it was read. `null` says that these are too large together, and nothing was written. */
export const writeStepResult = nullable(list(tuple(editedWriteResult, nullable(bytes)), STEP_KEYS_MAX));
export type WriteStepResult = ValueOf<typeof writeStepResult>;
export const editedChangeResult = extended(changeResult, countedValue) as Shape<
  readonly [...ChangeResult, ValueOf<typeof countedValue>?]
>;
export type EditedChangeResult = ValueOf<typeof editedChangeResult>;

/**
 * The result of a WATCH call. Fields: the reason for a reset, the rows (list, key, sequence, time and record), the place after them, whether
 * that is the end, the store's clock, its cut, its epoch, how long it has waited, and how stale it was then.
 */
export const watchResult = tuple(
  nullable(text<ResetReason>(16)),
  list(tuple(whole, recordKey, sequence, whole, bytes), 100_000),
  watchPlace,
  flag,
  whole,
  vector,
  whole,
  whole,
  nullable(whole),
);

/**
 * The result of a TRANSACT call. Fields: the kind of outcome, the encoded results, the index of a refused step and the reason, whether the
 * caller has a turn, and the keys that several nodes ask for.
 */
export const transactResult = tuple(text(16), bytes, whole, text(32), flag, list(text(1024), 100));
/** The result of an INSPECT call: the encoded value, and after a local read the promised round and the replica's mark of removals. */
export const inspectResult = tuple(bytes, whole, nullable(text(300)));
export const resolveResult = flag;
/**
 * The result of a CUT call: whether the step was done, and a text. After `prepare`, that is the id of a cut since which the store has not
 * changed. After `lead` and `lead-now`, it is `enough` if a restore can use the cut for all strong namespaces. A store that
 * is not prepared only because its part of the last cut waits for the target answers `busy`. `stored` says that the target has the caller's
 * part, and the flag of its result says the same of the receiver's.
 */
export const cutResult = tuple(flag, nullable(text(32)));
/** The result of a SUBSCRIBERS call: each name that has subscriptions, with their number. */
export const subscribersResult = list(tuple(text(1024), whole), 10_000);

export type SubscribersCall = ValueOf<typeof subscribers>;
export type SubscribersResult = ValueOf<typeof subscribersResult>;
export type TransactCall = ValueOf<typeof transact>;
export type TransactResult = ValueOf<typeof transactResult>;
export type InspectCall = ValueOf<typeof inspect>;
export type InspectResult = ValueOf<typeof inspectResult>;
export type ResolveCall = ValueOf<typeof resolveTraces>;
export type CutCall = ValueOf<typeof cut>;
export type CutResult = ValueOf<typeof cutResult>;
export type WatchCall = ValueOf<typeof watch>;
export type WatchPlace = ValueOf<typeof watchPlace>;
export type WatchResult = ValueOf<typeof watchResult>;
export type ReadCall = ValueOf<typeof read>;
export type ReadResult = ValueOf<typeof readResult>;
export type ReadStepCall = ValueOf<typeof readStep>;
export type WriteStepCall = ValueOf<typeof writeStep>;
export type WriteManyCall = ValueOf<typeof writeMany>;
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

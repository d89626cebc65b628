import type { ProposerId } from '../coordination/paxos/ballot.ts';
import type { NamespaceId } from '../ids.ts';
import {
  context,
  floor,
  recordKey,
  rows,
  sequence,
  storeId,
  storeName,
  transactionName,
  vector,
} from './message-fields.ts';
import {
  bytes,
  extended,
  flag,
  list,
  nullable,
  oneOf,
  only,
  type Shape,
  text,
  tuple,
  type ValueOf,
  whole,
} from './shape.ts';

/**
 * What one node asks of another in a REQUEST, and the results. Each call is an array whose first field is its kind. The comments name the other
 * fields in order, and after `->` those of the result.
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
export const callsOfVersion10 = [...calls, absent, digests, tombstones, removed] as const;
export const allCalls = [...callsOfVersion10, backup, scanBack, lease, endLease] as const;
export type Call = ValueOf<(typeof allCalls)[number]>;
/** For version 9. */
export const strictCall = oneOf(calls) as Shape<unknown> as Shape<Call>;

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

/**
 * The edge up to which the page goes (`node/requests/direction.ts`; null: it covers the range), and what a session has seen of the keys that
 * were left out.
 */
const coverage = tuple(nullable(recordKey), vector);
/** Nodes that do not know `EXTRA.listing` send no coverage, and all rows. */
export const listedResult = extended(scanResult, coverage) as Shape<
  readonly [...ValueOf<typeof scanResult>, ValueOf<typeof coverage>?]
>;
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

import type { NamespaceId } from '../base/ids.ts';
import {
  bytes,
  exactValue,
  flag,
  list,
  nullable,
  type Shape,
  text,
  tuple,
  type ValueOf,
  wholeNumber,
  withOptionalFields,
} from '../base/shape.ts';
import type { ProposerId } from '../consensus/paxos/ballot.ts';
import { detailedEdit } from '../record/edits/edit-fields.ts';
import { type EncodedScope, encodedScope } from '../replication/removed-writes.ts';
import type { ResetReason } from '../replication/watch/checkpoint.ts';
import {
  context,
  extraFields,
  floor,
  type KIND,
  recordKey,
  rows,
  sequence,
  storeId,
  storeName,
  transactionName,
  vector,
} from './message-fields.ts';

/**
 * The remote calls that one node makes to another in a REQUEST message, and their results. The file has four parts: the
 * numbers of the calls, the calls with an explanation of each, their results, and the TypeScript types.
 *
 * Calls and results are sent as arrays, and a call's first field is its number. Each constant in lower case is a
 * *shape*, which validates a received value:
 * - `tuple` is an array with fixed fields. The names are not sent: a constant such as `READ_FIELD` maps them to
 *   indexes.
 * - `withOptionalFields` is a tuple that further fields may follow.
 * - `text(n)` and `list(item, n)` have a length of at most n.
 * - `wholeNumber` is a non-negative integer, `flag` a boolean, and `vector` a version vector.
 *
 * These fields occur in several calls or results:
 * - `session`: the client's session token.
 * - `stalenessMs`: how far the store's data may lag behind the latest writes, or `null` if that is unknown.
 * - `rounds`: how many sequential rounds of messages to other replicas the request took.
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
export const RENEW_LEASES = 28;
export const DESCRIBE = 29;

/** Reads one key from a replica, once its store has the writes of the session token. Result: `readResult`. */
const read = tuple({ kind: exactValue(READ) }, { key: recordKey }, { session: nullable(vector) });
export const READ_FIELD = read.field;
/** Asks a replica to merge rows durably. Result: `mergeResult`. */
const merge = tuple({ kind: exactValue(MERGE) }, { rows });
export const MERGE_FIELD = merge.field;
/** Forwards a write of an eventual key to a replica. Result: `editedWriteResult`. */
const write = tuple(
  { kind: exactValue(WRITE) },
  { key: recordKey },
  // `null` deletes.
  { body: nullable(bytes) },
  { contentType: text(255) },
  // `null` means no expiry.
  { ttlMs: nullable(wholeNumber) },
  { context: nullable(context) },
  { session: vector },
  // The consistency level.
  { level: text(16) },
  // 1 means: write only if the key has no value.
  { conditions: wholeNumber },
);
export const WRITE_FIELD = write.field;
/** Reads a page of a range of keys, once the store has the writes of the session token. Result: `scanResult`. */
const scan = tuple(
  { kind: exactValue(SCAN) },
  { from: recordKey },
  { to: recordKey },
  { rowsMax: wholeNumber },
  { bytesMax: wholeNumber },
  { session: nullable(vector) },
  // Asks for hashes of the records instead of the records, for anti-entropy.
  { isFingerprints: flag },
);
export const SCAN_FIELD = scan.field;
/** Asks for the size and the sequence of a node's store. Result: `statusResult`. */
const status = tuple({ kind: exactValue(STATUS) });
/** Fetches the stored rows of a list of keys. */
const fetch = tuple({ kind: exactValue(FETCH) }, { keys: list(recordKey, 10_000) });
export const FETCH_FIELD = fetch.field;

/** The maximum number of registers in one call. */
export const REGISTERS_MAX = 1024;
/** Carries a batch of Paxos messages to an acceptor. Result: `registerResult`. */
const register = tuple(
  { kind: exactValue(REGISTER) },
  { keys: list(recordKey, REGISTERS_MAX) },
  // One Paxos message per key, encoded by register-question-codec.ts.
  { questions: bytes },
);
export const REGISTER_FIELD = register.field;
/** Forwards a write of a register. Result: `editedChangeResult`. */
const change = tuple(
  { kind: exactValue(CHANGE) },
  { key: recordKey },
  // `null` without an idempotency key.
  { idempotencyId: nullable(text(32)) },
  // `null` deletes.
  { body: nullable(bytes) },
  { contentType: text(255) },
  { ttlMs: nullable(wholeNumber) },
  { session: vector },
  // The write's precondition (`Condition`), such as `absent` or `present`, and the versions that it names.
  { conditionKind: text(16) },
  { conditionVersions: list(wholeNumber, 64) },
);
export const CHANGE_FIELD = change.field;
/** Forwards a linearizable read of a register. Result: `consultResult`. */
const consult = tuple({ kind: exactValue(CONSULT) }, { key: recordKey });

/**
 * Asks a node that uses the same database for the latest transaction that it has seen there. This reveals a database
 * that has lost commits. Result: `latestResult`.
 */
const latest = tuple({ kind: exactValue(LATEST) });

/** Asks which of these keys the store has deleted and garbage-collected. Result: `absentResult`. */
const absent = tuple({ kind: exactValue(ABSENT) }, { keys: list(recordKey, 10_000) });

/** Asks for the digests of a range of keys, to compare two stores. Result: `digestsResult`. */
const digests = tuple(
  { kind: exactValue(DIGESTS) },
  { after: recordKey },
  { upTo: recordKey },
  { keysPerDigest: wholeNumber },
);
export const DIGESTS_FIELD = digests.field;

/** Asks a replica to agree to the removal of deleted registers of one namespace. Result: `agreementResult`. */
const tombstones = tuple(
  { kind: exactValue(TOMBSTONES) },
  // All replicas of the keys.
  { members: list(tuple({ storeName }, { storeId }), 4096) },
  // The *floor* that the store must persist: an upper bound on the rounds and versions of removed registers.
  { floor },
  // Each key, with the ballot of its tombstone.
  { tombstones: list(tuple({ key: recordKey }, { round: wholeNumber }, { proposer: text<ProposerId>(260) }), 10_000) },
);

/** Asks for a summary of what the store has garbage-collected in these namespaces. Result: `removedResult`. */
const removed = tuple({ kind: exactValue(REMOVED) }, { namespaces: list(text<NamespaceId>(200), 100_000) });

/**
 * Asks a node to back up its store, encrypted with the public key. If both fields are `null`, the node
 * only reports on its last backups. Result: `backupResult`.
 */
const backupTo = tuple(
  { kind: exactValue(BACKUP) },
  { target: nullable(text(2048)) },
  { publicKey: nullable(text(4096)) },
);
/** `backupTo`, optionally followed by the target's region (`RESIDENCY_SINCE`). */
const backup = withOptionalFields(backupTo, text(63)) as Shape<readonly [...ValueOf<typeof backupTo>, string?]>;

/** Like SCAN, but reads a page from the end of the range, in reverse order. Result: `listingPageResult`. */
const scanBack = tuple(
  { kind: exactValue(SCAN_BACK) },
  { from: recordKey },
  { to: recordKey },
  { rowsMax: wholeNumber },
  { bytesMax: wholeNumber },
  { session: nullable(vector) },
  // Whether to leave deleted keys out of the page.
  { isWithoutDeleted: flag },
);

/**
 * A reader's request for read leases on namespaces. With leases from a majority, the `reader` may serve strong reads
 * from its own store. It is sent only to release the leases: RENEW_LEASES requests them. Result: `leaseResult`.
 */
const lease = tuple(
  { kind: exactValue(LEASE) },
  { reader: storeId },
  // An id that changes whenever the reader's process restarts.
  { run: text(64) },
  // A fingerprint of the reader's view of the stores and the layout.
  { view: text(64) },
  // An empty list releases the leases.
  { namespaces: list(text<NamespaceId>(200), 100_000) },
);

/** The leases that a reader requests from one store. The first three fields are the same as in a LEASE call. */
const leaseList = tuple(
  { reader: storeId },
  { run: text(64) },
  { view: text(64) },
  // A group's leases cover only the values written by the stores in `scope`, or all values if it is `null`.
  {
    groups: list(
      tuple({ scope: nullable(list(storeName, 4096)) }, { namespaces: list(text<NamespaceId>(200), 100_000) }),
      16,
    ),
  },
);
/**
 * Requests or renews many leases: it is equivalent to one LEASE call per group of `list`. The replica remembers the
 * list, so once it has responded, later calls send only `listId`. Result: `renewLeasesResult`.
 */
const renewLeases = tuple(
  { kind: exactValue(RENEW_LEASES) },
  { listId: text(32) },
  // The id of the last response that the reader has received for this list.
  { answerId: nullable(text(32)) },
  { list: nullable(leaseList) },
);

/** Asks a replica to let a reader's read lease expire. The replica responds, with its own store id, only once the lease has expired. */
const endLease = tuple({ kind: exactValue(END_LEASE) }, { reader: storeId }, { namespace: text<NamespaceId>(200) });

/** The maximum number of reads or writes in one call. */
export const BATCHED_CALLS_MAX = 256;
/** Several READ calls without session tokens. Result: `readManyResult`. */
const readMany = tuple({ kind: exactValue(READ_MANY) }, { keys: list(recordKey, BATCHED_CALLS_MAX) });
/** Several WRITE calls. Result: `writeManyResult`. */
const writeMany = tuple(
  { kind: exactValue(WRITE_MANY) },
  { writes: list(tuple({ call: write }, { extraFields }), BATCHED_CALLS_MAX) },
);

/** The maximum number of keys and prefixes in one WATCH call. */
export const WATCH_SCOPES_MAX = 64;
/** A watcher's read position in one store (`SourceOffset`). */
const watchOffset = tuple(
  { sequence },
  { timeMs: wholeNumber },
  // The watcher has seen all expirations before `timeMs`, and those at exactly that time up to this sequence.
  { expiredUpTo: sequence },
  // A checksum of the times at which the store last removed values without leaving a row that records the removal. If
  // it changes, the watcher may have missed a removal, and must start over. `null` if the store is new to the watcher.
  { untracedRemovalTimeSum: nullable(wholeNumber) },
  // The key at which the initial scan of existing rows continues, or `null` once it is complete.
  { initialScanFrom: nullable(text(1025)) },
);
/** Reads a page for watchers. Result: `watchResult`. */
const watch = tuple(
  { kind: exactValue(WATCH) },
  { namespace: text<NamespaceId>(200) },
  // The expected id of the store.
  { storeId },
  { scopes: list(tuple({ text: text(1024) }, { isPrefix: flag }), WATCH_SCOPES_MAX) },
  // `null` requests the current offset.
  { from: nullable(watchOffset) },
  // How long to wait for a change.
  { waitMs: wholeNumber },
);

const stepValue = tuple(
  { body: bytes },
  { contentType: text(255) },
  { ttlMs: nullable(wholeNumber) },
  { expiresAtMs: nullable(wholeNumber) },
);
/** What a transaction step writes: a value, an edit, or a delete if both are `null`. */
const stepChange = tuple({ value: nullable(stepValue) }, { edit: nullable(detailedEdit) });
export type StepChange = ValueOf<typeof stepChange>;
const transactionStep = tuple(
  { key: text(1024) },
  { isGet: flag },
  // `null` for a `get` or `check`.
  { change: nullable(stepChange) },
  { conditionKind: text(16) },
  { conditionVersions: list(wholeNumber, 64) },
);
/** The key under which a transaction stores its result for retries, and a hash of the request. */
const sentIdempotencyRecord = tuple({ key: text(1024) }, { id: text(32) });
export type SentIdempotencyRecord = ValueOf<typeof sentIdempotencyRecord>;
/** Forwards a transaction. Result: `transactResult`. */
const transact = tuple(
  { kind: exactValue(TRANSACT) },
  { namespace: text<NamespaceId>(200) },
  { steps: list(transactionStep, 1_000) },
  { session: vector },
  { idempotencyRecord: nullable(sentIdempotencyRecord) },
  // Set for a read that is followed by a commit of the same keys.
  { isForUpdate: flag },
  // Set if the transaction may only return the stored result of an earlier try, and must not be applied.
  { isOnlyRepeat: flag },
  // The keys on which the caller has seen contention.
  { hotKeys: list(text(1024), 100) },
);
export const TRANSACT_FIELD = transact.field;
/**
 * Asks a replica for a register's value with its transaction *markers*: an intent (a provisional write) and commit
 * markers. Unless the read must be linearizable, the replica returns the value that it knows to be chosen. Result:
 * `inspectResult`.
 */
const inspect = tuple({ kind: exactValue(INSPECT) }, { key: recordKey }, { isLinearizable: flag });
export const INSPECT_FIELD = inspect.field;
/**
 * Tells a replica the status of a transaction attempt, so that it proposes the register's value again without the
 * markers that are no longer needed.
 */
const resolveMarkers = tuple(
  { kind: exactValue(RESOLVE) },
  { key: recordKey },
  { attemptId: text(32) },
  // The status of the transaction attempt, or `last` if it has committed and no other key still has its intent.
  { status: text(16) },
);
export const RESOLVE_FIELD = resolveMarkers.field;
/**
 * A *cut* is a point at which the backups of all stores end together, so that no transaction is restored in part.
 * `lead-now` asks the receiver to coordinate a new cut. So does `lead`, unless a recent one exists. The coordinator
 * sends these steps to each store:
 * 1. `prepare`: let the backup catch up with the store.
 * 2. `hold`: briefly block the writes that complete transactions.
 * 3. `copy`: read the remaining rows into memory. They are the store's *part* of the cut.
 * 4. `release`, or `abandon` for a store that is left out of the cut: end the hold.
 * With `stored`, a node then tells the others that it has uploaded its part.
 */
export type CutStep = 'lead' | 'lead-now' | 'prepare' | 'hold' | 'copy' | 'release' | 'abandon' | 'stored';
/** One step of a cut. Result: `cutResult`. */
const cut = tuple({ kind: exactValue(CUT) }, { step: text<CutStep>(16) }, { target: text(2048) }, { id: text(32) });
export const CUT_FIELD = cut.field;
/** Asks a node how many subscriptions it has. Result: `subscribersResult`. */
const subscribers = tuple(
  { kind: exactValue(SUBSCRIBERS) },
  { namespace: text<NamespaceId>(200) },
  // Redis's three kinds: by SUBSCRIBE, SSUBSCRIBE and PSUBSCRIBE.
  { subscriptionKind: text<'channel' | 'shard' | 'pattern'>(16) },
  // `null` requests all names.
  { names: nullable(list(text(1024), 10_000)) },
  { prefix: text(1024) },
);

const STEP_KEYS_MAX = 10_000;
/**
 * READ_STEP and WRITE_STEP are the two halves of an atomic operation on eventual keys. Both go to the keys' *decider*,
 * the replica that runs such operations. They are unrelated to the steps of TRANSACT and CUT.
 * This call reads a consistent snapshot of the keys. Result: `readStepResult`.
 */
const readStep = tuple(
  { kind: exactValue(READ_STEP) },
  { keys: list(recordKey, STEP_KEYS_MAX) },
  // The name of a reservation to acquire on the keys first. A call without keys releases that reservation.
  { turn: nullable(text(64)) },
);
/**
 * Writes and reads keys in one transaction at their decider. Each access has the form of a WRITE call, even one that
 * only reads its key (`isWritten` is false). Result: `writeStepResult`.
 */
const writeStep = tuple(
  { kind: exactValue(WRITE_STEP) },
  { accesses: list(tuple({ call: write }, { extraFields }, { isWritten: flag }), STEP_KEYS_MAX) },
);
export const WRITE_STEP_FIELD = writeStep.field;

/** Asks for a summary of a store's copy of a key, for operators. Result: `describeResult`. */
const describe = tuple({ kind: exactValue(DESCRIBE) }, { key: recordKey });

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
  resolveMarkers,
  cut,
  subscribers,
  readStep,
  writeStep,
  renewLeases,
  describe,
] as const;
export type Call = ValueOf<(typeof allCalls)[number]>;
export type CallKind = Call[typeof KIND];

export const readResult = tuple(
  { record: nullable(bytes) },
  { storeId },
  // Whether this response counts toward a read quorum.
  { isCounted: flag },
  { stalenessMs: nullable(wholeNumber) },
);
/** `changed` counts the rows that changed something, and `conflicts` the changed rows that have conflicts after the merge. */
export const mergeResult = tuple({ storeId }, { changed: wholeNumber }, { conflicts: wholeNumber });
export const writeResult = tuple(
  { storeId },
  // 0 if nothing was written.
  { sequence },
  // The client's new context.
  { context },
  { timeMs: wholeNumber },
  { expiresAtMs: nullable(wholeNumber) },
  // Whether the key had a value before.
  { existed: flag },
  { replicasAsked: wholeNumber },
  { replicasAnswered: wholeNumber },
  { rounds: wholeNumber },
  // The writes that a rejection of this write reveals to the client. They are added to its session token.
  { seen: vector },
);
export const scanResult = tuple(
  { storeId },
  { rows },
  // Whether these are the last rows of the range.
  { isComplete: flag },
  // Whether this response counts toward a read quorum.
  { isCounted: flag },
  { stalenessMs: nullable(wholeNumber) },
);
/** The replies are in the order of the questions, and encoded by register-reply-codec.ts. */
export const registerResult = tuple({ storeId }, { replies: bytes });
/** Appended to the result of a REGISTER call: per reply, the stores that hold read leases on its register. */
const namedReaders = list(tuple({ replyIndex: wholeNumber }, { readers: list(storeId, 4096) }), REGISTERS_MAX);
export const registerResultWithReaders = withOptionalFields(registerResult, namedReaders) as Shape<
  readonly [...RegisterResult, ValueOf<typeof namedReaders>?]
>;
export type RegisterResultWithReaders = ValueOf<typeof registerResultWithReaders>;
/** The result of a REGISTER call in which the caller listed the large values that it already has. */
export const shortRegisterResult = tuple(
  { storeId },
  { replies: bytes },
  { namedReaders },
  // The indexes of the replies that omit their value, because the caller has it.
  { leftOut: list(wholeNumber, REGISTERS_MAX) },
);
export type ShortRegisterResult = ValueOf<typeof shortRegisterResult>;
/**
 * The result of a LEASE call: per namespace, the *lease number*, or `null` if no lease is granted. The number is a
 * random id that a renewal keeps, so a different number tells the reader that its lease had lapsed.
 */
export const leaseResult = list(nullable(text(64)), 100_000);
/**
 * The result of a RENEW_LEASES call. It is `null` if the lease numbers are the same as in the response that the call's
 * `answerId` names. A store that does not know the call's `listId` grants nothing, and returns no `answerId`.
 */
export const renewLeasesResult = nullable(tuple({ answerId: nullable(text(32)) }, { numbers: leaseResult }));
export const endLeaseResult = storeId;
/** The fields that every result of a CHANGE call has. */
export const changeResult = tuple(
  { storeId },
  // The outcome of the write, such as `changed` or `condition-failed`.
  { verdict: text(32) },
  { version: wholeNumber },
  { timeMs: wholeNumber },
  { expiresAtMs: nullable(wholeNumber) },
  // Whether the key had a value before.
  { existed: flag },
  { writer: nullable(storeId) },
  { rounds: wholeNumber },
  { replicasAsked: wholeNumber },
  { replicasAnswered: wholeNumber },
  // If nothing was written, the session token that is stored with the existing value.
  { seen: vector },
);
/** The result of a CONSULT call: the encoded value of the register, and how many rounds and replicas the read took. */
export const consultResult = tuple(
  { storeId },
  { value: bytes },
  { rounds: wholeNumber },
  { replicasAsked: wholeNumber },
  { replicasAnswered: wholeNumber },
);
export const statusResult = tuple({ records: wholeNumber }, { usedBytes: wholeNumber }, { sequence });
export const fetchResult = rows;
/** The latest database transaction: its serial number (`version`) and its unique name. */
export const latestResult = tuple({ storeId }, { version: wholeNumber }, { transactionName });
export const absentResult = tuple(
  { storeId },
  // A missing record proves a deletion only if the store had merged the write. These are the store's claims (replication
  // watermarks) from before it looked up the keys, or none if it cannot guarantee that its data is complete.
  { claims: vector },
  // For each key, whether the store is a replica of the key but has no record of it.
  { areAbsent: list(flag, 10_000) },
);
/** The digests are defined in replication/digests/range-digests.ts, and `upTo` is the last key that they cover. */
export const digestsResult = tuple({ storeId }, { upTo: recordKey }, { digests: bytes });
/** Whether the store agrees to the removal of each key, and the highest round that it has promised for those keys. */
export const agreementResult = tuple({ storeId }, { agreed: list(flag, 10_000) }, { promisedRound: wholeNumber });
const storeBackup = tuple(
  { state: text<'none' | 'running' | 'done' | 'failed'>(16) },
  { target: nullable(text(2048)) },
  { startedAtMs: nullable(wholeNumber) },
  // The target has all changes up to this time.
  { completeAtMs: nullable(wholeNumber) },
  { records: wholeNumber },
  { bytes: wholeNumber },
  { progressThousandths: wholeNumber },
  { problem: nullable(text(1000)) },
);
/** The result of a BACKUP call: the state of the store's backup to each target. */
export const backupResult = list(storeBackup, 100);
/** What a store has garbage-collected in one namespace: the floor covers all removed registers, and the vector all removed records. */
export const removalSummary = tuple({ floor }, { vector });
/** A `removalSummary`. A *scope* may follow, which limits entries of the vector to the partitions whose removed records had them. */
const scopedSummary = withOptionalFields(removalSummary, encodedScope) as Shape<
  readonly [...ValueOf<typeof removalSummary>, EncodedScope?]
>;
export const removedResult = tuple({ storeId }, { summaries: list(scopedSummary, 100_000) });

/** Appended to a page of a key listing, because the page may cover more keys than it has rows. */
export const pageCoverage = tuple(
  // `null` if the store has scanned the whole range.
  { scannedUpTo: nullable(recordKey) },
  // The writes of the deleted keys that were left out of the page. The client's session token must cover them too.
  { seen: vector },
);
/** The result of a scan for a key listing. */
export const listingPageResult = withOptionalFields(scanResult, pageCoverage) as Shape<
  readonly [...ValueOf<typeof scanResult>, ValueOf<typeof pageCoverage>?]
>;
/** The resulting number of an increment, or several separated by commas (`EditResult.counter`). */
const countedValue = nullable(text(1_000_000));
/** The subtotals of a counter as a client saw them: one per store, as of one of that store's writes. */
export const sentTotals = list(tuple({ storeId }, { sequence }, { total: text(64) }), 4096);
export type SentTotals = ValueOf<typeof sentTotals>;
/** The subtotals of the counters in an object's fields. `path` is a digest of the field's path. */
const sentFieldTotals = list(tuple({ path: wholeNumber }, { totals: sentTotals }), 4096);
/**
 * The parts of a client's context that concern partial updates. `fieldTotals` has the counters that the client saw in
 * fields. If the key shows several conflicting values, `shownAs` selects the one that the client replaces
 * (`Context.valueSelector`).
 */
export const sentFieldContext = tuple({ fieldTotals: nullable(sentFieldTotals) }, { shownAs: nullable(wholeNumber) });
export type SentFieldContext = ValueOf<typeof sentFieldContext>;
/**
 * Appended to the result of an edit (a partial update): the counter's new value, and each store's subtotal, for the
 * writer's new context.
 */
export const counterResult = tuple({ value: countedValue }, { totals: nullable(sentTotals) });
/** `counterResult`, optionally followed by the subtotals of counters in fields, which a put or delete also returns. */
export const counterResultWithFields = withOptionalFields(counterResult, sentFieldTotals) as Shape<
  readonly [...ValueOf<typeof counterResult>, ValueOf<typeof sentFieldTotals>?]
>;
/** The *incarnation* of a key: one lifetime, from its creation at `firstMs` until it is deleted or expires. */
export const sentIncarnation = tuple(
  { firstMs: wholeNumber },
  // The incarnation's end time plus one, or 0 if it has no end.
  { end: wholeNumber },
);
export type SentIncarnation = ValueOf<typeof sentIncarnation>;
/**
 * The result of a WRITE call, whether or not it is an edit: a `writeResult`, optionally followed by the results of
 * counters and by the key's incarnation.
 */
export const editedWriteResult = withOptionalFields(writeResult, counterResultWithFields, sentIncarnation) as Shape<
  readonly [...WriteResult, ValueOf<typeof counterResultWithFields>?, SentIncarnation?]
>;
export type EditedWriteResult = ValueOf<typeof editedWriteResult>;
/** The result of each call in a READ_MANY or WRITE_MANY. `null` means that the call was not executed, and must be sent on its own. */
export const readManyResult = list(nullable(readResult), BATCHED_CALLS_MAX);
export const writeManyResult = list(nullable(editedWriteResult), BATCHED_CALLS_MAX);
/** `null` means that the combined size of the records is too large. */
export const readStepResult = nullable(
  tuple({ storeId }, { stalenessMs: nullable(wholeNumber) }, { records: list(nullable(bytes), STEP_KEYS_MAX) }),
);
export type ReadStepResult = ValueOf<typeof readStepResult>;
/** The result for each key, with its record if it was read. `null` means that the combined size is too large, and nothing was written. */
export const writeStepResult = nullable(
  list(tuple({ result: editedWriteResult }, { record: nullable(bytes) }), STEP_KEYS_MAX),
);
export type WriteStepResult = ValueOf<typeof writeStepResult>;
/** The full result of a CHANGE call: a `changeResult`, optionally followed by the result of an increment. */
export const editedChangeResult = withOptionalFields(changeResult, countedValue) as Shape<
  readonly [...ChangeResult, ValueOf<typeof countedValue>?]
>;
export type EditedChangeResult = ValueOf<typeof editedChangeResult>;

/** `list` is why the row is reported: 0 if it was written, 1 if it has expired, and 2 if the initial scan found it. */
const watchedRow = tuple(
  { list: wholeNumber },
  { key: recordKey },
  { sequence },
  { timeMs: wholeNumber },
  { record: bytes },
);
/** A page of changed rows for a watcher. `to` is the position from which to read the next page. */
export const watchResult = tuple(
  // Set if the store cannot report every change since the requested position, so the watcher must start over.
  { reset: nullable(text<ResetReason>(16)) },
  { rows: list(watchedRow, 100_000) },
  { to: watchOffset },
  // Whether a watcher at `to` has everything that is visible in the store.
  { isComplete: flag },
  // The store's clock.
  { clockMs: wholeNumber },
  // Where the watcher could resume in other stores. {B: 90} means that this store had B's rows up to B's sequence 90
  // before it read the page.
  { watermark: vector },
  // The store's layout epoch, a counter that rises with each phase of a layout change.
  { epoch: wholeNumber },
  { waitedMs: wholeNumber },
  { stalenessMs: nullable(wholeNumber) },
);

export const transactResult = tuple(
  { outcome: text(16) },
  { results: bytes },
  // The index of the rejected step, if any, and the reason.
  { rejectedAt: wholeNumber },
  { reason: text(32) },
  // Whether the caller has a reservation: other writes of the keys wait between its read and its commit.
  { hasTurn: flag },
  // The keys on which several nodes contend.
  { hotKeys: list(text(1024), 100) },
);
/**
 * The result of an INSPECT call. Only a local read (one without `isLinearizable`) reports `promisedRound`, the round of
 * the replica's Paxos promise, and `removals`. `removals` changes whenever the replica agrees to remove deleted keys.
 * If two reads of an absent key return the same `removals`, the key was not created and removed in between.
 */
export const inspectResult = tuple({ value: bytes }, { promisedRound: wholeNumber }, { removals: nullable(text(300)) });
export const resolveResult = flag;
/**
 * The result of a CUT call. The meaning of `remark` depends on the step:
 * - After `prepare`, it is the id of an earlier cut, if the store has not changed since that cut. It is `busy` if the
 *   store is unprepared only because its part of the last cut has not reached the backup target yet.
 * With the `stored` step, the caller reports that the backup target has the caller's part of the cut. `isDone` then
 * reports whether the target also has the receiver's part.
 */
export const cutResult = tuple({ isDone: flag }, { remark: nullable(text(32)) });
/** Lists only the names that have subscriptions. */
export const subscribersResult = list(tuple({ name: text(1024) }, { count: wholeNumber }), 10_000);

export const DESCRIBED_VALUES_MAX = 8;
const describedValue = tuple(
  // The first bytes of the value.
  { start: bytes },
  { length: wholeNumber },
  { contentType: text(255) },
  { writer: storeId },
  { timeMs: wholeNumber },
  { expiresAtMs: nullable(wholeNumber) },
);
export const describeResult = tuple(
  // For a register, the vector has one entry, with the register's version.
  { vector },
  // Whether a register has a later proposal or an intent, which may already be committed.
  { hasPendingWrite: flag },
  { valueCount: wholeNumber },
  { values: list(describedValue, DESCRIBED_VALUES_MAX) },
);

export type DescribeResult = ValueOf<typeof describeResult>;
export type SubscribersCall = ValueOf<typeof subscribers>;
export type SubscribersResult = ValueOf<typeof subscribersResult>;
export type TransactCall = ValueOf<typeof transact>;
export type TransactResult = ValueOf<typeof transactResult>;
export type InspectCall = ValueOf<typeof inspect>;
export type ResolveCall = ValueOf<typeof resolveMarkers>;
export type CutCall = ValueOf<typeof cut>;
export type CutResult = ValueOf<typeof cutResult>;
export type WatchCall = ValueOf<typeof watch>;
export type WatchOffset = ValueOf<typeof watchOffset>;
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
export type DigestsResult = ValueOf<typeof digestsResult>;
export type LatestResult = ValueOf<typeof latestResult>;
export type AbsentCall = ValueOf<typeof absent>;
export type AbsentResult = ValueOf<typeof absentResult>;
export type TombstonesCall = ValueOf<typeof tombstones>;
export type AgreementResult = ValueOf<typeof agreementResult>;
export type RemovedCall = ValueOf<typeof removed>;
export type RemovedResult = ValueOf<typeof removedResult>;
export type LeaseCall = ValueOf<typeof lease>;
export type LeaseResult = ValueOf<typeof leaseResult>;
export type LeaseList = ValueOf<typeof leaseList>;
export type RenewLeasesCall = ValueOf<typeof renewLeases>;
export type RenewLeasesResult = ValueOf<typeof renewLeasesResult>;
export type EndLeaseCall = ValueOf<typeof endLease>;
export type BackupCall = ValueOf<typeof backup>;
export type BackupResult = ValueOf<typeof storeBackup>;

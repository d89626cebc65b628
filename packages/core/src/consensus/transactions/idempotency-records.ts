// An idempotency record lets a retried transaction get its original result. A transaction with an idempotency key writes its
// idempotency record as one additional key. The value is a tombstone that holds a hash of the request and the result. So reads
// never return an idempotency record as a value, and it is removed like any other tombstone once its idempotency key is old
// enough.

import { namespaceIdOf, type RecordKey, recordKey } from '../../base/ids.ts';

/** Keys with this prefix are reserved: clients cannot use them. */
export const IDEMPOTENCY_RECORD_PREFIX = '\x7f\0receipt/';
const AFTER_IDEMPOTENCY_RECORDS = '\x7f\0receipt0';
/**
 * The prefix of the idempotency records of single-key changes (`paxos/overflowed-requests.ts`). No
 * client can address such a record, because a header cannot contain a zero byte.
 */
export const OVERFLOW_RECORD_PREFIX = `${IDEMPOTENCY_RECORD_PREFIX}\0`;

/** The prefix of the idempotency records of the key with this hash. */
export function overflowRecordPrefixFor(keyHash: bigint): string {
  return `${OVERFLOW_RECORD_PREFIX}${keyHash.toString(36)}/`;
}

export function isIdempotencyRecordKey(key: RecordKey): boolean {
  return key.startsWith(IDEMPOTENCY_RECORD_PREFIX, namespaceIdOf(key).length + 1);
}

/**
 * Returns the key at which a scan resumes after encountering an idempotency record, so that the scan
 * skips all other idempotency records of the namespace.
 */
export function keyPastIdempotencyRecords(key: RecordKey, isReverse: boolean): RecordKey {
  return recordKey(namespaceIdOf(key), isReverse ? IDEMPOTENCY_RECORD_PREFIX : AFTER_IDEMPOTENCY_RECORDS);
}

// A receipt lets a retried transaction get its original answer. A transaction with an idempotency key writes its receipt as one additional
// key. The value is a tombstone that holds a hash of the request and the answer. So reads never show a receipt as a value, and it is
// removed like any other tombstone once its idempotency key is old enough.

import { namespaceIdOf, type RecordKey, recordKey } from '../../base/ids.ts';

/** Keys with this prefix are reserved: clients cannot use them. */
export const RECEIPT_PREFIX = '\x7f\0receipt/';
const AFTER_RECEIPTS = '\x7f\0receipt0';

export function isReceiptKey(key: RecordKey): boolean {
  return key.startsWith(RECEIPT_PREFIX, namespaceIdOf(key).length + 1);
}

/** Returns the key at which a scan resumes after it has met a receipt, so that the scan skips all other receipts of the namespace. */
export function beyondReceipts(key: RecordKey, isReverse: boolean): RecordKey {
  return recordKey(namespaceIdOf(key), isReverse ? RECEIPT_PREFIX : AFTER_RECEIPTS);
}

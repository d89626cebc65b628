// A stored row is either a record (eventual namespaces) or a register (strong namespaces), as
// indicated by its first byte. These functions inspect a row of either kind.

import { MalformedBytes } from '../base/bytes.ts';
import type { RecordKey } from '../base/ids.ts';
import {
  decodeRegister,
  estimateRowBytesAfterCommit,
  isRegisterBytes,
  registerAbsentFromMs,
  registerHasCompressedValue,
  registerNeededUntilMs,
} from '../consensus/codec/register-codec.ts';
import { proposalAsRecord } from '../consensus/paxos/register.ts';
import { isIdempotencyRecordKey } from '../consensus/transactions/idempotency-records.ts';
import {
  decodeRecord,
  decodeRecordEagerly,
  mayHaveInternalTypes,
  readRecordDeadAtMs,
} from '../record/codec/record-codec.ts';
import type { Sibling, VersionedRecord } from '../record/entries/record.ts';
import { unwrapOverwrite } from '../record/legacy/sibling-kinds.ts';
import { uncompressedSizeOf } from '../record/values/compressed-value.ts';

/**
 * Decodes a row into the record that readers see. For a register, this holds the last value that is known to be chosen, and is
 * `undefined` if there is none. @throws MalformedBytes
 */
export function decodeRowAsRecord(bytes: Uint8Array): VersionedRecord | undefined {
  return isRegisterBytes(bytes) ? proposalAsRecord(decodeRegister(bytes).committed) : decodeRecord(bytes);
}

/** Whether a stored row can be decoded. A row that cannot be decoded was corrupted on disk. */
export function isReadable(bytes: Uint8Array): boolean {
  try {
    if (isRegisterBytes(bytes)) decodeRegister(bytes);
    else decodeRecordEagerly(bytes);
    return true;
  } catch (error) {
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
}

/**
 * The time from which a row holds nothing that a reader may see: 0 if everything in it is deleted, and otherwise when the last of
 * its values and ledger entries expires. `undefined` if it has a value that never expires. Rows that cannot be decoded count as
 * live, so that nothing removes them.
 */
export function hiddenFromReadsAtMs(bytes: Uint8Array): number | undefined {
  return measureIfReadable(bytes, isRegisterBytes(bytes) ? registerAbsentFromMs : readRecordDeadAtMs);
}

/**
 * The time from which a row is no longer needed. Usually that is when readers can see nothing in it any more
 * (`hiddenFromReadsAtMs`). But a deleted register is needed for as long as it remembers idempotency keys. 0 means at
 * once, and `undefined` never.
 */
export function collectableFromMs(bytes: Uint8Array): number | undefined {
  return measureIfReadable(bytes, isRegisterBytes(bytes) ? registerNeededUntilMs : readRecordDeadAtMs);
}

/**
 * The time until which a row counts toward its namespace's quota. A transaction's idempotency record, which
 * remembers its outcome for retries, counts too, although no reader sees it.
 */
export function countsInQuotaUntilMs(key: RecordKey, bytes: Uint8Array): number {
  return (
    (isIdempotencyRecordKey(key) ? collectableFromMs(bytes) : hiddenFromReadsAtMs(bytes)) ?? Number.POSITIVE_INFINITY
  );
}

/** The length that a stored row would have if none of its values were compressed. */
export function uncompressedRowLength(bytes: Uint8Array): number {
  return bytes.length + (measureIfReadable(bytes, bytesSavedByCompression) ?? 0);
}

function bytesSavedByCompression(bytes: Uint8Array): number {
  return possiblyCompressedValues(bytes).reduce(
    (sum, value) => sum + uncompressedSizeOf(value) - (value.body?.length ?? 0),
    0,
  );
}

/**
 * For a key that has been in a transaction, the length that its row will have once its intents (pending transactional
 * writes) are resolved. Until then the row holds the value up to four times. `undefined` for all other rows.
 */
export function lengthAfterIntentsResolve(bytes: Uint8Array): number | undefined {
  return isRegisterBytes(bytes) ? measureIfReadable(bytes, estimateRowBytesAfterCommit) : undefined;
}

/**
 * Returns the row's values, or an empty list without decoding the row if none of them can be compressed.
 * A compressed value has an internal content type.
 */
function possiblyCompressedValues(bytes: Uint8Array): readonly Pick<Sibling, 'body' | 'contentType'>[] {
  if (isRegisterBytes(bytes)) {
    if (!registerHasCompressedValue(bytes)) return [];
    const { accepted, committed } = decodeRegister(bytes);
    return [...new Set([accepted, committed])].flatMap((proposal) => proposal?.value ?? []);
  }
  if (!mayHaveInternalTypes(bytes)) return [];
  const { siblings, ledger } = decodeRecord(bytes);
  return [...siblings.map(unwrapOverwrite), ...ledger.map(({ sibling }) => sibling)];
}

function measureIfReadable(bytes: Uint8Array, measure: (bytes: Uint8Array) => number | undefined): number | undefined {
  try {
    return measure(bytes);
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

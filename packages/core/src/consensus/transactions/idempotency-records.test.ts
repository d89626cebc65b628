import { expect, it } from 'vitest';
import { type NamespaceId, type RecordKey, recordKey } from '../../base/ids.ts';
import { IDEMPOTENCY_RECORD_PREFIX, isIdempotencyRecordKey, keyPastIdempotencyRecords } from './idempotency-records.ts';

const keyOf = (text: string) => recordKey('shop.1' as NamespaceId, text);

it('lets a scan pass over all idempotency records, and no key of a client, in both directions', () => {
  const keys = [
    '\x7f\0receipt.',
    `${IDEMPOTENCY_RECORD_PREFIX}a`,
    `${IDEMPOTENCY_RECORD_PREFIX}é`,
    '\x7f\0receipt0',
  ].map(keyOf);
  const met = keys[1] as RecordKey;
  const passed = keys.filter(
    (key) => key >= keyPastIdempotencyRecords(met, true) && key < keyPastIdempotencyRecords(met, false),
  );
  expect(passed).toEqual(keys.slice(1, 3));
  expect(keys.filter(isIdempotencyRecordKey)).toEqual(passed);
});

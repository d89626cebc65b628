import { hasOverflowRecords } from '@meridian/core/consensus/paxos/overflowed-requests';
import {
  OVERFLOW_RECORD_PREFIX,
  overflowRecordPrefixFor,
} from '@meridian/core/consensus/transactions/idempotency-records';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import type { BackupKey } from '../merge/merged-rows.ts';

/**
 * A strong key remembers its recent requests, and those that do not fit *overflow* into separate idempotency records.
 * For a restore of only some keys, this yields those keys, followed by their overflow records. Other keys'
 * overflow records must be excluded, or a request whose effect was not restored would count as
 * applied. `read` is called a second time if one of the keys has such records.
 */
export async function* withOwnOverflowRecords(read: () => AsyncIterable<BackupKey>): AsyncGenerator<BackupKey> {
  const prefixes = new Set<string>();
  for await (const record of read()) {
    if (record.key.startsWith(OVERFLOW_RECORD_PREFIX)) continue;
    // `past` is what the key remembers of its requests.
    if (hasOverflowRecords(record.past ?? null, null))
      prefixes.add(overflowRecordPrefixFor(xxh3Hashes.text(record.key)));
    yield record;
  }
  if (prefixes.size === 0) return;
  for await (const record of read())
    if (prefixes.has(record.key.slice(0, record.key.indexOf('/', OVERFLOW_RECORD_PREFIX.length) + 1))) yield record;
}

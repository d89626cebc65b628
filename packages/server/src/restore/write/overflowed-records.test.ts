import { Readable } from 'node:stream';
import { applied, value } from '@meridian/core/consensus/paxos/register.testing';
import { overflowRecordPrefixFor } from '@meridian/core/consensus/transactions/idempotency-records';
import { expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { withOwnOverflowRecords } from './overflowed-records.ts';

it('takes the idempotency records of the restored keys, also if they come first, and no others', async () => {
  const recordOf = (key: string) => ({ key: `${overflowRecordPrefixFor(xxh3Hashes.text(key))}a/b`, values: [] });
  const busy = { key: 'über', values: [], past: value(9, { requests: [applied('*', 1)] }) };
  async function* read() {
    yield* [recordOf('other'), recordOf(busy.key), busy];
  }
  expect(await Readable.from(withOwnOverflowRecords(read)).toArray()).toEqual([busy, recordOf(busy.key)]);
});

import type { MeridianClient } from '@meridian/client/client';
import { beforeEach, expect, it, vi } from 'vitest';
import { stopTime } from '../fixtures.testing.ts';
import { loadRecords, waitUntilReplicated } from './load-records.ts';
import type { RecordGenerator } from './records.ts';

/** Two of these records fill a batch. */
const records = { bytes: 256 * 1024, allFieldsJson: () => '{}' } as RecordGenerator;
const loading = { records, count: 3, stop: new AbortController().signal };
const inTime = async <Result>(work: Promise<Result>) => (await Promise.all([work, vi.runAllTimersAsync()]))[0];

beforeEach(stopTime);

it('loads in batches of a bounded size, and repeats only the records that failed', async () => {
  const [sizes, failures] = [[] as number[], [{ status: 503, code: 'QUORUM_UNAVAILABLE' }]];
  const batchTexts = async (puts: readonly string[]) => {
    sizes.push(puts.length);
    return puts.map(() => failures.pop() ?? { status: 201 });
  };
  await inTime(loadRecords({ batchTexts } as unknown as MeridianClient, loading, () => undefined));
  expect(sizes).toEqual([2, 1, 1]);
});

it('waits a minute for the records to arrive, but not for a missing permission', async () => {
  const arrived = (afterMs: number, status = 404) => {
    const atMs = Date.now() + afterMs;
    const batch = async (gets: readonly object[]) => gets.map(() => ({ status: Date.now() < atMs ? status : 200 }));
    return inTime(waitUntilReplicated({ batch } as unknown as MeridianClient, loading));
  };
  expect([await arrived(59_000), await arrived(61_000)]).toEqual([true, false]);
  await expect(arrived(1_000, 403)).rejects.toMatchObject({ status: 403 });
});

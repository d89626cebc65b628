import { join } from 'node:path';
import { NO_SEQUENCE, type StoreName } from '@meridian/core/base/ids';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import type { Store, StoredRow } from '@meridian/server/ports/store';
import { expect } from 'vitest';
import { ALL, deadPagesOf, FIRST, LAST } from '../conformance/store/moves.ts';
import { deadPageOf } from '../simulation/ports/dead-page.ts';
import { FREQUENT_FLUSHES } from './disks/power-loss.ts';
import { makeUpdates, numberIn, rowsOf, WRITERS } from './numbered-updates.ts';
import { systemRandom } from './system-random.ts';

/** Some values have expired by then. */
const NOW_MS = 1_000_000;

/**
 * Opens the store `storeName` in a directory. Checks that it has all updates that were reported as acknowledged, and each other
 * one whole or not at all, and that it takes more. `others`: rows that nobody has changed.
 */
export async function expectUpdates(
  directory: string,
  storeName: string,
  acknowledged: readonly string[],
  others: readonly StoredRow[] = [],
): Promise<void> {
  const reported = [...acknowledged];
  for (let start = 0; start < 2; start++) {
    await withStore(directory, storeName, async (store) => {
      expectAcknowledged(store, reported);
      await expectRows(store, others);
      if (start === 0) await makeUpdates(store, 1, (line) => reported.push(line));
    });
  }
}

/** All rows of a store. */
export function rowsIn(directory: string, storeName: string): Promise<readonly StoredRow[]> {
  return withStore(directory, storeName, async (store) => (await store.scan(FIRST, LAST, ALL)).rows);
}

async function withStore<Result>(
  directory: string,
  storeName: string,
  use: (store: Store) => Promise<Result>,
): Promise<Result> {
  const store = await openEmbeddedStore({
    path: join(directory, storeName),
    storeName: storeName as StoreName,
    random: systemRandom,
    reserveBytes: 0,
    limits: FREQUENT_FLUSHES,
  });
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}

function expectAcknowledged(store: Store, reported: readonly string[]): void {
  for (const line of reported) {
    const [writer = 0, number = 0, sequence = 0] = line.split(' ').map(Number);
    if (numberIn(store, writer) < number) throw new Error(`update ${number} of writer ${writer} is lost`);
    if (store.sequence < sequence) throw new Error(`the store is at ${store.sequence} and was at ${sequence}`);
  }
}

async function expectRows(store: Store, others: readonly StoredRow[]): Promise<void> {
  const expected = new Map(others.map(({ key, record }) => [key, record]));
  for (const writer of WRITERS)
    for (const [key, record] of rowsOf(writer, numberIn(store, writer))) expected.set(key, record);
  const { rows } = await store.scan(FIRST, LAST, ALL);
  expect(rows.map(({ key }) => key).toSorted()).toEqual([...expected.keys()].toSorted());
  const isWrong = ({ key, record }: StoredRow) => !Buffer.from(record).equals(expected.get(key) as Uint8Array);
  expect(rows.filter(isWrong).map(({ key }) => key)).toEqual([]);
  const placesOf = (found: readonly StoredRow[]) => found.map(({ key, sequence }) => `${key}@${sequence}`);
  const changes = await store.changes(NO_SEQUENCE, ALL);
  expect(placesOf(changes.rows)).toEqual(placesOf(rows.toSorted((left, right) => left.sequence - right.sequence)));
  const dead = (await deadPagesOf(store, NOW_MS)).flat();
  expect(placesOf(dead)).toEqual(placesOf(deadPageOf(rows, NOW_MS, undefined, ALL).rows));
  expect((await store.metrics()).records).toBe(rows.length);
}

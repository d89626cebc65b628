// @module-tag release/storage

import { NO_SEQUENCE, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { TTL_ENTRY_OFFSET } from '@meridian/server/adapters/postgres/dead-statements';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { encodeDeadRowCursor } from '@meridian/server/ports/dead-place';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ALL, deadPagesOf, remove } from '../../conformance/store/moves.ts';
import { PostgresServer } from '../../support/postgres/postgres.ts';
import { systemRandom } from '../../support/system-random.ts';

const KEY = 'session' as RecordKey;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Instead of an end: a value that lives for ever, and a deleted one. */
const FOR_EVER = null;
const DELETED = undefined;

let server: PostgresServer;
beforeAll(async () => {
  server = await PostgresServer.start();
});
afterAll(() => server?.remove());

describe('a value with a TTL that is written again', () => {
  let name: string;
  let store: SharedStore;
  let endMs: number;
  beforeEach(async () => {
    name = await server.newDatabase();
    const parts = { storeName: 'us-1' as StoreName, random: systemRandom, clock: systemClock };
    store = new SharedStore({
      database: await openPostgresDatabase({ settings: server.settings(name), ...parts }),
      ...parts,
    });
    endMs = systemClock.wallMs() + HOUR_MS;
  });
  afterEach(() => store.close());

  async function write(...ends: readonly (number | null | undefined)[]): Promise<void> {
    for (const expiresAtMs of ends) {
      const value = expiresAtMs === DELETED ? { body: null } : { expiresAtMs };
      const bytes = encodeRecord(record([sibling(dot('us-1.a', 1), 1, value)]));
      await store.update([KEY], () => ({ writes: [{ key: KEY, record: bytes }], result: null }));
    }
  }

  /** The time and the sequence of each entry, without the offset that they are stored with. */
  async function entries(): Promise<unknown[][]> {
    const rows = await server.query('SELECT dead_from::float8, sequence::float8 FROM meridian.dead_rows', name);
    return rows.map((row) => Object.values(row).map((number) => Number(number) + TTL_ENTRY_OFFSET));
  }

  async function deadAt(atMs: number): Promise<number[]> {
    return (await deadPagesOf(store, atMs)).flat().map(({ sequence }) => sequence);
  }

  it('keeps its entry while it only lives longer, and is found at its end', async () => {
    await write(endMs, endMs + 1, endMs + MINUTE_MS);
    expect(await entries()).toEqual([[endMs, 1]]);
    expect(await deadAt(endMs)).toEqual([]);
    expect(await entries()).toEqual([[endMs + MINUTE_MS, 3]]);
    expect(await deadAt(endMs + MINUTE_MS - 1)).toEqual([]);
    expect(await deadAt(endMs + MINUTE_MS)).toEqual([3]);
  });

  it('is found if its entry became due long ago, while no node ran', async () => {
    await write(endMs, endMs + MINUTE_MS);
    await deadAt(endMs + 2 * HOUR_MS);
    expect(await deadAt(endMs + 2 * HOUR_MS)).toEqual([2]);
  });

  it('is found by a watcher that reads from a time after its entry', async () => {
    await write(endMs, endMs + MINUTE_MS);
    const from = encodeDeadRowCursor({ deadFromMs: endMs + 1, sequence: NO_SEQUENCE });
    expect((await store.deadRows(endMs + MINUTE_MS, from, ALL)).rows).toMatchObject([{ sequence: 2 }]);
  });

  it('is found earlier if it lives shorter, or is deleted', async () => {
    await write(endMs, endMs - MINUTE_MS);
    expect(await deadAt(endMs - MINUTE_MS)).toEqual([2]);
    await write(DELETED);
    expect(await deadAt(0)).toEqual([3]);
    await write(endMs);
    expect(await deadAt(endMs - 1)).toEqual([]);
    expect(await deadAt(endMs)).toEqual([4]);
  });

  it('leaves no entry behind if it lives for ever or is removed', async () => {
    await write(endMs, FOR_EVER);
    expect(await deadAt(endMs)).toEqual([]);
    expect(await entries()).toEqual([]);
    await write(endMs, endMs + 1);
    await remove(store, KEY);
    expect(await entries()).toEqual([]);
  });

  it('always updates an entry that is due soon, because it may be being corrected', async () => {
    const soonMs = systemClock.wallMs() + MINUTE_MS / 2;
    await write(soonMs, soonMs + HOUR_MS);
    expect(await entries()).toEqual([[soonMs + HOUR_MS, 2]]);
  });

  it('finds and replaces an entry without the offset, as release 0.2.0 has stored it', async () => {
    await write(endMs);
    await server.query(
      `UPDATE meridian.dead_rows SET dead_from = dead_from + ${TTL_ENTRY_OFFSET}, sequence = sequence + ${TTL_ENTRY_OFFSET}`,
      name,
    );
    expect(await deadAt(endMs)).toEqual([1]);
    await write(endMs + 1);
    expect(await entries()).toEqual([[endMs + 1, 2]]);
  });
});

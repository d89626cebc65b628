// @module-tag ci

import { randomBytes } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, expect, it, vi } from 'vitest';
import {
  ALL,
  allChanges,
  append,
  FIRST,
  key,
  LAST,
  put,
  text,
} from '../../../../../../test/conformance/store/moves.ts';
import type { Store } from '../../../ports/store.ts';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { TableMonitor } from '../corruption/table-monitor.ts';
import { DiskSpace } from '../directory/disk-space.ts';
import { withStore } from '../embedded-store.testing.ts';
import { LoggedDatabase } from '../logged-database.ts';
import { RecentPages } from './recent-pages.ts';

/** A page cache. Time passes only in synchronous reads that miss it. While `stuck` is set, the reads of the pool gather there. */
const disk = { pages: new Set<string>(), isCold: false, waits: 0, stuck: undefined as (() => void)[] | undefined };

/** Brings bytes into the page cache, and returns whether any was missing. */
function load(fd: number, at: number, length: number): boolean {
  const { size } = disk.pages;
  for (let page = at >> 12; page << 12 < at + length; page++) disk.pages.add(`${fd} ${page}`);
  return disk.pages.size > size;
}

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  const readSync = (fd: number, into: Buffer, from: number, length: number, at: number) => {
    if (disk.isCold && load(fd, at, length)) disk.waits += 1;
    return fs.readSync(fd, into, from, length, at);
  };
  const read = (fd: number, _into: Buffer, _from: number, length: number, at: number, done: () => void) => {
    const finish = () => {
      load(fd, at, length);
      done();
    };
    if (disk.stuck) disk.stuck.push(finish);
    else setImmediate(finish);
  };
  return { ...fs, default: fs, readSync, read };
});

afterEach(() => vi.restoreAllMocks());

const KEYS = Array.from({ length: 60 }, (_none, at) => key(`k${10 + at}`));
/** Each fills a block. */
const VALUES = KEYS.map(() => randomBytes(9_000).toString('base64'));
const NO_CACHES = { cacheBytes: 16, rowCacheBytes: 16, bufferBytes: 1 << 20, fileBytes: 1 << 20 };

async function withColdStore(use: (store: Store) => Promise<void>): Promise<void> {
  Object.assign(disk, { pages: new Set(), isCold: false, waits: 0 });
  const usage = process.resourceUsage();
  vi.spyOn(performance, 'now').mockImplementation(() => 10 * disk.waits);
  vi.spyOn(process, 'resourceUsage').mockImplementation(() => ({ ...usage, fsRead: disk.waits }));
  vi.spyOn(DiskSpace.prototype, 'bytesFree').mockReturnValue(2 ** 40);
  const path = temporaryDirectory();
  await withStore(path, (store) => Promise.all(KEYS.map((one, at) => put(store, one, VALUES[at] as string))));
  const useCold = (store: Store) => {
    disk.isCold = true;
    return use(store).finally(() => release(disk.stuck));
  };
  await withStore(path, useCold, { sizes: NO_CACHES });
}

function release(reads: (() => void)[] = []): void {
  disk.stuck = undefined;
  for (const finish of reads.splice(0)) finish();
}

const WAYS: Readonly<Record<string, (store: Store) => Promise<unknown>>> = {
  get: (store) => Promise.all(KEYS.map(async (one) => text(await store.get(one)))),
  getRow: (store) => Promise.all(KEYS.map(async (one) => text((await store.getRow(one))?.record))),
  getTogether: async (store) => (await store.getTogether?.(KEYS))?.map(text),
  update: (store) =>
    store.update(KEYS, (view) => ({ writes: [], result: KEYS.map((_one, at) => text(view.record(at))) })),
  scan: async (store) => (await store.scan(FIRST, LAST, ALL)).rows.map(({ record }) => text(record)),
  changes: async (store) => (await allChanges(store)).map((row) => row.slice(4, row.indexOf('@'))),
};

it.each(Object.entries(WAYS))('leaves the cold reads of %s to the pool, once it has noticed them', (_name, readAll) =>
  withColdStore(async (store) => {
    expect(await readAll(store)).toEqual(VALUES);
    // The table was verified at the start, so two of the budgets apply. One wait spends each.
    expect(disk.waits).toBeOneOf([1, 2]);
  }),
);

it('reads and writes a key in the page cache while cold reads are stuck, and bounds those in the pool', () =>
  withColdStore(async (store) => {
    disk.isCold = false;
    await store.get(key('k20'));
    disk.isCold = true;
    await store.get(key('k21'));
    disk.stuck = [];
    // The opening has read the end of the table, which therefore counts as recent.
    const cold = store.getTogether?.(KEYS.slice(20, -2));
    const singles = KEYS.slice(20, -2).map(async (one) => text(await store.get(one)));
    await turn();
    expect(disk.stuck).toHaveLength(32);
    expect(store.get(key('k21'))).toBeInstanceOf(Uint8Array);
    expect(await append(store, 'k21', '!')).toBe(`${VALUES[11]}!`);
    release(disk.stuck);
    expect(await Promise.all(singles)).toEqual(VALUES.slice(20, -2));
    expect((await cold)?.map(text)).toEqual(VALUES.slice(20, -2));
  }));

it('reads a fresh table at once, while older ones need the pool', () =>
  withColdStore(async (store) => {
    const isFresh = vi.spyOn(TableMonitor.prototype, 'isLikelyInPageCache').mockReturnValue(false);
    await store.get(key('k21'));
    disk.isCold = false;
    expect(store.get(key('k30'))).toBeInstanceOf(Promise);
    isFresh.mockReturnValue(true);
    expect(store.get(key('k40'))).toBeInstanceOf(Uint8Array);
  }));

it('never shows a row that was read ahead and then replaced', () =>
  withColdStore(async (store) => {
    const commit = vi.spyOn(LoggedDatabase.prototype, 'commit');
    const keys = [key('k20')];
    const written = store.update(keys, (view) => {
      // This reads the old row ahead, while the new one is on its way to the disk.
      queueMicrotask(() => void store.update(keys, () => ({ writes: [], result: null })));
      return { writes: [{ key: key('k20'), record: Buffer.from('new') }], result: text(view.record(0)) };
    });
    expect(await written).toBe(VALUES[10]);
    for (let flushes = 0; flushes < 2; flushes++) {
      await put(store, 'other', 'value');
      await (commit.mock.contexts[0] as LoggedDatabase).flushMemtables();
    }
    expect(text(await store.get(key('k20')))).toBe('new');
  }));

it('reads at once again when the fetches have shown that the store is warm', () =>
  withColdStore(async (store) => {
    await store.get(key('k21'));
    disk.isCold = false;
    // Each read needs the pool, until the fetches have earned what one wait has cost. The clock stands still.
    vi.spyOn(RecentPages.prototype, 'has').mockReturnValue(false);
    let fetches = 0;
    for (let read = store.get(key('k30')); read instanceof Promise && fetches < 1_000; read = store.get(key('k30'))) {
      await read;
      fetches += 1;
    }
    expect(fetches).toBeGreaterThan(500);
    expect(fetches).toBeLessThan(1_000);
  }));

// @module-tag ci

import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, truncate } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NO_SEQUENCE, type StoreName } from '@meridian/core/base/ids';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { onSmallDisk } from '../support/disks/small-disk.ts';
import { StoreProcess, type StoreProcessOptions, type StoreResponse } from '../support/disks/store-process.ts';
import { requireSystemPackage } from '../support/system-packages.ts';
import { systemRandom } from '../support/system-random.ts';

const SYNC_DELAY_MS = 1_500;
const MEBIBYTE = 1024 * 1024;
const KEYS = ['a', 'b', 'c', 'd', 'e'];

describe('an embedded store in its own process', () => {
  let directory: string;
  let path: string;
  let processes: StoreProcess[];

  const start = (options: Partial<StoreProcessOptions> = {}) => {
    const started = new StoreProcess({ path, ...options });
    processes.push(started);
    return started;
  };
  const open = () => openEmbeddedStore({ path, storeName: 'us-1' as StoreName, random: systemRandom, reserveBytes: 0 });

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'meridian-durability-'));
    path = join(directory, 'store');
    processes = [];
    // Create the store first, so that a traced process only writes what its test asks for.
    await (await open()).close();
  });

  afterEach(async () => {
    for (const one of processes) await one.kill();
    await rm(directory, { recursive: true, force: true });
  });

  describe('with a tracer that delays or fails its writes', () => {
    beforeAll(() => requireSystemPackage('strace'));

    const LOG = ['commits-0.log', 'commits-1.log'];
    /** LevelDB's own logs. It begins a new one now and then. */
    const ROWS = Array.from({ length: 300 }, (_none, at) => `rows/${String(at).padStart(6, '0')}.log`);
    const tampered = (
      files: readonly string[],
      calls: string,
      how: string,
      more: Partial<StoreProcessOptions> = {},
    ) => {
      const paths = files.flatMap((file) => ['-P', join(path, 'leveldb', file)]);
      const inject = ['-e', `trace=${calls}`, '-e', `inject=${calls}:${how}`];
      return start({ ...more, under: ['strace', '-f', '-qq', '-o', '/dev/null', ...paths, ...inject] });
    };

    it('neither acknowledges nor shows a write before its sync is done', async () => {
      const store = tampered(LOG, 'fdatasync', `delay_enter=${SYNC_DELAY_MS * 1000}`);
      expect(await store.opened).toBe('opened');
      const { value, tookMs } = await putUnderDelay(store);
      expect(value).toBe(1);
      expect(tookMs).toBeGreaterThan(SYNC_DELAY_MS - 1);
      expect((await store.ask({ do: 'look' })).value).toEqual({ sequence: 1, keys: ['a'], commits: [[0, 1, 'a']] });
    });

    it.each(['fdatasync', 'pwrite64'])(
      'drops a commit whose %s failed, and continues with the next one',
      async (call) => {
        const store = tampered(LOG, call, 'error=EIO:when=3');
        expect(await outcomes(store)).toEqual([
          ['a', 1, 'a'],
          ['b', 2, 'b'],
          ['c', 'StoreFailedError', null],
          ['d', 3, 'd'],
          ['e', 4, 'e'],
        ]);
        await expectKept(store, ['a', 'b', 'd', 'e']);
      },
    );

    it('drops a commit whose sync failed just before a crash', async () => {
      const store = tampered(LOG, 'fdatasync', 'error=EIO:when=3');
      expect(await store.opened).toBe('opened');
      for (const key of ['a', 'b', 'c']) await store.ask({ do: 'put', key, value: key });
      await expectKept(store, ['a', 'b']);
    });

    it('overwrites a failed commit, even if it could not be removed', async () => {
      // The fourth sync belongs to the removal of the failed entry.
      const store = tampered(LOG, 'fdatasync', 'error=EIO:when=3..6');
      expect(await outcomes(store)).toEqual([
        ['a', 1, 'a'],
        ['b', 2, 'b'],
        ['c', 'StoreFailedError', null],
        ['d', 'StoreFailedError', null],
        ['e', 3, 'e'],
      ]);
      await expectKept(store, ['a', 'b', 'e']);
    });

    it('loses nothing if LevelDB cannot write, and rejects writes at its memory limit', async () => {
      const limits = { rowsMax: 2, segmentBytes: 64 * 1024 };
      const store = tampered(ROWS, 'fdatasync', 'error=EIO:when=1+', { limits });
      expect(await store.opened).toBe('opened');
      const kept: string[] = [];
      let rejected = 0;
      for (let at = 0; at < 30; at++) {
        const key = `k${String(at).padStart(2, '0')}`;
        const { failure } = await store.ask({ do: 'put', key, value: key });
        if (failure === undefined) kept.push(key);
        else rejected += 1;
        expect((await store.ask({ do: 'get', key: kept[0] as string })).value).toBe(kept[0]);
      }
      expect(kept.length).toBeGreaterThan(4);
      expect(rejected).toBeGreaterThan(4);
      await expectKept(store, kept);
    });

    it.each(['fdatasync', 'write'])('recovers when %s of LevelDB works again, and loses nothing', async (call) => {
      const limits = { rowsMax: 2, segmentBytes: 64 * 1024 };
      const store = tampered(ROWS, call, 'error=EIO:when=3..6', { limits });
      expect(await store.opened).toBe('opened');
      const kept: string[] = [];
      for (let at = 10; at < 50; at++) {
        const { failure } = await store.ask({ do: 'put', key: `k${at}`, value: `k${at}` });
        if (failure === undefined) kept.push(`k${at}`);
      }
      expect(kept.length).toBeGreaterThan(20);
      expect(kept.at(-1)).toBe('k49');
      await expectKept(store, kept);
    });

    it('opens after a power loss in the first start', async () => {
      path = join(directory, 'new');
      // LevelDB syncs its directory before any file that lists the others.
      const store = start({
        under: ['strace', '-f', '-qq', '-o', '/dev/null', '-e', 'inject=fsync:signal=KILL:when=1'],
      });
      await expect(store.opened).rejects.toThrow('the store process ended');
      const files = await readdir(path, { recursive: true });
      const unsynced = files.filter((file) => file.includes('MANIFEST'));
      expect(unsynced.length).toBeGreaterThan(0);
      for (const file of unsynced) await truncate(join(path, file));
      const reopened = await open();
      expect(reopened.sequence).toBe(0);
      await reopened.close();
    });

    /**
     * Writes `a`, checks that the store does not show it before it can be durable, and waits for the acknowledgement.
     */
    async function putUnderDelay(store: StoreProcess): Promise<StoreResponse> {
      const startMs = performance.now();
      const update = store.ask({ do: 'put', key: 'a', value: '1' });
      let looks = 0;
      for (; ; looks++) {
        const { value } = await store.ask({ do: 'look' });
        if (performance.now() - startMs >= SYNC_DELAY_MS) break;
        expect(value).toEqual({ sequence: 0, keys: [], commits: [] });
        await sleep(SYNC_DELAY_MS / 20);
      }
      expect(looks).toBeGreaterThan(3);
      return update;
    }

    async function outcomes(store: StoreProcess): Promise<unknown[]> {
      expect(await store.opened).toBe('opened');
      const seen: unknown[] = [];
      for (const key of KEYS) {
        const put = await store.ask({ do: 'put', key, value: key });
        const get = await store.ask({ do: 'get', key });
        seen.push([key, put.failure ?? put.value, get.value]);
      }
      return seen;
    }

    /** Checks the contents now, and again after the process was killed and the store reopened. */
    async function expectKept(store: StoreProcess, kept: readonly string[]): Promise<void> {
      expect((await store.ask({ do: 'look' })).value).toMatchObject({ sequence: kept.length, keys: kept });
      await store.kill();
      const reopened = await open();
      const { rows } = await reopened.changes(NO_SEQUENCE, { rowsMax: 100, bytesMax: MEBIBYTE });
      expect(rows.map((row) => row.key)).toEqual(kept);
      expect(reopened.sequence).toBe(kept.length);
      await reopened.close();
    }
  });

  it('rejects a second process with one line until the first has ended', async () => {
    const first = start();
    expect(await first.opened).toBe('opened');
    expect(await start().opened).toBe(
      `the store at ${path} is in use by another process: stop that process, or use another directory`,
    );
    expect((await first.ask({ do: 'put', key: 'a', value: '1' })).value).toBe(1);
    await first.kill();
    const next = start();
    expect(await next.opened).toBe('opened');
    expect((await next.ask({ do: 'get', key: 'a' })).value).toBe('1');
  });

  describe('on a disk of 64 MiB', () => {
    const RESERVE_BYTES = 4 * MEBIBYTE;
    let disk: string;

    beforeEach(async () => {
      disk = join(directory, 'disk');
      path = join(disk, 'store');
      await mkdir(disk);
    });

    const limits = { rowsMax: 65_536, segmentBytes: 2 * MEBIBYTE };
    const startOnSmallDisk = (fillBytes = 0) =>
      start({ reserveBytes: RESERVE_BYTES, limits, under: onSmallDisk(disk, fillBytes) });

    it('rejects writes but serves reads while space is low, and accepts writes again afterwards', async () => {
      const store = startOnSmallDisk();
      expect(await store.opened).toBe('opened');
      expect((await store.ask({ do: 'put', key: 'a', value: '1' })).value).toBe(1);
      const filler = join(disk, 'filler');
      await store.ask({ do: 'fill', path: filler, leaveBytes: RESERVE_BYTES / 2 });
      expect(await store.ask({ do: 'put', key: 'b', value: '2' })).toMatchObject({ failure: 'StoreFullError' });
      expect(await store.ask({ do: 'put', key: 'a', value: '2' })).toMatchObject({ failure: 'StoreFullError' });
      expect((await store.ask({ do: 'get', key: 'a' })).value).toBe('1');
      expect((await store.ask({ do: 'look' })).value).toEqual({ sequence: 1, keys: ['a'], commits: [[0, 1, 'a']] });
      await store.ask({ do: 'remove', path: filler });
      expect((await store.ask({ do: 'put', key: 'b', value: '3' })).value).toBe(2);
    });

    it('rejects a value that does not fit, and accepts a smaller one after it', async () => {
      const store = startOnSmallDisk();
      expect(await store.opened).toBe('opened');
      // The store cannot compress it.
      const big = randomBytes(4 * MEBIBYTE).toString('hex');
      const kept: string[] = [];
      for (let at = 1; at <= 8; at++) {
        const { failure } = await store.ask({ do: 'put', key: `big${at}`, value: big });
        if (failure === undefined) kept.push(`big${at}`);
        else expect(failure).toBe('StoreFullError');
      }
      expect(kept.length).toBeGreaterThan(1);
      expect(kept.length).toBeLessThan(8);
      for (const key of kept) expect((await store.ask({ do: 'get', key })).value).toBe(big);
      expect((await store.ask({ do: 'put', key: 'small', value: '1' })).value).toBe(kept.length + 1);
      expect(await store.ask({ do: 'look' })).toMatchObject({ value: { keys: [...kept, 'small'] } });
    });

    it('takes as many new values once expired ones were removed, again and again', async () => {
      const store = start({ reserveBytes: 2 * RESERVE_BYTES, limits, under: onSmallDisk(disk) });
      expect(await store.opened).toBe('opened');
      const { value } = await store.ask({ do: 'expire', rounds: 5 });
      const [first = 0, ...later] = value as readonly number[];
      expect(first).toBeGreaterThan(1_000);
      expect(Math.min(...later)).toBeGreaterThan(0.9 * first);
    });

    it('is not opened on a nearly full disk, and says so in one line', async () => {
      expect(await startOnSmallDisk(63.5 * MEBIBYTE).opened).toMatch(
        /^the disk of .+ too few to open a store on it; free some space/,
      );
    });
  });
});

import { type NamespaceId, type RecordKey, recordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { type Cache, type CacheEntry, CacheFailedError, type CacheLease } from '@meridian/server/ports/cache';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

/** One cache that several nodes use. */
export interface SharedCache {
  /** Connects another node. */
  connect(): Promise<Cache>;
  flushAll(): Promise<void>;
  /** Waits a little longer than the TTL of an entry. */
  passTtl(): Promise<void>;
  dispose(): Promise<void>;
}

export const CACHE_TTL_MS = 600_000;
export const STORE = 'us-1.abcdefghijklmnop' as StoreId;
const OTHER_STORE = 'us-1.qrstuvwxyz234567' as StoreId;
const ORIGIN = 'eu-1.abc' as StoreId;
const NAMESPACE = 'default.1' as NamespaceId;

export const cacheKey = (name: string): RecordKey => recordKey(NAMESPACE, name);
const A = cacheKey('a');
const at = (sequence: number): Sequence => sequence as Sequence;

/** An entry whose record contains its sequence. `claimed` is the store's own claim in it. */
export function row(sequence: number, claimed = sequence, atMs = 1_000): CacheEntry {
  const record = new TextEncoder().encode(`record ${sequence}`);
  return { record, sequence: at(sequence), claims: new Map([[STORE, at(claimed)]]), atMs };
}

export function none(sequence: number, atMs = 1_000): CacheEntry {
  return { record: undefined, sequence: at(sequence), claims: new Map([[STORE, at(sequence)]]), atMs };
}

/** Tests the contract of the Cache port (ports/cache.ts). */
export function describeCache(name: string, open: () => Promise<SharedCache>): void {
  describe(`${name} as a cache`, () => {
    let shared: SharedCache;
    let cache: Cache;
    let other: Cache;

    beforeEach(async () => {
      shared = await open();
      cache = await shared.connect();
      other = await shared.connect();
    });
    afterEach(async () => {
      await Promise.all([cache.close(), other.close()]);
      await shared.dispose();
    });

    const lookAt = async (key: RecordKey, reached = 0, by = cache) =>
      (await by.lookup(STORE, at(reached), [key]))[0] ?? {};
    /** Converts the record to a Uint8Array, because some caches return a Buffer, which is never equal to one. */
    const found = async (key: RecordKey): Promise<CacheEntry | undefined> => {
      const { entry } = await lookAt(key);
      return entry && { ...entry, record: entry.record && Uint8Array.from(entry.record) };
    };
    const leased = async (key: RecordKey, reached = 0, by = cache): Promise<CacheLease> => {
      const { lease } = await lookAt(key, reached, by);
      if (!lease) throw new Error('The cache gave no lease.');
      return lease;
    };
    const fill = (key: RecordKey, entry: CacheEntry, lease: CacheLease | undefined) =>
      cache.fill(STORE, [{ key, entry, lease }]).then(([outcome]) => outcome);
    const write = (key: RecordKey, entry: CacheEntry | undefined) =>
      other.write(STORE, [{ key, entry }]).then(([outcome]) => outcome);

    describe('populating', () => {
      it('gives all nodes the same lease for a missing entry, then returns the entry', async () => {
        const lease = await leased(A);
        expect(await leased(A, 7, other)).toBe(lease);
        expect(await fill(A, row(5), lease)).toBe('kept');
        expect(await found(A)).toEqual(row(5));
      });

      it('returns bytes, claims and times unchanged', async () => {
        const claims = new Map([
          [STORE, at(Number.MAX_SAFE_INTEGER)],
          [ORIGIN, at(3)],
        ]);
        const entries: readonly CacheEntry[] = [
          { record: new Uint8Array(0), sequence: at(1), claims: new Map(), atMs: 0 },
          {
            record: Uint8Array.from({ length: 70_000 }, (_, i) => i & 0xff),
            sequence: at(2 ** 52),
            claims,
            atMs: 1.8e12,
          },
          { record: undefined, sequence: at(0), claims: new Map([[ORIGIN, at(300)]]), atMs: 1 },
        ];
        for (const [index, entry] of entries.entries()) {
          const key = cacheKey(`entry ${index}`);
          expect(await fill(key, entry, await leased(key))).toBe('kept');
          expect(await found(key)).toEqual(entry);
        }
      });

      it('returns many keys in order, with any characters and up to 1,024 bytes', async () => {
        const names = ['', 'x', '\0', '\u{1f600} é', '{tag}', 'a b\r\n*3', 'l'.repeat(1_024)];
        const keys = [...names, ...Array.from({ length: 100 }, (_, i) => `key ${i}`)].map(cacheKey);
        const looks = await cache.lookup(STORE, at(0), keys);
        const fills = keys.map((key, i) => ({ key, entry: row(i + 1), lease: looks[i]?.lease }));
        expect(new Set(await cache.fill(STORE, fills))).toEqual(new Set(['kept']));
        const shuffled = keys.toReversed();
        const back = await other.lookup(STORE, at(0), shuffled);
        expect(back.map(({ entry }) => entry?.sequence)).toEqual(shuffled.map((_, i) => keys.length - i));
      });

      it('rejects an entry without a valid lease', async () => {
        expect(await fill(A, row(5), undefined)).toBe('absent');
        const lease = await leased(A);
        expect(await fill(A, row(5), undefined)).toBe('absent');
        expect(await fill(A, row(5), `${lease}x` as CacheLease)).toBe('absent');
        expect(await found(A)).toBeUndefined();
      });

      it('keeps the newer of two concurrent entries, in either order', async () => {
        const lease = await leased(A);
        expect(await fill(A, row(7), lease)).toBe('kept');
        expect(await fill(A, row(5), lease)).toBe('younger');
        expect(await found(A)).toEqual(row(7));
        expect(await fill(A, row(9), lease)).toBe('kept');
        expect(await found(A)).toEqual(row(9));
      });

      it('keeps the entry with later claims, then the one with the later time', async () => {
        await fill(A, row(5, 10, 1_000), await leased(A));
        expect(await fill(A, row(5, 9, 2_000), undefined)).toBe('younger');
        expect(await fill(A, row(5, 10, 1_000), undefined)).toBe('younger');
        expect(await fill(A, row(5, 10, 1_001), undefined)).toBe('kept');
        expect(await fill(A, row(5, 11, 500), undefined)).toBe('kept');
        expect(await found(A)).toEqual(row(5, 11, 500));
      });
    });

    describe('a node that stalls between its read and its cache write', () => {
      it('does not replace a write from the meantime', async () => {
        const lease = await leased(A);
        await fill(A, row(5), lease);
        expect(await write(A, row(11))).toBe('kept');
        expect(await fill(A, row(5), lease)).toBe('younger');
        expect(await fill(A, none(5), lease)).toBe('dropped');
        expect(await found(A)).toBeUndefined();
      });

      it('caches nothing if a write from the meantime has expired', async () => {
        const lease = await leased(A);
        await fill(A, row(5), lease);
        await write(A, row(11));
        await shared.passTtl();
        expect(await fill(A, row(5), lease)).toBe('absent');
      });

      it('caches nothing with an old lease', async () => {
        const stalled = await leased(A);
        await shared.flushAll();
        await write(A, row(11));
        const fresh = await leased(A, 11, other);
        expect(fresh).not.toBe(stalled);
        expect(await fill(A, row(5), stalled)).toBe('absent');
        expect(await fill(A, row(11), fresh)).toBe('kept');
      });

      it('does not restore a value that was deleted in the meantime', async () => {
        const lease = await leased(A);
        await fill(A, row(5), lease);
        expect(await write(A, none(8))).toBe('kept');
        expect(await fill(A, row(5), lease)).toBe('younger');
        expect(await fill(A, row(8), lease)).toBe('younger');
        expect(await found(A)).toEqual(none(8));
      });

      it('does not restore a removed record over the read of a node that lags', async () => {
        const stalled = await leased(A);
        await shared.flushAll();
        await write(A, none(8));
        await fill(A, none(3), await leased(A, 3, other));
        expect(await fill(A, row(5), stalled)).toBe('dropped');
        expect(await found(A)).toBeUndefined();
      });

      it('does not restore an entry that was dropped in the meantime', async () => {
        const lease = await leased(A);
        expect(await write(A, undefined)).toBe('dropped');
        expect(await fill(A, row(5), lease)).toBe('absent');
        await leased(A);
        expect(await fill(A, row(5), lease)).toBe('absent');
      });
    });

    describe('writing', () => {
      it('keeps no entry that no node has read', async () => {
        expect(await write(A, row(5))).toBe('absent');
        expect(await found(A)).toBeUndefined();
      });

      it('replaces an entry only with a newer one', async () => {
        await fill(A, row(5), await leased(A));
        expect(await write(A, row(7))).toBe('kept');
        expect(await write(A, row(6))).toBe('younger');
        expect(await write(A, none(6))).toBe('younger');
        expect(await found(A)).toEqual(row(7));
        expect(await write(A, none(7))).toBe('kept');
        expect(await write(A, row(7))).toBe('younger');
        expect(await write(A, row(8))).toBe('dropped');
        expect(await found(A)).toBeUndefined();
      });

      it('ends a lease without caching a value, because a later write may have come first', async () => {
        await write(A, none(7));
        const lease = await leased(A, 3);
        expect(await write(A, row(7))).toBe('dropped');
        expect(await fill(A, row(2), lease)).toBe('absent');
      });

      it('keeps the lease of a reader that already knows the write', async () => {
        const lease = await leased(A, 7);
        expect(await write(A, row(7))).toBe('younger');
        expect(await write(A, none(6))).toBe('younger');
        expect(await fill(A, none(7), lease)).toBe('kept');
        const removed = cacheKey('removed');
        await leased(removed, 7);
        expect(await write(removed, none(7))).toBe('dropped');
      });

      it('drops an entry or a lease, and returns an outcome for each key', async () => {
        const [b, c] = [cacheKey('b'), cacheKey('c')];
        await fill(A, row(5), await leased(A));
        await fill(b, row(6), await leased(b));
        const outcomes = await other.write(STORE, [
          { key: A, entry: undefined },
          { key: b, entry: row(9) },
          { key: c, entry: row(9) },
        ]);
        expect(outcomes).toEqual(['dropped', 'kept', 'absent']);
        expect([await found(A), await found(b), await found(c)]).toEqual([undefined, row(9), undefined]);
      });
    });

    it('drops a record if it may be older than a read that found none', async () => {
      await fill(A, row(11), await leased(A));
      expect(await fill(A, none(10), undefined)).toBe('dropped');
      await fill(A, row(11), await leased(A));
      expect(await fill(A, none(11), undefined)).toBe('kept');
      expect(await fill(A, none(10), undefined)).toBe('younger');
    });

    it('separates the entries of different stores', async () => {
      await fill(A, row(5), await leased(A));
      const [look] = await cache.lookup(OTHER_STORE, at(0), [A]);
      expect(look?.entry).toBeUndefined();
      expect(look?.lease).toBeDefined();
      expect(await fill(A, row(9), look?.lease)).toBe('kept');
    });

    it('removes an entry after its TTL', async () => {
      await fill(A, row(5), await leased(A));
      await shared.passTtl();
      expect(await found(A)).toBeUndefined();
    });

    it('works after FLUSHALL has deleted everything', async () => {
      await fill(A, row(5), await leased(A));
      await shared.flushAll();
      const lease = await leased(A);
      expect(await fill(A, row(5), lease)).toBe('kept');
    });

    it('fails after it was closed', async () => {
      await cache.probe();
      await cache.close();
      const calls = [cache.lookup(STORE, at(0), [A]), cache.fill(STORE, [{ key: A, entry: row(1), lease: undefined }])];
      const more = [cache.write(STORE, [{ key: A, entry: row(1) }]), cache.probe()];
      for (const call of [...calls, ...more]) await expect(call).rejects.toBeInstanceOf(CacheFailedError);
    });
  });
}

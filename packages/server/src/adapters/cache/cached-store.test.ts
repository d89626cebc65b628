import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { CacheEntry } from '../../ports/cache.ts';
import { StoreFailedError } from '../../ports/store.ts';
import {
  atLeast,
  keyOf,
  onCachedStore,
  putText,
  removeKey,
  TIMEOUT_MS,
  TTL_MS,
  textOf,
  VALUE_BYTES_MAX,
} from './cached-store.testing.ts';
import { CachedStore, COMMIT_LAG_MS_MAX } from './cached-store.ts';
import { FAILURES_TO_OPEN, PROBE_AFTER_MS } from './circuit-breaker.ts';

const A = keyOf('a');
const B = keyOf('b');
const ORIGIN = 'eu-1.abc' as StoreId;

/** What another node writes to the cache. */
function entryOf(store: StoreId, sequence: number, text: string | undefined, atMs: number): CacheEntry {
  const record = text === undefined ? undefined : new TextEncoder().encode(text);
  return { record, sequence: sequence as Sequence, claims: new Map([[store, sequence as Sequence]]), atMs };
}

describe('reading through the cache', () => {
  it('reads the store once, and reports the age of the result', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      const first = await cached.getRecent(A);
      expect([textOf(first), first.ageMs]).toEqual(['one', 0]);
      await time.sleep(1_000);
      const second = await cached.getRecent(A);
      expect(textOf(second)).toBe('one');
      expect(second.ageMs).toBeGreaterThanOrEqual(1_000);
      expect(second.ageMs).toBeLessThan(1_010);
      expect(store.reads).toBe(1);
      expect(cached.cacheMetrics).toMatchObject({ hits: 1, misses: 1, savedReads: 1, fills: 1, errors: 0 });
    }));

  it('caches that there is no record', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await cached.getRecent(A);
      await time.sleep(1);
      expect((await cached.getRecent(A)).record).toBeUndefined();
      expect(store.reads).toBe(1);
    }));

  it('serves no expired entry, even if the cache still has it', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(TTL_MS + 1);
      await putText(store, A, 'two');
      expect(server.peek(store.id, A)).toBeDefined();
      expect(textOf(await cached.getRecent(A))).toBe('two');
      expect(cached.cacheMetrics).toMatchObject({ hits: 0, misses: 2 });
    }));

  it('serves no entry of unknown age, if a clock is wrong', () =>
    onCachedStore(async ({ cached, store, clock, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      clock.offsetMs = -3_600_000;
      expect((await cached.getRecent(A)).ageMs).toBe(0);
      expect(store.reads).toBe(2);
      clock.offsetMs = -500;
      expect(await cached.getRecent(A)).toMatchObject({ ageMs: 0 });
      expect(store.reads).toBe(2);
    }));

  it('serves a session only entries that include what it has seen', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      await putText(store, B, 'makes a sequence');
      expect(textOf(await cached.getRecent(A, atLeast(store.id, 1)))).toBe('one');
      expect(store.reads).toBe(1);
      expect(textOf(await cached.getRecent(A, atLeast(store.id, 2)))).toBe('one');
      expect(store.reads).toBe(2);
      expect(cached.cacheMetrics).toMatchObject({ hits: 1, staleRejections: 1, misses: 1 });
      await time.sleep(1);
      await cached.getRecent(A, atLeast(store.id, 2));
      expect(store.reads).toBe(2);
    }));

  it('caches no value that is too large', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(store, A, 'x'.repeat(VALUE_BYTES_MAX + 1));
      await putText(store, B, 'x'.repeat(VALUE_BYTES_MAX));
      await Promise.all([cached.getRecent(A), cached.getRecent(B)]);
      await time.sleep(1);
      expect([server.peek(store.id, A), server.peek(store.id, B)?.sequence]).toEqual([undefined, 2]);
    }));

  it('sends all lookups of a tick to the cache together', () =>
    onCachedStore(async ({ cached, cache }) => {
      await Promise.all(Array.from({ length: 50 }, (_, at) => cached.getRecent(keyOf(`k${at}`))));
      expect(cache.calls.look).toBe(1);
    }));
});

describe('many readers of one key', () => {
  it('share one lookup, one read of the store and one fill', () =>
    onCachedStore(async ({ cached, cache, store, time }) => {
      await putText(store, A, 'one');
      store.hold();
      const reads = Array.from({ length: 100 }, () => cached.getRecent(A));
      await time.sleep(5);
      reads.push(...Array.from({ length: 100 }, () => cached.getRecent(A)));
      await time.sleep(5);
      store.release();
      const responses = await Promise.all(reads);
      expect(new Set(responses.map(textOf))).toEqual(new Set(['one']));
      expect(responses.map(({ ageMs }) => ageMs).every((ageMs) => ageMs <= 11)).toBe(true);
      expect(responses[0]?.ageMs).toBe(0);
      expect(responses.at(-1)?.ageMs).toBeGreaterThanOrEqual(10);
      await time.sleep(1);
      expect([store.reads, cache.calls.look, cache.calls.fill]).toEqual([1, 2, 1]);
      expect(cached.cacheMetrics).toMatchObject({ misses: 200, savedReads: 199, fills: 1 });
    }));

  it('do not share a read that is too old for their session', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      store.hold();
      const early = cached.getRecent(A);
      await time.sleep(1);
      await putText(store, A, 'two');
      const late = cached.getRecent(A, atLeast(store.id, 2));
      await time.sleep(1);
      store.release();
      expect([textOf(await early), textOf(await late)]).toEqual(['one', 'two']);
      await time.sleep(1);
      expect(textOf(await cached.getRecent(A))).toBe('two');
    }));

  it('all get the error of a store that fails, and the next one tries again', () =>
    onCachedStore(async ({ cached, store }) => {
      await putText(store, A, 'one');
      const getRow = store.getRow.bind(store);
      store.getRow = () => Promise.reject(new StoreFailedError('a failure of the test'));
      const outcomes = await Promise.allSettled([cached.getRecent(A), cached.getRecent(A)]);
      expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
      store.getRow = getRow;
      expect(textOf(await cached.getRecent(A))).toBe('one');
    }));
});

describe('writing through', () => {
  it('has updated the cache when the update resolves', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      const sequence = await putText(cached, A, 'two');
      const read = await cached.getRecent(A, atLeast(store.id, sequence));
      expect(textOf(read)).toBe('two');
      expect(store.reads).toBe(1);
      expect(cached.cacheMetrics).toMatchObject({ writeThroughs: 1, writesMissed: 0 });
    }));

  it('caches nothing that nobody has read', () =>
    onCachedStore(async ({ cached, server }) => {
      await putText(cached, A, 'one');
      expect(server.size).toBe(0);
    }));

  it('removes the record from the cache too', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      await removeKey(cached, A);
      expect((await cached.getRecent(A)).record).toBeUndefined();
      expect(store.reads).toBe(1);
      await putText(cached, A, 'again');
      expect(textOf(await cached.getRecent(A))).toBe('again');
      expect(store.reads).toBe(2);
    }));

  it('drops an entry that is replaced by a value too large to cache', () =>
    onCachedStore(async ({ cached, server, store, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      await putText(cached, A, 'x'.repeat(VALUE_BYTES_MAX + 1));
      expect(server.peek(store.id, A)).toBeUndefined();
    }));

  it('drops the entries of an update with many keys', () =>
    onCachedStore(async ({ cached, server, store, time, cache }) => {
      const keys = Array.from({ length: 300 }, (_, at) => keyOf(`k${at}`));
      await putText(cached, keyOf('k7'), 'one');
      await cached.getRecent(keyOf('k7'));
      await time.sleep(1);
      const before = cache.calls.write;
      const record = new TextEncoder().encode('many');
      await cached.update(keys, () => ({ writes: keys.map((key) => ({ key, record })), result: undefined }));
      expect(cache.calls.write - before).toBe(1);
      expect(server.size).toBe(0);
      expect(server.peek(store.id, keyOf('k7'))).toBeUndefined();
      expect(textOf(await cached.getRecent(keyOf('k7')))).toBe('many');
    }));

  it('sends the updates of one commit together, and only the last of each key', () =>
    onCachedStore(async ({ cached, cache, server, store, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      const before = cache.calls.write;
      await Promise.all(['two', 'three', 'four'].map((text) => putText(cached, A, text)));
      expect(cache.calls.write - before).toBe(1);
      expect(server.peek(store.id, A)?.sequence).toBe(4);
    }));

  it('stores the claims of its own transaction, with its positions, and no later ones', () =>
    onCachedStore(async ({ cached, server, store, time }) => {
      for (const key of [A, B]) {
        await putText(cached, key, 'one');
        await cached.getRecent(key);
      }
      await time.sleep(1);
      const take = (key: typeof A, upTo: number) =>
        cached.update([key], () => ({
          writes: [{ key, record: new Uint8Array([upTo]) }],
          positions: new Map([[ORIGIN, { cursor: upTo as Sequence, applied: upTo as Sequence, isFilled: true }]]),
          result: undefined,
        }));
      await Promise.all([take(A, 5), take(B, 9)]);
      const claimsAt = (key: typeof A) => server.peek(store.id, key)?.claims;
      expect(claimsAt(A)).toEqual(
        new Map([
          [ORIGIN, 5],
          [store.id, 3],
        ]),
      );
      expect(claimsAt(B)).toEqual(
        new Map([
          [ORIGIN, 9],
          [store.id, 4],
        ]),
      );
    }));

  it('does not change the cache if an update failed, and drops the entries if its outcome is unknown', () =>
    onCachedStore(async ({ cached, server, store, disk, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      disk.isFull = true;
      await expect(putText(cached, A, 'two')).rejects.toThrow();
      expect(server.peek(store.id, A)?.sequence).toBe(1);
      disk.isFull = false;
      disk.failureShare = 1;
      disk.doubtShare = 1;
      await expect(putText(cached, A, 'three')).rejects.toMatchObject({ isDoubtful: true });
      expect(server.peek(store.id, A)).toBeUndefined();
    }));

  it('lets no reader join a read that began before the update', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(cached, A, 'one');
      store.hold();
      const early = cached.getRecent(A);
      await time.sleep(1);
      await putText(cached, A, 'two');
      const late = cached.getRecent(A);
      await time.sleep(1);
      store.release();
      expect([textOf(await early), textOf(await late)]).toEqual(['one', 'two']);
    }));
});

describe('a node that freezes between its read and its fill', () => {
  it.each([
    ['a write of another node', 'two', 2],
    ['a removal by another node', undefined, 1],
  ])('fills nothing over %s', (_, text, sequence) =>
    onCachedStore(async ({ cached, store, server, other, time, clock }) => {
      await putText(store, A, 'one');
      store.hold();
      const stalled = cached.getRecent(A);
      await time.sleep(5);
      if (text === undefined) await removeKey(store, A);
      else await putText(store, A, text);
      await other.write(store.id, [{ key: A, entry: entryOf(store.id, sequence, text, clock.wallMs()) }]);
      store.release();
      expect(textOf(await stalled)).toBe('one');
      await time.sleep(5);
      expect(server.peek(store.id, A)).toBeUndefined();
      expect(textOf(await cached.getRecent(A))).toBe(text);
      expect(cached.cacheMetrics.fillsRejected).toBe(1);
    }),
  );

  it('fills nothing if the cache has lost a write in the meantime', () =>
    onCachedStore(async ({ cached, store, server, other, time, clock }) => {
      await putText(store, A, 'one');
      store.hold();
      const stalled = cached.getRecent(A);
      await time.sleep(5);
      await putText(store, A, 'two');
      await other.write(store.id, [{ key: A, entry: entryOf(store.id, 2, 'two', clock.wallMs()) }]);
      server.flushAll();
      await other.lookup(store.id, 2 as Sequence, [A]);
      store.release();
      await stalled;
      await time.sleep(5);
      expect(server.peek(store.id, A)).toBeUndefined();
      expect(cached.cacheMetrics.fillsRejected).toBe(1);
    }));

  it('fills nothing after its lease has ended', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(store, A, 'one');
      store.hold();
      const stalled = cached.getRecent(A);
      await time.sleep(3_600_000);
      await putText(store, A, 'two');
      store.release();
      await stalled;
      await time.sleep(5);
      expect(server.peek(store.id, A)).toBeUndefined();
    }));
});

describe('two nodes that fill at the same time', () => {
  it('leave the newer row, whichever fills last', () =>
    onCachedStore(async ({ cached, store, server, other, time, clock }) => {
      await putText(store, A, 'one');
      store.hold();
      const slow = cached.getRecent(A);
      await time.sleep(1);
      const [look] = await other.lookup(store.id, store.sequence, [A]);
      await putText(store, A, 'two');
      const entry = entryOf(store.id, 2, 'two', clock.wallMs());
      await other.fill(store.id, [{ key: A, entry, lease: look?.lease }]);
      store.release();
      await slow;
      await time.sleep(1);
      expect(server.peek(store.id, A)?.sequence).toBe(2);
    }));
});

describe('a commit that the cache has missed', () => {
  it.each([
    ['this node', 'cached'],
    ['another node', 'store'],
  ] as const)('is noticed at once by every reader if %s made it, and its old entry is replaced', (_, writer) =>
    onCachedStore(async (alone) => {
      const { cached, store, server, time } = alone;
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1_000);
      server.isAway = true;
      const sequence = await putText(alone[writer], A, 'two');
      server.isAway = false;
      expect(server.peek(store.id, A)?.sequence).toBe(1);
      const own = await cached.getRecent(A);
      expect([textOf(own), own.ageMs]).toEqual(['two', 0]);
      await time.sleep(1);
      expect(server.peek(store.id, A)?.sequence).toBe(sequence);
      const { reads } = store;
      expect(textOf(await cached.getRecent(A))).toBe('two');
      expect(store.reads).toBe(reads);
    }),
  );

  it('is noticed if it removed the record', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      server.isAway = true;
      await removeKey(cached, A);
      server.isAway = false;
      expect((await cached.getRecent(A)).record).toBeUndefined();
      await time.sleep(1);
      const { reads } = store;
      expect((await cached.getRecent(A)).record).toBeUndefined();
      expect(store.reads).toBe(reads);
    }));

  it.each([
    ['if it can read all changes since', 10, 1],
    ['unless too much has changed since', 1_500, 2],
  ])('hides no entry from a node that starts later, %s', (_, changes, reads) =>
    onCachedStore(async ({ cached, store, other, clock, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      for (let count = 0; count < changes; count++) await putText(store, keyOf(`k${count}`), 'x');
      await putText(store, B, 'old');
      await cached.getRecent(B);
      await time.sleep(1);
      await putText(store, B, 'new');
      const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
      const started = new CachedStore({
        store,
        cache: other,
        clock,
        log,
        ttlMs: TTL_MS,
        valueBytesMax: VALUE_BYTES_MAX,
        timeoutMs: TIMEOUT_MS,
      });
      await time.sleep(1);
      store.reads = 0;
      expect([textOf(await started.getRecent(A)), textOf(await started.getRecent(B))]).toEqual(['one', 'new']);
      expect(store.reads).toBe(reads);
    }),
  );

  it('may have been made while this node was cut off, so it does not ask the cache', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      store.shared.caughtUpAsOfMs = time.nowMs;
      await time.sleep(COMMIT_LAG_MS_MAX - 1);
      await cached.getRecent(A);
      expect([store.reads, cached.cacheMetrics.hits]).toEqual([1, 1]);
      await time.sleep(2);
      await cached.getRecent(A);
      expect([store.reads, cached.cacheMetrics.hits]).toEqual([2, 1]);
      store.shared.caughtUpAsOfMs = time.nowMs;
      await cached.getRecent(A);
      expect([store.reads, cached.cacheMetrics.hits]).toEqual([2, 2]);
    }));

  it('may have been made while this machine slept, so it does not ask the cache', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      [store.shared.caughtUpAsOfMs, store.shared.wokeAtMs] = [time.nowMs, time.nowMs];
      await cached.getRecent(A);
      expect([store.reads, cached.cacheMetrics.hits]).toEqual([2, 0]);
    }));

  it('delays an update no longer than the limit', () =>
    onCachedStore(async ({ cached, server, time }) => {
      server.stall();
      const startedAtMs = time.nowMs;
      await putText(cached, A, 'one');
      expect(time.nowMs - startedAtMs).toBeLessThan(60);
      expect(cached.cacheMetrics).toMatchObject({ writesMissed: 1, timeouts: 1 });
    }));

  it('is not replaced by an older write that arrives late', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      server.stall();
      await putText(cached, A, 'two');
      await putText(cached, A, 'three');
      server.goOn();
      await time.sleep(1);
      expect(server.peek(store.id, A)?.sequence).toBe(3);
    }));
});

describe('a cache that does not reply', () => {
  it('delays a few reads up to the limit, and then none, until it responds to a probe', () =>
    onCachedStore(async ({ cached, store, server, time, cache, logged }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      server.stall();
      const tookMs: number[] = [];
      for (let count = 0; count < FAILURES_TO_OPEN + 20; count++) {
        const startedAtMs = time.nowMs;
        expect(textOf(await cached.getRecent(A))).toBe('one');
        tookMs.push(Math.round(time.nowMs - startedAtMs));
      }
      expect(tookMs.slice(0, FAILURES_TO_OPEN).every((ms) => ms === TIMEOUT_MS)).toBe(true);
      expect(tookMs.slice(FAILURES_TO_OPEN).every((ms) => ms === 0)).toBe(true);
      expect(cached.cacheMetrics).toMatchObject({ breaker: 'open', breakerOpened: 1, bypasses: 20, timeouts: 5 });
      await time.sleep(PROBE_AFTER_MS + 200);
      expect([cache.calls.probe, cached.cacheMetrics.breaker]).toEqual([1, 'open']);
      server.goOn();
      await time.sleep(PROBE_AFTER_MS * 2);
      expect([cache.calls.probe, cached.cacheMetrics.breaker]).toEqual([2, 'closed']);
      const { reads } = store;
      await cached.getRecent(A);
      expect(store.reads).toBe(reads);
      expect(logged).toEqual([
        'the Redis cache is not responding; reads go to the store until it recovers',
        'the Redis cache is responding again',
      ]);
    }));

  it('costs no time if it rejects requests at once', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(store, A, 'one');
      server.isAway = true;
      for (let count = 0; count < 50; count++) expect(textOf(await cached.getRecent(A))).toBe('one');
      expect(time.nowMs).toBeLessThan(10);
      expect(cached.cacheMetrics).toMatchObject({ breaker: 'open', errors: FAILURES_TO_OPEN });
    }));

  it('stays in use if it is slow now and then', () =>
    onCachedStore(async ({ cached, server, time }) => {
      for (let count = 0; count < 200; count++) {
        server.delayMs = count % 20 === 0 ? TIMEOUT_MS * 2 : 1;
        await cached.getRecent(A);
        await time.sleep(1);
      }
      expect(cached.cacheMetrics).toMatchObject({ breaker: 'closed', breakerOpened: 0, timeouts: 10 });
    }));
});

describe('the id of the store', () => {
  it('separates entries from those under a former id', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      await cached.renewId();
      await cached.getRecent(A);
      expect(store.reads).toBe(2);
      await time.sleep(1);
      await cached.getRecent(A);
      expect(store.reads).toBe(2);
    }));

  it('separates lookups from those under a former id', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(store, A, 'lost');
      await cached.getRecent(A);
      await time.sleep(1);
      server.delayMs = TIMEOUT_MS / 2;
      const before = cached.getRecent(A);
      store.regress();
      await cached.renewId();
      await removeKey(store, A);
      expect(textOf(await cached.getRecent(A))).toBeUndefined();
      await before;
      expect(cached.cacheMetrics.hits).toBe(0);
    }));

  it('serves nothing from the cache after the database has lost commits, until the store has a new id', () =>
    onCachedStore(async ({ cached, store, time }) => {
      await putText(store, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      store.regress();
      await cached.getRecent(A);
      await cached.getRecent(A);
      expect([store.reads, cached.cacheMetrics.bypasses]).toEqual([3, 2]);
      await cached.renewId();
      await cached.getRecent(A);
      await time.sleep(1);
      await cached.getRecent(A);
      expect([store.reads, cached.cacheMetrics.hits]).toEqual([4, 1]);
    }));
});

describe('closing', () => {
  it('updates the cache with the last commits, then serves nothing', () =>
    onCachedStore(async ({ cached, store, server, time }) => {
      await putText(cached, A, 'one');
      await cached.getRecent(A);
      await time.sleep(1);
      server.delayMs = 5;
      const written = putText(cached, A, 'two');
      await cached.close();
      await written;
      expect(server.peek(store.id, A)?.sequence).toBe(2);
      await expect(cached.getRecent(A)).rejects.toBeInstanceOf(StoreFailedError);
      await expect(putText(cached, A, 'three')).rejects.toBeInstanceOf(StoreFailedError);
      expect(cached.cacheMetrics.writesMissed).toBe(0);
    }));
});

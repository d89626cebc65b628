import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { describe, expect, it } from 'vitest';
import type { Decide, Store, UpdateView } from '../../ports/store.ts';
import { StoreFullError } from '../../ports/store.ts';
import { codeOf } from '../cluster.testing.ts';
import { SMALL_BYTES, WRITE_BYTES_PENDING_MAX } from '../runtime/limits.ts';
import type { Catalog } from './catalog/catalog.ts';
import { putRow, stub } from './context.testing.ts';
import { HOOKS_OF_LONE_STORE } from './hooks.testing.ts';
import { LocalStore, type LocalStoreHooks } from './local-store.ts';
import { onStore, type StoreAlone } from './store.testing.ts';
import type { KeyWrite } from './writes/next-record.ts';

const KEY = 'default.1\0key' as RecordKey;

describe('a write that waits for a shared store', () => {
  it('is not made once another node has taken the store to the next phase of the layout', async () => {
    let noted = 1;
    let isResponding = (): void => {};
    const view = { metadataEntry: () => String(noted) } as unknown as UpdateView;
    const store = {
      shared: {},
      update: <Result>(_keys: readonly RecordKey[], decide: Decide<Result>) =>
        new Promise<void>((resolve) => {
          isResponding = resolve;
        }).then(() => decide(view).result),
    };
    const layout = { epoch: 1 };
    const localStore = new LocalStore(
      store as unknown as Store,
      { layout } as unknown as Catalog,
      {
        wallMs: () => 0,
      },
      NO_COMPRESSION,
      HOOKS_OF_LONE_STORE,
    );
    const write = () => localStore.update([KEY], () => ({ writes: [], result: undefined }));
    const late = codeOf(write());
    [noted, layout.epoch] = [2, 2];
    isResponding();
    expect(await late).toBe('REPLICA_UNAVAILABLE');
    const next = codeOf(write());
    isResponding();
    expect(await next).toBe('no error');
  });
});

describe('a local store', () => {
  function localAt({ store, clock }: StoreAlone, hooks: Partial<LocalStoreHooks> = {}, replicas = 1): LocalStore {
    const catalog = stub<Catalog>({
      layout: { epoch: 0 },
      mayHaveQuotas: true,
      byId: () => ({ quotaBytes: 9_999 }),
      holders: () => Array(replicas),
      isHeldHere: (key) => key === KEY,
      mayLackAfterLayoutChange: () => false,
    });
    return new LocalStore(store, catalog, clock, NO_COMPRESSION, { ...HOOKS_OF_LONE_STORE, ...hooks });
  }
  const writeOf = (mutation: KeyWrite['mutation']): KeyWrite => ({
    key: KEY,
    mutation,
    context: undefined,
    session: vector({}),
  });
  const putOf = (bytes: number) =>
    writeOf({ kind: 'put', value: { body: new Uint8Array(bytes), contentType: 'a/b', ttlMs: null } });

  it('takes only small writes while large ones fill its queue, and gets their room back', () =>
    onStore(async (alone) => {
      const local = localAt(alone);
      const givenUp = { ...putOf(WRITE_BYTES_PENDING_MAX), permit: { leftMs: () => 0, end: () => {} } };
      const codes = [givenUp, putOf(SMALL_BYTES + 1), putOf(SMALL_BYTES)].map((write) =>
        codeOf(local.writeAtomically([write])),
      );
      expect(await Promise.all(codes)).toEqual(['REPLICA_UNAVAILABLE', 'RATE_LIMITED', 'no error']);
      expect(await codeOf(local.writeAtomically([putOf(SMALL_BYTES + 1)]))).toBe('no error');
    }));

  it.each([
    ['a put', 1, 'no error', putOf(1)],
    ['a put', 2, 'REPLICA_UNAVAILABLE', putOf(1)],
    ['an increment', 1, 'REPLICA_UNAVAILABLE', writeOf({ kind: 'edit', edit: { kind: 'increment', by: 1 } })],
  ])('responds to %s of a corrupt record that has %i replicas with %s', (_name, replicas, code, write) =>
    onStore(async (alone) => {
      const corrupt: RecordKey[] = [];
      await putRow(alone.store, KEY, Uint8Array.of(255));
      expect(
        await codeOf(localAt(alone, { onCorrupt: (key) => corrupt.push(key) }, replicas).writeAtomically([write])),
      ).toBe(code);
      expect(corrupt).toEqual([KEY]);
    }),
  );

  it('merges only keys that it holds, once it may, and notices a write of its own that it has lost', () =>
    onStore(async (alone) => {
      const missing: number[] = [];
      const local = localAt(alone, {
        readyToMerge: () => alone.time.sleep(9_000),
        onOwnWriteMissing: (sequence) => missing.push(sequence),
      });
      const bytes = encodeRecord(record([sibling(dot(alone.store.id, 1))]));
      const { changed } = await local.merge([KEY, 'private.1\0key' as RecordKey].map((key) => ({ key, bytes })));
      expect([changed, missing, alone.time.nowMs >= 9_000]).toMatchObject([[{ key: KEY }], [1], true]);
    }));

  it('counts the growth under a quota itself if its store does not tell it', () =>
    onStore(async (alone) => {
      Object.assign(alone.store, { onRowChanges: undefined });
      const growth: number[] = [];
      const local = localAt(alone, { onGrowth: ({ bytes }) => growth.push(bytes) });
      for (const write of [putOf(1_000), putOf(3_000), writeOf({ kind: 'delete' })])
        await local.writeAtomically([write]);
      expect(growth.map((bytes) => Math.round(bytes / 1_000))).toEqual([1, 2, -3]);
      expect(growth.reduce((sum, bytes) => sum + bytes)).toBe(0);
    }));

  it('counts as full until a write succeeds, whatever it rejects meanwhile', () =>
    onStore(async (alone) => {
      const local = localAt(alone);
      for (const error of [new StoreFullError('no room'), new MeridianError('KEY_EXISTS', 'The key has a value.')]) {
        await codeOf(
          local.update([], () => {
            throw error;
          }),
        );
        expect(local.isFull).toBe(true);
      }
      await local.makeTestWrite();
      expect(local.isFull).toBe(false);
    }));
});

import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { EMPTY_REGISTER } from '@meridian/core/consensus/paxos/register';
import type { Call } from '@meridian/core/protocol/calls';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import type { Decide, UpdateView } from '../../../ports/store.ts';
import { layoutOf } from '../../cluster.testing.ts';
import type { NodeContext } from '../../store/context.ts';
import { fingerprintOf } from '../../store/rows/fingerprint.ts';
import { onStore } from '../../store/store.testing.ts';
import { deleteMovedRows } from './cleaning.ts';
import { LeftoverBytes } from './leftover-bytes.ts';

it('rests between pages, so that requests are served in a large store', async () => {
  const steps: string[] = [];
  const pages = ['a', 'b', 'c'].map((key) => [
    { key: key as RecordKey, sequence: 1 as Sequence, record: new Uint8Array() },
  ]);
  let nowMs = 0;
  const context = {
    self: { region: 'us' },
    catalog: {
      retainedNamespaces: () => [{ id: 'default.1', placement: 'all' }],
      isHeldHere: () => true,
      isPartitionHeldBy: () => false,
      layout: {},
    },
    store: {
      scan: async () => {
        nowMs += 7;
        steps.push('page');
        return { rows: pages.shift(), isComplete: pages.length === 0 };
      },
    },
    clock: {
      monotonicMs: () => nowMs,
      timer: (ms: number, done: () => void) => {
        steps.push(`${ms} ms`);
        setImmediate(done);
      },
    },
  } as unknown as NodeContext;
  await deleteMovedRows(context, new LeftoverBytes(context));
  expect(steps).toEqual(['page', '7 ms', 'page', '7 ms', 'page']);
});

it('also deletes a register that changes just before it is deleted', async () => {
  const key = 'default.1\0key' as RecordKey;
  const [format = 0] = encodeRegister(EMPTY_REGISTER);
  const records = new Map([[key, Uint8Array.of(format, 1)]]);
  let isChanged = false;
  const store = {
    scan: async () => ({
      rows: [...records].map(([at, record]) => ({ key: at, sequence: 1 as Sequence, record })),
      isComplete: true,
    }),
    update: async (keys: readonly RecordKey[], decide: Decide<unknown>) => {
      if (!isChanged) records.set(key, Uint8Array.of(format, 2));
      isChanged = true;
      const { writes, result } = decide({ record: (at: number) => records.get(keys[at] as RecordKey) } as UpdateView);
      for (const write of writes) records.delete(write.key);
      return result;
    },
  };
  const context = {
    self: { region: 'us', store: 'us-1' },
    catalog: {
      retainedNamespaces: () => [{ id: 'default.1', placement: 'all' }],
      replicas: () => [{ store: 'us-2' }],
      isHeldHere: () => false,
      isHeldBy: () => true,
      isPartitionHeldBy: () => false,
      layout: { isRetiredAndAway: () => false },
    },
    peers: { bestNodeOfStore: () => ({ isBootstrapped: true }), isLive: () => true },
    incompleteStores: { has: () => false },
    store,
    storeChunks: { onRemoved: () => {} },
    clock: { monotonicMs: () => 0, timer: (_ms: number, done: () => void) => void setImmediate(done) },
  } as unknown as NodeContext;
  await deleteMovedRows(context, new LeftoverBytes(context));
  expect([...records]).toEqual([]);
});

describe('a record that has moved from us-1 to eu-1', () => {
  const key = 'shop.1\0key' as RecordKey;
  const record = Uint8Array.of(0, 1);
  const USUAL = {
    isLive: true,
    isBootstrapped: true,
    isRetired: false,
    isIncomplete: false,
    isFull: false,
    copy: record,
    placement: { us: 1, eu: 1 },
  };

  it.each([
    ['is deleted if eu-1 has the same', {}, ['deleted']],
    ['is sent first if eu-1 has another', { copy: Uint8Array.of(0, 2) }, ['sent', 'deleted']],
    ['is erased from the files if its namespace has left the region', { placement: { eu: 1 } }, ['erased', 'deleted']],
    ['stays if eu-1 cannot take it', { copy: Uint8Array.of(0, 2), isFull: true }, ['STORE_FULL']],
    ['stays if eu-1 is down', { isLive: false }, ['REPLICA_UNAVAILABLE']],
    ['stays if eu-1 is being bootstrapped', { isBootstrapped: false }, ['REPLICA_UNAVAILABLE']],
    ['stays if eu-1 has lost rows', { isIncomplete: true }, ['REPLICA_UNAVAILABLE']],
    ['stays if eu-1 is retired', { isRetired: true }, ['REPLICA_UNAVAILABLE']],
  ])('%s', (_title, changes, expected) =>
    onStore(async ({ store, clock }) => {
      const { isLive, isBootstrapped, isRetired, isIncomplete, isFull, copy, placement } = { ...USUAL, ...changes };
      const events: string[] = [];
      const call = async (_node: string, _id: string, _timeout: unknown, { kind }: Call) => {
        if (kind === 'scan') return { rows: [[key, fingerprintOf(copy, xxh3Hashes)]], isComplete: true };
        if (isFull) throw new MeridianError('STORE_FULL', 'The disk is full.');
        events.push('sent');
        return { changed: 1, conflicts: 0 };
      };
      const context = {
        self: { region: 'us', store: 'us-1' },
        catalog: {
          retainedNamespaces: () => [{ id: 'shop.1', placement }],
          replicas: () => [{ store: 'eu-1' }],
          isHeldHere: () => false,
          isHeldBy: () => true,
          isPartitionHeldBy: () => false,
          layout: {
            isRetiredAndAway: () => isRetired,
            latest: { running: { after: layoutOf({ us: 2, eu: 1 }).regions } },
          },
        },
        peers: { bestNodeOfStore: () => ({ storeName: 'eu-1', region: 'eu', isBootstrapped }), isLive: () => isLive },
        store: Object.assign(store, { eraseRemoved: async () => events.push('erased') }),
        storeChunks: { onRemoved: () => {} },
        incompleteStores: { has: () => isIncomplete },
        calls: { call },
        clock,
        hashes: xxh3Hashes,
      } as unknown as NodeContext;
      await store.update([key], () => ({ writes: [{ key, record }], result: undefined }));
      await deleteMovedRows(context, new LeftoverBytes(context)).catch(({ code }: MeridianError) => events.push(code));
      if (!(await store.get(key))) events.push('deleted');
      expect(events).toEqual(expected);
    }),
  );
});

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { EMPTY_REGISTER } from '@meridian/core/consensus/paxos/register';
import { expect, it } from 'vitest';
import type { Decide, UpdateView } from '../../../ports/store.ts';
import type { NodeContext } from '../../store/context.ts';
import { cleanUp } from './cleaning.ts';
import { LeftoverBytes } from './leftover-bytes.ts';

it('rests between pages, so that requests are served in a large store', async () => {
  const steps: string[] = [];
  const pages = ['a', 'b', 'c'].map((key) => [
    { key: key as RecordKey, sequence: 1 as Sequence, record: new Uint8Array() },
  ]);
  let nowMs = 0;
  const context = {
    self: { region: 'us' },
    catalog: { held: () => [{ id: 'default.1', placement: 'all' }], isHeldHere: () => true, layout: {} },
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
  await cleanUp(context, new LeftoverBytes(context));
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
      held: () => [{ id: 'default.1', placement: 'all' }],
      isHeldHere: () => false,
      layout: {},
    },
    store,
    storeChunks: { onRemoved: () => {} },
    clock: { monotonicMs: () => 0, timer: (_ms: number, done: () => void) => void setImmediate(done) },
  } as unknown as NodeContext;
  await cleanUp(context, new LeftoverBytes(context));
  expect([...records]).toEqual([]);
});

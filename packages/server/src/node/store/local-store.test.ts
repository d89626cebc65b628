import type { RecordKey } from '@meridian/core/base/ids';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { describe, expect, it } from 'vitest';
import type { Decide, Store, UpdateView } from '../../ports/store.ts';
import { codeOf } from '../cluster.testing.ts';
import type { Catalog } from './catalog.ts';
import { HOOKS_OF_LONE_STORE } from './hooks.testing.ts';
import { LocalStore } from './local-store.ts';

const KEY = 'default.1\0key' as RecordKey;

describe('a write that waits for a shared store', () => {
  it('is not made once another node has taken the store to the next phase of the layout', async () => {
    let noted = 1;
    let isAnswering = (): void => {};
    const view = { note: () => String(noted) } as unknown as UpdateView;
    const store = {
      shared: {},
      update: <Result>(_keys: readonly RecordKey[], decide: Decide<Result>) =>
        new Promise<void>((resolve) => {
          isAnswering = resolve;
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
    isAnswering();
    expect(await late).toBe('REPLICA_UNAVAILABLE');
    const next = codeOf(write());
    isAnswering();
    expect(await next).toBe('no error');
  });
});

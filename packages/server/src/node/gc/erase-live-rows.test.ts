import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, proposal, state } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { eraseHiddenDataInLiveRows } from './erase-live-rows.ts';

it('names the keys that may keep an old value, and the unfinished restores', () =>
  onStore(async ({ store, clock }) => {
    const put = (key: string, chosen: number) =>
      putRow(store, storedKey(key), encodeRegister(state(ballot(2), proposal(2), proposal(chosen))));
    await put('chosen', 2);
    await put('open', 1);
    const beganAt = store.sequence;
    await put('later', 1);
    const catalog = {
      all: () => [{ id: namespaceIdFor('default', 1), name: 'default' }],
      restorable: () => [{ name: 'dropped' }, { name: 'restored', isFilling: true as const }],
    };
    const erase = (isStopping: boolean) =>
      eraseHiddenDataInLiveRows(
        {
          store,
          clock,
          catalog: stub(catalog),
          clusterClock: stub({ wallMs: () => 0 }),
          lifecycle: stub({ isStopping }),
          valueCompressor: stub({ synchronous: {} }),
        },
        beganAt,
      );
    expect(await erase(false)).toEqual({
      keyCount: 1,
      keys: [{ namespace: 'default', key: 'open' }],
      restores: ['restored'],
    });
    await expect(erase(true)).rejects.toThrow('stopping');
  }));

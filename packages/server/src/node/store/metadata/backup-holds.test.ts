import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, state } from '@meridian/core/consensus/paxos/register.testing';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import { expect, it } from 'vitest';
import type { Store } from '../../../ports/store.ts';
import { manualClock, putRow, storedKey } from '../context.testing.ts';
import { onStore } from '../store.testing.ts';
import { applyBackupHolds, placeBackupHold, releaseBackupHold } from './backup-holds.ts';

const key = storedKey('a');

/** Writes a register, and returns whether it can be removed at this time. */
async function isRemovedAt(store: Store, nowMs: number): Promise<boolean> {
  await putRow(store, key, encodeRegister(state(ballot(1))));
  return store.update(
    [key],
    (view) =>
      applyBackupHolds({ writes: [{ key, record: null }], result: true }, [key], view, manualClock(nowMs)) ?? {
        writes: [],
        result: false,
      },
  );
}

it.each([
  [HOLD_MS_MAX - 1, true],
  [HOLD_MS_MAX, false],
  [-HOLD_MS_MAX, false],
])('a hold keeps a register after %i ms, and is then known to have lasted: %s', (nowMs, lasts) =>
  onStore(async ({ store }) => {
    await placeBackupHold(store, 'cut', 0);
    expect([await isRemovedAt(store, nowMs), await releaseBackupHold(store, 'cut')]).toEqual([!lasts, lasts]);
  }),
);

it('a store is held until every cut has released it', () =>
  onStore(async ({ store }) => {
    for (const cut of ['first', 'second']) await placeBackupHold(store, cut, 0);
    await releaseBackupHold(store, 'second');
    expect(await isRemovedAt(store, 0)).toBe(false);
    await releaseBackupHold(store, 'first');
    expect(await isRemovedAt(store, 0)).toBe(true);
  }));

import type { StoreId } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import { EMPTY_REGISTER, type RegisterValue } from '@meridian/core/consensus/paxos/register';
import { placeholderTombstone } from '@meridian/core/consensus/transactions/markers';
import { expect, it } from 'vitest';
import type { WaitingRow } from './dead-rows.ts';
import { WaitingRowCounts } from './waiting-rows.ts';

const deletedAt = (timeMs: number): RegisterValue => ({
  ...placeholderTombstone(1),
  writer: 'us-1.disk' as StoreId,
  timeMs,
});

function rowOf(value: RegisterValue): WaitingRow {
  const ballot = { round: 1, proposer: 'us-1.disk/life' as ProposerId };
  const committed = { ballot, value };
  const record = encodeRegister({ ...EMPTY_REGISTER, promised: ballot, accepted: committed, committed });
  return { key: 'key', sequence: 1, record, blockingStores: ['ap-1'] } as unknown as WaitingRow;
}

it('a row without a time has not waited since 1970, and hides no row that has one', () => {
  const waiting = new WaitingRowCounts();
  waiting.add([rowOf(placeholderTombstone(1))]);
  expect(waiting.byStore(9_000)).toMatchObject([{ keys: 1, sinceMs: 9_000 }]);
  waiting.add([rowOf(deletedAt(5_000))]);
  expect(waiting.byStore(9_000)).toMatchObject([{ keys: 2, sinceMs: 5_000 }]);
});

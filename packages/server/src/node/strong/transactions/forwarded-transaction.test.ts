import type { NamespaceId, Sequence, StoreId } from '@meridian/core/base/ids';
import { request } from '@meridian/core/consensus/paxos/register.testing';
import type { Transaction, TransactionOutcome } from '@meridian/core/consensus/transactions/transaction';
import { withExtras } from '@meridian/core/protocol/extra-fields';
import { REQUEST } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import {
  decodeTransactCall,
  decodeTransactResult,
  encodeTransactCall,
  encodeTransactExtras,
  encodeTransactResult,
} from './forwarded-transaction.ts';

const CHANGES = [
  request({ ttlMs: 5 }),
  request({ expiresAtMs: 6 }),
  request({ body: null }),
  request({ edit: { kind: 'increment', by: '1', max: 9, requiresInteger: true } }),
];
const ACTIONS = ['get', 'check', ...CHANGES.map(({ mutation }) => mutation)] as const;
const RESULT = { value: null, existed: false, counter: '7' };

it.each([
  { isForUpdate: true, isOnlyRepeat: false, readOnlyKeys: ['a'], idempotencyRecord: undefined },
  {
    isForUpdate: false,
    isOnlyRepeat: true,
    overflowingId: 'id',
    idempotencyRecord: { key: 'record', id: 'request' },
  },
])('a transaction arrives with all its steps and options (%#)', (options) => {
  const transaction: Transaction = {
    steps: ACTIONS.map((action) => ({ key: 'a', action, condition: { kind: 'seen', version: 3 } })),
    session: new Map([['us-1.a' as StoreId, 4 as Sequence]]),
    ...options,
  };
  const call = encodeTransactCall('shop.1' as NamespaceId, transaction, []);
  expect(
    decodeTransactCall(withExtras([REQUEST, 1, 'test', 1_000, call], encodeTransactExtras(transaction)), call),
  ).toEqual(transaction);
});

it.each<TransactionOutcome>([
  { kind: 'repeated', results: [RESULT] },
  { kind: 'failed', at: 2, reason: 'too-many-requests', result: RESULT },
  { kind: 'too-large' },
])('the outcome $kind comes back whole', (outcome) => {
  expect(decodeTransactResult(encodeTransactResult({ outcome, hasReservation: true }, []))).toEqual({
    outcome,
    hasReservation: true,
  });
});

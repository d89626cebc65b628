import { expect, it } from 'vitest';
import type { NamespaceId, RecordKey, Sequence, StoreId } from '../../base/ids.ts';
import type { Condition } from '../../consensus/paxos/change.ts';
import { applied, request, value } from '../../consensus/paxos/register.testing.ts';
import type { Verdict } from '../../consensus/paxos/verdict.ts';
import type { Transaction, TransactionOutcome } from '../../consensus/transactions/transaction.ts';
import { decodeResult, encodeResult } from '../wire.ts';
import { STRONG_CALLS } from './strong.ts';

const {
  change: { call: changeCall },
  transact: { call: transactCall },
} = STRONG_CALLS;
const KEY = 'shop.1\0key' as RecordKey;
const SESSION = new Map([['us-1.a' as StoreId, 4 as Sequence]]);

it.each<Condition>([
  { kind: 'present' },
  { kind: 'absent' },
  { kind: 'absent', seen: 3, orRemoved: true },
  { kind: 'seen', version: 3 },
  { kind: 'seen', version: 3, orRemoved: true },
  { kind: 'versions', versions: [3, 4] },
])('a change with the condition %j arrives whole', (condition) => {
  const change = request({ condition, ttlMs: 5, session: SESSION, idempotencyId: 'id' });
  const proposed = { ...change, versionBase: 7, past: value(2, { requests: [applied('old', 1)] }) };
  const { past, ...arrived } = changeCall.decode(changeCall.encode({ key: KEY, proposed })).proposed;
  expect(arrived).toEqual({ ...change, versionBase: 7 });
  expect(past?.requests).toEqual([applied('old', 1)]);
});

it('a condition of a newer release is rejected, and not ignored', () => {
  const [fixed, extras] = changeCall.encode({ key: KEY, proposed: request({ condition: { kind: 'present' } }) });
  const newer = fixed.map((field) => (field === 'present' ? 'newer' : field));
  expect(() => changeCall.decode([newer, extras])).toThrow('conditionKind');
});

it('a verdict comes back whole', () => {
  const store = 'us-1.a' as StoreId;
  const verdict: Verdict = {
    kind: 'changed',
    version: 4,
    timeMs: 5,
    expiresAtMs: 6,
    existed: true,
    writer: store,
    seen: SESSION,
    counter: '7',
  };
  const result = { ...verdict, store, rounds: 1, asked: 3, answered: 2 };
  expect(decodeResult('change', encodeResult('change', result))).toEqual(result);
});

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
    session: SESSION,
    ...options,
  };
  const call = { namespace: 'shop.1' as NamespaceId, transaction, hotKeys: ['a'] };
  expect(transactCall.decode(transactCall.encode(call))).toEqual(call);
});

it.each<TransactionOutcome>([
  { kind: 'repeated', results: [RESULT] },
  { kind: 'failed', at: 2, reason: 'too-many-requests', result: RESULT },
  { kind: 'too-large' },
])('the outcome $kind comes back whole', (outcome) => {
  const result = { outcome, hasReservation: true, hotKeys: ['a'] };
  expect(decodeResult('transact', encodeResult('transact', result))).toEqual(result);
});

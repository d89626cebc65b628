import { expect, it } from 'vitest';
import { EMPTY_VECTOR } from '../../record/causality/version-vector.ts';
import { hasOverflowRecords } from '../paxos/overflowed-requests.ts';
import { applied, P, request, value } from '../paxos/register.testing.ts';
import {
  type EvaluationContext,
  evaluateTransactions,
  IDEMPOTENCY_RECORD_BYTES_MAX,
  READ_VALUES_KEPT_BYTES_MAX,
} from './evaluate.ts';
import { placeholderTombstone } from './markers.ts';
import { TRANSACTION_BYTES_MAX, type Transaction, type TransactionStep } from './transaction.ts';

const SETTING = { proposer: P, proposalId: 'own', wallMs: 100, versionBase: 0 } as EvaluationContext;
const GET: TransactionStep = { key: 'a', action: 'get', condition: { kind: 'always' } };
const put = (key: string): TransactionStep => ({ ...GET, key, action: request().mutation });

const transactionOf = (steps: TransactionStep[], more: Partial<Transaction> = {}): Transaction => ({
  steps,
  session: EMPTY_VECTOR,
  idempotencyRecord: { key: 'record', id: 'request' },
  isForUpdate: false,
  isOnlyRepeat: false,
  ...more,
});

/** Runs transactions after the key `a` was given so many bytes. */
function run(bytes: number, ...transactions: Transaction[]) {
  const before = {
    a: value(1, { body: new Uint8Array(bytes) }),
    b: placeholderTombstone(0),
    record: placeholderTombstone(0),
  };
  return evaluateTransactions(transactions, new Map(Object.entries(before)), SETTING);
}

it.each([
  ['too-large', TRANSACTION_BYTES_MAX - 1, [put('a')]],
  ['reads-too-large', TRANSACTION_BYTES_MAX / 2, [put('b'), GET, GET]],
])('ends as %s one byte beyond the limit, and writes nothing', (kind, bytes, steps) => {
  expect(run(bytes, transactionOf(steps)).outcomes[0]?.kind).toBe('applied');
  const { outcomes, written } = run(bytes + 1, transactionOf(steps));
  expect([outcomes[0]?.kind, written.size]).toEqual([kind, 0]);
});

it('returns a result for a retry that may write nothing, and rejects another request under its key', () => {
  const first = transactionOf([put('a')]);
  const retry = { ...first, isOnlyRepeat: true };
  const { outcomes } = run(1, retry, first, retry, { ...first, idempotencyRecord: { key: 'record', id: 'other' } });
  expect(outcomes.map(({ kind }) => kind)).toEqual(['no-repeat', 'applied', 'repeated', 'key-reused']);
});

it.each([
  [IDEMPOTENCY_RECORD_BYTES_MAX, 'itself', true],
  [IDEMPOTENCY_RECORD_BYTES_MAX + 1, 'itself', false],
  [READ_VALUES_KEPT_BYTES_MAX, 'another', true],
  [READ_VALUES_KEPT_BYTES_MAX + 1, 'another', false],
  [IDEMPOTENCY_RECORD_BYTES_MAX + 1, 'nobody', true],
])('shows a retry the %i bytes that it had read, and that were replaced by %s: %s', (bytes, by, isShown) => {
  const first = transactionOf([GET, put(by === 'itself' ? 'a' : 'b')]);
  const between = transactionOf([put(by === 'another' ? 'a' : 'b')], { idempotencyRecord: undefined });
  const retried = run(bytes, first, between, first).outcomes[2];
  expect(retried?.kind === 'repeated' && retried.results[0]?.value?.body?.length).toBe(isShown ? bytes : undefined);
});

it('marks a key whose idempotency keys overflow, and does not repeat a change that the key lists', () => {
  const before = new Map(
    Object.entries({ a: value(1, { requests: [applied('known', 1)] }), record: placeholderTombstone(0) }),
  );
  const under = (id: string) =>
    evaluateTransactions([transactionOf([put('a')], { overflowingId: id })], before, SETTING);
  expect(under('known')).toEqual({ outcomes: [{ kind: 'listed' }], written: new Map() });
  const marked = under('new').written.get('a') ?? null;
  expect(hasOverflowRecords(marked, 100)).toBe(true);
  const versions = marked?.requests.map(({ version }) => version);
  expect([...new Set(versions)]).toEqual(versions);
});

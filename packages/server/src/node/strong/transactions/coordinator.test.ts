import { placeholderTombstone } from '@meridian/core/consensus/transactions/markers';
import type { TransactionStep } from '@meridian/core/consensus/transactions/transaction';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import { Coordinator } from './coordinator.ts';
import { Snapshots } from './snapshots.ts';

const PASSES: TransactionStep = { key: 'a', action: 'check', condition: { kind: 'always' } };
const FAILS: TransactionStep = { key: 'b', action: 'check', condition: { kind: 'present' } };
const OUT_OF_BOUNDS: TransactionStep = {
  key: 'b',
  action: { kind: 'edit', edit: { kind: 'increment', by: '-1', min: 0 } },
  condition: { kind: 'always' },
};

it.each([
  ['the failed check of an optimistic read', FAILS, true, 'failed'],
  ['no other failed check', FAILS, false, undefined],
  ['no check that has passed', { ...PASSES, key: 'b' }, true, undefined],
  ['no rejected edit', OUT_OF_BOUNDS, true, undefined],
])('values that are not of one moment return %s', async (_title, step, checksOptimisticRead, kind) => {
  let version = 0;
  const intentReads = {
    read: async () => ({ ...placeholderTombstone(0), version: ++version }),
    peek: async () => undefined,
  };
  const replicas = { proposerConfig: { id: 'eu.1/1' }, newAttempt: () => ({ round: 1, wallMs: 0 }) };
  const parts = { snapshots: new Snapshots({ intentReads } as never), intentProposer: { replicasOf: () => replicas } };
  const coordinator = new Coordinator({ catalog: { versionBaseOf: () => 0 } } as never, parts as never);
  const transaction = { steps: [PASSES, step], session: EMPTY_VECTOR, checksOptimisticRead };
  const call = { namespace: 'bank.1', requestId: 'test', deadline: { subDeadline: () => undefined } };
  expect((await coordinator.read(transaction as never, call as never))?.kind).toBe(kind);
});

import { expect, it } from 'vitest';
import { manualClock, stub } from '../../node/store/context.testing.ts';
import { PostgresFailure } from './failures.ts';
import type { PostgresReads } from './reads.ts';
import { ServerSetupMonitor } from './server-setup-monitor.ts';
import { HAS_GUARD } from './write-guard.ts';

const UNGUARDED = { text: 'no guard' };
const SAFE = { hasStandbys: true, synchronousStandbys: '*', synchronousCommit: 'on', citusRecoveryMs: null };

it.each([
  ['synchronous standbys', {}, /^$/],
  ['no standbys', { hasStandbys: false, synchronousStandbys: '' }, /^$/],
  ['asynchronous standbys', { synchronousStandbys: '' }, /set synchronous_standby_names/],
  ['commits that do not wait for the standbys', { synchronousCommit: 'local' }, /from local to on/],
  ['a Citus worker without fsync', { citusRecoveryMs: 1_000, fsync: 'off' }, /can lose acknowledged writes/],
])('judges a server with %s', async (_what, setup, warning) => {
  const reads = stub<PostgresReads>({ run: async () => [[JSON.stringify({ ...SAFE, ...setup })]] });
  const inspection = new ServerSetupMonitor(reads, 'shop', manualClock(), UNGUARDED);
  await inspection.runIfDue();
  expect(inspection.warnings.map(({ text }) => text).join()).toMatch(warning);
  expect(inspection.isDistributed).toBe('citusRecoveryMs' in setup);
});

it('warns of a missing write guard, also on an engine that rejects the other checks', async () => {
  const reads = stub<PostgresReads>({
    run: async (statement) => (statement === HAS_GUARD ? [] : Promise.reject(new Error('unknown table'))),
  });
  const inspection = new ServerSetupMonitor(reads, 'shop', manualClock(), UNGUARDED);
  await inspection.runIfDue();
  expect(inspection.warnings).toEqual([UNGUARDED]);
});

it.each([
  ['a rejected query', new PostgresFailure('refused', 'denied'), 600_000],
  ['a lost connection', new PostgresFailure('lost', 'reset'), 10_000],
  ['another error', undefined, 10_000],
])('pauses after %s', async (_what, cause, pauseMs) => {
  const clock = manualClock();
  const reads = stub<PostgresReads>({ run: () => Promise.reject(new Error('failed', { cause })) });
  const inspection = new ServerSetupMonitor(reads, 'shop', clock, UNGUARDED);
  await inspection.runIfDue();
  clock.nowMs = pauseMs - 1;
  expect(inspection.runIfDue()).toBeUndefined();
  clock.nowMs = pauseMs;
  expect(inspection.runIfDue()).toBeDefined();
});

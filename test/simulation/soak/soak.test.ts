import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { COMPANY_SEEDS } from '../company/seeds.ts';
import { importRunSeed, KINDS, SIMULATOR } from '../kinds.ts';
import { LAYOUT_SEEDS } from '../layout-mutations.ts';
import { MOVE_SEEDS } from '../namespace-moves.ts';
import { LEASE_SEEDS } from '../run.ts';
import { EVENTUAL_STEP_SEEDS } from '../steps/seeds.ts';
import { STRONG_STEP_SEEDS, TRANSACTION_SEEDS } from '../transactions/seeds.ts';
import { WATCH_SEEDS } from '../watch/seeds.ts';
import { SeedThread } from './seed-thread.ts';
import { type Failure, Soak } from './soak.ts';
import { SEEDS } from './troubled-runs.testing.ts';

const TROUBLED = 'test/simulation/soak/troubled-runs.testing.ts';
const NEVER_MS = 600_000;

describe('the kinds of seeds', () => {
  it('have every range of the simulator', () => {
    const ranges = Object.values(KINDS).filter(({ module }) => module === SIMULATOR);
    expect(ranges.map(({ first }) => first - 1)).toEqual([
      ...[0, LEASE_SEEDS, LAYOUT_SEEDS, MOVE_SEEDS, COMPANY_SEEDS, WATCH_SEEDS],
      ...[TRANSACTION_SEEDS, STRONG_STEP_SEEDS, EVENTUAL_STEP_SEEDS],
    ]);
  });

  it('can all be run', async () => {
    for (const { module } of Object.values(KINDS)) expect(await importRunSeed(module), module).toBeTypeOf('function');
  });
});

describe('a thread for seeds', () => {
  const thread = new SeedThread();
  afterAll(() => thread.stop());

  it.each([
    ['fails', NEVER_MS, /^a write is lost$/],
    ['failsWithText', NEVER_MS, /^a read is old$/],
    ['throws', NEVER_MS, /^it throws Error: out of order\n.*troubled-runs/],
    ['leavesRejection', NEVER_MS, /^it throws Error: nobody waits/],
    ['loops', 50, /^it has not ended after 0.05 s$/],
    ['waits', 50, /^it has not ended after 0.05 s$/],
  ] as const)('reports the seed that %s, and runs the next one', async (way, limitMs, message) => {
    expect(await thread.run(TROUBLED, SEEDS[way], limitMs)).toMatch(message);
    expect(await thread.run(TROUBLED, SEEDS.passes, NEVER_MS)).toBeUndefined();
  });
});

describe('a soak', () => {
  it('draws seeds of every kind, and goes on after a failure', async () => {
    const kinds = {
      good: { module: TROUBLED, first: SEEDS.passes, last: SEEDS.passes },
      bad: { module: TROUBLED, first: SEEDS.fails, last: SEEDS.failsWithText },
    };
    const failures: Failure[] = [];
    const soak = new Soak(kinds, {
      threads: 2,
      seedLimitMs: NEVER_MS,
      goesOn: () => new Set(failures.map(({ seed }) => seed)).size < 2,
      onFailure: (failure) => failures.push(failure),
    });
    await soak.run();
    const [good, bad] = soak.tallies;
    expect(good?.ended).toBeGreaterThan(0);
    expect([good?.failed, bad?.ended, bad?.failed]).toEqual([0, failures.length, failures.length]);
    expect(failures).toContainEqual({ kind: 'bad', seed: SEEDS.fails, message: 'a write is lost' });
    expect(failures).toContainEqual({ kind: 'bad', seed: SEEDS.failsWithText, message: 'a read is old' });
  });

  const soakWith = (...options: readonly string[]) =>
    spawnSync(process.execPath, [join(import.meta.dirname, 'main.ts'), ...options], { encoding: 'utf8' });

  it('prints how to replay a failure, and exits with 1', () => {
    // No seed ends within a millisecond.
    const { status, stdout } = soakWith('--minutes=0.0001', '--jobs=1', '--kind=backups', '--limit=0.001');
    expect(stdout).toMatch(
      /^backups, seed (\d+), commit .+: it has not ended .+\n {2}again: make sim KIND=backups SEED=\1\n/,
    );
    expect(stdout).toMatch(/\nbackups +(\d+) +\1 +\d+\n/);
    expect(status).toBe(1);
  });

  it.each([
    ['--minutes=soon', '--minutes takes a number above 0, not "soon".'],
    ['--jobs=1.5', '--jobs takes a whole number above 0, not "1.5".'],
    ['--kind=leases,lease', 'There is no kind called "lease".'],
  ])('refuses %s', (option, reason) => {
    expect(soakWith(option)).toMatchObject({ status: 2, stderr: expect.stringContaining(reason) });
  });
});

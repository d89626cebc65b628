// @module-tag ci

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { importRunSeed, OTHER_KINDS } from '../kinds.ts';
import { describeJudged, judgedIn } from './judged.ts';
import { SeedThread } from './seed-thread.ts';
import { type Failure, Soak } from './soak.ts';
import { SEEDS } from './troubled-runs.testing.ts';

const TROUBLED = { module: 'test/simulation/soak/troubled-runs.testing.ts' };
const NEVER_MS = 600_000;

describe('the kinds of seeds', () => {
  it('can all be run', async () => {
    for (const module of Object.values(OTHER_KINDS)) expect(await importRunSeed(module), module).toBeTypeOf('function');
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
    expect((await thread.run(TROUBLED, SEEDS[way], limitMs)).failure).toMatch(message);
    expect((await thread.run(TROUBLED, SEEDS.passes, NEVER_MS)).failure).toBeUndefined();
  });
});

describe('a soak', () => {
  it('draws seeds of every kind, goes on after a failure, and adds up the exemptions', async () => {
    const kinds = { one: TROUBLED, other: TROUBLED };
    const seeds = [SEEDS.fails, SEEDS.passes, SEEDS.failsWithText, SEEDS.passes];
    const failures: Failure[] = [];
    const soak = new Soak(kinds, {
      threads: 2,
      seedLimitMs: NEVER_MS,
      goesOn: () => seeds.length > 0,
      drawSeed: () => seeds.shift()!,
      onFailure: (failure) => failures.push(failure),
    });
    await soak.run();
    const sum = (count: 'ended' | 'failed') => soak.tallies.reduce((all, tally) => all + tally[count], 0);
    expect(soak.tallies.every(({ ended }) => ended > 0)).toBe(true);
    expect([sum('ended'), sum('failed')]).toEqual([4, 2]);
    expect(failures).toContainEqual({ kind: 'one', seed: SEEDS.fails, message: 'a write is lost' });
    expect(failures).toContainEqual(expect.objectContaining({ seed: SEEDS.failsWithText, message: 'a read is old' }));
    expect(describeJudged(judgedIn(soak.counts))).toEqual([
      'laws: 75.0% of 8 histories were judged without any exemption. So many used each exemption:',
      '        2  used',
      '        0  idle',
      '',
    ]);
  });

  const soakWith = (...options: readonly string[]) =>
    spawnSync(process.execPath, [join(import.meta.dirname, 'main.ts'), ...options], { encoding: 'utf8' });

  it('runs as many seeds as asked, prints how to replay a failure, and exits with 1', () => {
    // No seed ends within a millisecond.
    const { status, stdout } = soakWith('--seeds=3', '--jobs=2', '--kind=backups', '--limit=0.001');
    expect(stdout).toMatch(
      /^backups, seed (\d+), commit .+: it has not ended .+\n {2}again: make sim KIND=backups SEED=\1\n/,
    );
    expect(stdout).toMatch(/\nbackups +3 +3 +\d+\n/);
    expect(status).toBe(1);
  });

  it.each([
    ['--minutes=soon', '--minutes takes a number above 0, not "soon".'],
    ['--jobs=1.5', '--jobs takes a whole number above 0, not "1.5".'],
    ['--kind=leases,lease', 'There is no workload, fault or setting called "lease".'],
  ])('rejects %s', (option, reason) => {
    expect(soakWith(option)).toMatchObject({ status: 2, stderr: expect.stringContaining(reason) });
  });
});

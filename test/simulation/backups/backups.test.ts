// @module-tag ci

import { describe, expect, it } from 'vitest';
import { runSeed as runMonths } from './backup-months.ts';
import { runSeed } from './backups.ts';
import { runSeed as runOperator } from './operators.ts';
import { runSeed as runRepairs } from './repairs.ts';
import { runSeed as runRestores } from './restores.ts';

describe('backups of a simulated cluster under faults', () => {
  it.each([1, 2, 3, 4])('have what their stores held: seed %i', async (seed) => {
    const { failure, written, moments, packs } = await runSeed(seed);
    expect(failure?.message).toBeUndefined();
    expect(written).toBeGreaterThan(20);
    expect(moments).toBeGreaterThan(20);
    expect(packs > 0).toBe(seed % 2 === 0);
  });

  it('restore the newest state that a continuous backup had copied, whatever the operator does', async () => {
    const { failure, counts } = await runOperator(4);
    expect(failure).toBeUndefined();
    expect(counts?.restores).toBeGreaterThan(4);
  });

  it("keep a lost disk's value whose successor was undone by a rollback", async () => {
    expect((await runOperator(382_968)).failure).toBeUndefined();
  });

  it('end with a restore point on a slow bucket, even if a store must begin a new chain for its cut', async () => {
    expect((await runOperator(961_943)).failure).toBeUndefined();
  });

  it.each([2, 4, 6])('repair a mistake, or name the key: seed %i', async (seed) => {
    const { failure, counts } = await runRepairs(seed);
    expect(failure).toBeUndefined();
    expect(counts?.exact).toBeGreaterThan(0);
  });

  it('give what reads had returned, after months with wrong clocks', async () => {
    const { failure, days, conflicts } = await runMonths(2);
    expect(failure?.message).toBeUndefined();
    expect(days).toBeGreaterThan(60);
    expect(conflicts).toBeGreaterThan(0);
  });

  it.each([
    [4, 'whole, before the upgrade is finished'],
    [8, 'over live keys, hours later'],
    [9, 'into a namespace that was created anew'],
  ])('apply nothing twice, and let no fencing token fall: seed %i, %s', async (seed) => {
    const { failure, postponed } = await runRestores(seed);
    expect(failure?.message).toBeUndefined();
    expect(postponed > 0).toBe(seed !== 4);
  });
});

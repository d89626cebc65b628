import { MeridianError } from '@meridian/core/base/errors';
import { writeIdIn } from '@meridian/core/base/write-id';
import { expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { UnknownWrite } from '../service/key-values.ts';
import type { CommitResult } from './commit.ts';
import { RECENT_WRITES_MIN, RecentWrites } from './recent-writes.ts';

function node(outcome: object = {}) {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const recent = new RecentWrites(clock);
  const isApplied = async ({ sequence = 0, nonce = 1, key = 'k', namespace = 'n', principal = 'app' } = {}) => {
    let hasRun = false;
    const writeId = writeIdIn(`application/json;write-id=abcdefgh.0.${sequence}.${nonce}`, principal);
    await recent.once(
      namespace,
      [{ key, action: { kind: 'delete' }, context: undefined }],
      optionsOf({ writeId }),
      async () => {
        hasRun = true;
        return { outcomes: [outcome as never] };
      },
    );
    return hasRun;
  };
  return { clock, isApplied };
}

it.each([{ sequence: 1 }, { nonce: 2 }, { key: 'x' }, { namespace: 'x' }, { principal: 'x' }])(
  'applies a duplicate once, but a write with %o anew',
  async (other) => {
    const { isApplied } = node();
    expect(await Promise.all([isApplied(), isApplied(), isApplied(other)])).toEqual([true, false, true]);
  },
);

it.each([
  ['RATE_LIMITED', true],
  ['OUTCOME_UNKNOWN', false],
  ['KEY_EXISTS', false],
] as const)('after %s, a duplicate is applied: %s', async (code, expected) => {
  const { isApplied } = node(new MeridianError(code, ''));
  expect([await isApplied(), await isApplied()]).toEqual([true, expected]);
});

it('a lookup waits for a running write, but gets no earlier rejection that invited a retry', async () => {
  const recent = new RecentWrites({ monotonicMs: () => 0 });
  const writeId = writeIdIn('write-id=abcdefgh.0.1.1', '');
  const write = ['n', [{ key: 'k', action: { kind: 'delete' } }], optionsOf({ writeId })] as const;
  await recent.once(...write, async () => ({ outcomes: [new MeridianError('RATE_LIMITED', '')] }));
  expect(() => recent.resultOf(...write)).toThrow(UnknownWrite);
  const { promise, resolve } = Promise.withResolvers<CommitResult>();
  void recent.once(...write, () => promise);
  const lookup = recent.resultOf(...write);
  const result = { outcomes: [new MeridianError('KEY_EXISTS', '')] };
  resolve(result);
  expect(await lookup).toBe(result);
});

it('remembers a write that is sent again after a rejection from then on', async () => {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const recent = new RecentWrites(clock);
  const writeId = writeIdIn('write-id=abcdefgh.0.1.1', '');
  const write = ['n', [{ key: 'k', action: { kind: 'delete' } }], optionsOf({ writeId })] as const;
  await recent.once(...write, async () => ({ outcomes: [new MeridianError('RATE_LIMITED', '')] }));
  clock.nowMs = 230_000;
  const result = await recent.once(...write, async () => ({ outcomes: [new MeridianError('KEY_EXISTS', '')] }));
  clock.nowMs = 350_000;
  expect(await recent.resultOf(...write)).toBe(result);
});

it('forgets writes by their number and their age', async () => {
  const { clock, isApplied } = node();
  for (let sequence = 0; sequence < 2 * RECENT_WRITES_MIN; sequence++) await isApplied({ sequence });
  expect([await isApplied({ sequence: RECENT_WRITES_MIN }), await isApplied()]).toEqual([false, true]);
  clock.nowMs = 120_000;
  expect(await isApplied()).toBe(false);
  clock.nowMs = 240_000;
  expect(await isApplied()).toBe(true);
});

import { expect, it, vi } from 'vitest';
import { manualClock, storedKey, stub } from '../../store/context.testing.ts';
import { OverflowingChanges } from './overflowing-changes.ts';

const RESULT = { value: { version: 7, expiresAtMs: 9 }, existed: true, counter: '3' };
const SHOWN = { version: 7, expiresAtMs: 9, existed: true, counter: '3' };
const PROPOSED = {
  mutation: { kind: 'delete' },
  condition: {},
  idempotencyId: 'i'.repeat(32),
} as const;

/** A key whose register has no room at first, and whose transactions end with `outcome`. */
function fullKey(outcome: object) {
  const clock = manualClock();
  const change = vi
    .fn()
    .mockResolvedValue({ verdict: { kind: 'from the register' } })
    .mockResolvedValueOnce({ verdict: { kind: 'too-many-requests' } });
  const run = vi.fn().mockResolvedValue({ outcome });
  const changes = new OverflowingChanges(
    stub({ clock, hashes: { text: () => 1n }, self: { whoAmI: () => ({}) } }),
    stub({ change }),
    stub({ run }),
  );
  return { clock, run, write: async () => (await changes.change(storedKey('a'), stub(PROPOSED), stub({}))).verdict };
}

it.each([
  [
    { kind: 'applied', results: [RESULT] },
    { ...SHOWN, kind: 'changed' },
  ],
  [
    { kind: 'repeated', results: [RESULT] },
    { ...SHOWN, kind: 'repeated' },
  ],
  [
    { kind: 'failed', reason: 'condition-failed', result: RESULT },
    { ...SHOWN, kind: 'condition-failed' },
  ],
  [{ kind: 'key-reused' }, { kind: 'key-reused' }],
  [{ kind: 'too-large' }, { kind: 'from the register' }],
])(
  'a key without room for idempotency keys responds as usual if its transaction ends as $kind',
  async (outcome, verdict) => {
    const { write, run } = fullKey(outcome);
    expect(await write()).toMatchObject(verdict);
    const { mutation, condition, idempotencyId } = PROPOSED;
    const { steps, overflowingId, isOnlyRepeat } = run.mock.calls[0]![0];
    expect(steps).toEqual([{ key: 'a', action: mutation, condition }]);
    expect([overflowingId, isOnlyRepeat]).toEqual([idempotencyId, false]);
  },
);

it('tries the register again after a quiet minute', async () => {
  const { write, clock } = fullKey({ kind: 'applied', results: [RESULT] });
  await write();
  clock.nowMs += 59_999;
  expect((await write()).kind).toBe('changed');
  clock.nowMs += 60_000;
  expect((await write()).kind).toBe('from the register');
});

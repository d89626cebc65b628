import { MeridianError } from '@meridian/core/base/errors';
import { expect, it, vi } from 'vitest';
import { Deadline } from '../../runtime/deadline.ts';
import type { KeyReadResult, UpdateMutation } from '../../service/key-values.ts';
import { OptimisticReadDeclined } from '../../service/several-keys.ts';
import { manualClock, stub } from '../../store/context.testing.ts';
import { type QueuedUpdate, UpdateBatch } from './update-batch.ts';

interface Plan {
  readonly key?: string;
  readonly mutation?: UpdateMutation;
  readonly error?: Error;
  readonly takesMs?: number;
  readonly timeoutMs?: number;
}

const put = (bytes = 1, ttlSeconds: number | null = null): Plan => ({
  mutation: { kind: 'put', value: { body: new Uint8Array(bytes), contentType: 'text/plain', ttlSeconds } },
});
const [PUT, BRIEF, READ] = [put(), put(1, 0.01), {}];
const DELETE: Plan = { mutation: { kind: 'delete' } };
const DECLINES = { error: new OptimisticReadDeclined() };
const OTHER_KEY = { ...PUT, key: 'other' };

/** A batch of updates of keys of which only `old` has a value. `fates` tells what has become of each update. */
function batchOf(plans: readonly Plan[], overQuota?: MeridianError) {
  const clock = manualClock();
  const ends: string[] = [];
  const calls: string[] = [];
  const updates = plans.map(({ key = 'k', mutation, error, takesMs = 0, timeoutMs = 9_000 }, at) =>
    stub<QueuedUpdate>({
      namespace: { id: 'n.1' },
      readKeys: [key],
      options: {},
      deadline: new Deadline(clock, timeoutMs),
      resolve: () => void ends.splice(at, 1, 'done'),
      reject: () => void ends.splice(at, 1, 'failed'),
      updater: {
        schedule: (() => void calls.push(`schedule ${at}`)) as never,
        decide: async (_found, _namespace, isOptimistic) => {
          calls.push(`decide ${at}${isOptimistic ? ' optimistically' : ''}`);
          clock.nowMs += takesMs;
          if (error) throw error;
          return { result: at, writes: [{ key, mutation }] };
        },
      },
    }),
  );
  ends.push(...plans.map(() => 'waiting'));
  const context = {
    clock,
    clusterClock: clock,
    valueCompressor: { synchronous: {} },
    placement: { regionOfWriter: vi.fn() },
  };
  const batch = new UpdateBatch(stub({ context, quotaCheck: { checkWrites: (() => overQuota) as never } }), updates);
  const found = (key: string) =>
    stub<KeyReadResult>({ head: { receipt: { store: 'us.a' } }, values: key === 'old' ? [{}] : [] });
  const decide = (isOptimistic = false) => batch.decide(batch.readKeys.map(found), batch.namespace, isOptimistic);
  const fates = () =>
    updates
      .map((update, at) => (batch.deferred.includes(update) ? (update.needsOwnCommit ? 'alone' : 'later') : ends[at]))
      .join(' ');
  return { batch, clock, calls, decide, fates };
}

it.each<[string, Plan[], string, number]>([
  ['commits only the last value of a key', [PUT, READ, PUT], 'done done done', 1],
  ['fails only the update that throws', [PUT, { error: new Error('wrong') }, PUT], 'done failed done', 1],
  ['starts no update after a slow one', [{ takesMs: 250 }, PUT], 'done later', 0],
  ['starts no update after a large value', [put(1024 * 1024 + 1), PUT], 'done later', 1],
  ['ends after a value that is about to expire', [BRIEF, PUT], 'done later', 1],
  ['ends before a value that is about to expire', [PUT, BRIEF], 'done later', 1],
  ['ends before an update that declines an optimistic read', [PUT, DECLINES, PUT], 'done later later', 1],
  ['does not delete a key that it creates', [PUT, DELETE], 'done later', 1],
  ['deletes a key that had a value', [{ ...DELETE, key: 'old' }, READ], 'done done', 1],
  ['writes nothing to delete a key without a value', [DELETE, READ], 'done done', 0],
])('a batch %s', async (_name, plans, expected, writeCount) => {
  const { batch, decide, fates } = batchOf(plans);
  const { writes } = await decide();
  batch.succeed();
  expect([fates(), writes.length]).toEqual([expected, writeCount]);
});

it('a batch needs a new read if its first update declines an optimistic one', () =>
  expect(batchOf([DECLINES, PUT]).decide(true)).rejects.toBe(DECLINES.error));

it.each([
  [false, 'decide 0'],
  [true, 'decide 0 optimistically'],
])(
  'later updates wait for their time slice, and see values that are not certain (optimistic read: %s)',
  async (isOptimistic, first) => {
    const { decide, calls } = batchOf([PUT, PUT]);
    await decide(isOptimistic);
    expect(calls).toEqual([first, 'schedule 1', 'decide 1 optimistically']);
  },
);

it('a namespace over its quota fails the puts of a batch, but not its deletes and reads', async () => {
  const { batch, decide, fates } = batchOf([PUT, { ...DELETE, key: 'old' }, READ], new MeridianError('STORE_FULL', ''));
  await decide();
  batch.succeed();
  expect(fates()).toBe('failed done done');
});

it('an overdue update takes part in the first attempt, but in no other', async () => {
  const { decide, fates } = batchOf([{ timeoutMs: 0 }, PUT]);
  await decide();
  expect(fates()).toBe('waiting waiting');
  await decide();
  expect(fates()).toBe('failed waiting');
});

it('a commit omits the keys of deferred updates, unless no update is left', async () => {
  const { batch, decide } = batchOf([BRIEF, OTHER_KEY]);
  await decide();
  expect(batch.usedKeys()).toEqual(['k']);
  batch.deferAll();
  expect(batch.usedKeys()).toEqual(['k', 'other']);
});

it.each([
  ['commit', 'OUTCOME_UNKNOWN', [READ, PUT, OTHER_KEY], 'later failed failed'],
  ['commit', 'OUTCOME_UNKNOWN', [READ, READ], 'failed later'],
  ['commit', 'VALUE_TOO_LARGE', [PUT, PUT], 'alone alone'],
  ['read', 'QUORUM_UNAVAILABLE', [PUT, PUT], 'failed later'],
  ['read', 'QUORUM_UNAVAILABLE', [PUT, OTHER_KEY], 'alone alone'],
  ['read', 'RATE_LIMITED', [PUT, OTHER_KEY], 'failed later'],
] as const)(
  'after a %s fails with %s, only updates that had no effect run again (%#)',
  async (stage, code, plans, expected) => {
    const { batch, decide, fates } = batchOf(plans);
    await decide();
    if (stage === 'read') batch.onRead();
    batch.fail(new MeridianError(code, ''));
    expect(fates()).toBe(expected);
  },
);

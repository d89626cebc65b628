import { TRANSACTION_KEYS_MAX } from '@meridian/core/consensus/transactions/transaction';
import { expect, it } from 'vitest';
import { Conflict, type KeyReadResult } from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import { manualClock, stub } from '../../store/context.testing.ts';
import { UpdateQueues } from './update-queues.ts';

type Update = Partial<RequestOptions> & { readonly keys?: readonly string[] };

const USUAL = { isHot: false, hasConflict: false, lockMs: 0 };
const ALONE: Update = { session: 'token' };
const keysFrom = (prefix: string, count: number) => [
  'k',
  ...Array.from({ length: count - 1 }, (_none, at) => prefix + at),
];

/**
 * Adds the updates at once, and lists the attempts: the updates in each, and a `!` if it asks for a reservation.
 * With `hasConflict`, the first attempt loses to another node.
 */
async function attemptsOf(updates: readonly Update[], given: Partial<typeof USUAL> = {}): Promise<string[]> {
  const { isHot, hasConflict, lockMs } = { ...USUAL, ...given };
  const clock = manualClock();
  const attempts: string[] = [];
  let decided: number[] = [];
  const queues = new UpdateQueues(stub({ clock }), {
    quotaCheck: stub({}),
    hotKeys: stub({ isHot: () => isHot }),
    locks: stub({
      withLocks: async (_request, _keys, work) => {
        await Promise.resolve();
        clock.nowMs += lockMs;
        return work();
      },
    }),
    run: async ({ namespace, readKeys, updater }, { expectsConflict, requeueAfterConflict }) => {
      decided = [];
      const { result } = await updater.decide(
        readKeys.map(() => stub<KeyReadResult>({ values: [] })),
        namespace,
      );
      attempts.push(decided.join(' ') + (expectsConflict ? '!' : ''));
      if (hasConflict && attempts.length === 1 && requeueAfterConflict()) throw new Conflict();
      return result;
    },
  });
  await Promise.all(
    updates.map(({ keys = ['k'], ...options }, at) =>
      queues
        .add(
          stub({ id: 'n.1', name: 'n' }),
          { read: keys, locked: keys },
          { decide: async () => ({ result: decided.push(at), writes: [] }) },
          { requestId: 'r', level: 'strong', timeoutMs: 1_000, ...options },
        )
        .catch(({ code }) => attempts.push(`${at} ${code}`)),
    ),
  );
  return attempts;
}

const [AB, AC] = [{ keys: ['a', 'b'] }, { keys: ['a', 'c'] }];
const LONG = { keys: keysFrom('x', TRANSACTION_KEYS_MAX) };

it.each<[string, Update[], string[]]>([
  ['share a commit', [{}, {}, {}], ['0 1 2']],
  ['share none with one that has a session', [{}, ALONE, {}], ['0', '1', '2']],
  ['share none with one that reads at level eventual', [{}, { level: 'eventual' }], ['0', '1']],
  ['share none with one that has another timeout', [{}, { timeoutMs: 2_000 }], ['0', '1']],
  ['join only a commit that has locked their keys', [AB, AC, AB], ['0', '1 2']],
  [
    'share no more keys than fit into a transaction',
    [{ keys: ['k', 'a'] }, LONG, { keys: ['k', 'b'] }],
    ['0', '1', '2'],
  ],
])('waiting updates %s', async (_name, updates, expected) => {
  expect(await attemptsOf(updates)).toEqual(expected);
});

it('at most 256 updates share a commit', async () => {
  expect((await attemptsOf(Array<Update>(257).fill({}))).slice(1)).toEqual(['256']);
});

it('an update that has waited longer than its timeout does not run', async () => {
  expect(await attemptsOf([{}], { lockMs: 1_001 })).toEqual(['0 RATE_LIMITED']);
});

it.each<[string, Update[], Partial<typeof USUAL>, string[]]>([
  ['a batch reserves a hot key at once', [{}, {}], { isHot: true }, ['0 1!']],
  ['a single update does not', [{}], { isHot: true }, ['0']],
  ['an update that loses is repeated with those that wait', [AB, AC], { hasConflict: true }, ['0', '0 1!']],
  ['so is a batch', [AB, AB, AC], { hasConflict: true }, ['0 1', '0 1 2!']],
  ['it keeps its keys if none waits', [{}], { hasConflict: true }, ['0']],
  ['or if the next needs its own commit', [{}, ALONE], { hasConflict: true }, ['0', '1']],
  ['or if it has a reservation', [AB, AB, AC], { hasConflict: true, isHot: true }, ['0 1!', '2']],
])('under contention, %s', async (_name, updates, given, expected) => {
  expect(await attemptsOf(updates, given)).toEqual(expected);
});

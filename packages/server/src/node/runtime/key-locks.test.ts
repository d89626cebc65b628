import { expect, it } from 'vitest';
import { codeOf } from '../cluster.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { KeyLocks } from './key-locks.ts';

/** All callers ask at once for their keys, which are exclusive in capitals, and work for 10 ms. Returns when each began, or its error. */
async function startsOf(callers: readonly string[]): Promise<unknown[]> {
  let starts: unknown[] = [];
  await onStore(async ({ clock, time }) => {
    const locks = new KeyLocks(clock);
    const work = async () => {
      await time.sleep(10);
      return time.nowMs - 10;
    };
    const hold = (keys: string) =>
      locks.withLocks(
        { namespace: 'default', isExclusive: keys < 'a', timeoutMs: 30 },
        keys.toLowerCase().split(''),
        work,
      );
    starts = await Promise.all(callers.map((keys) => hold(keys).catch(({ code }) => code)));
    expect(await codeOf(hold('AB'))).toBe('no error');
  });
  return starts;
}

it.each([
  ['are shared, and do not block other keys', ['a', 'a', 'B'], [0, 0, 0]],
  [
    'go to callers in their order, and to neighbouring sharers together',
    ['a', 'A', 'a', 'a', 'A'],
    [0, 10, 20, 20, 30],
  ],
  ['never leave two callers waiting for each other', ['AB', 'BA', 'AB'], [0, 10, 20]],
  ['are not kept by a caller that waits for an earlier key', ['A', 'BA', 'B'], [0, 10, 0]],
  ['reject a caller that has waited for too long', ['A', 'A', 'A', 'A', 'A'], [0, 10, 20, 30, 'RATE_LIMITED']],
])('locks on keys %s', async (_name, callers, starts) => {
  expect(await startsOf(callers)).toEqual(starts);
});

it('a lock still holds after the tables of many other namespaces were dropped', () =>
  onStore(async ({ clock, time }) => {
    const locks = new KeyLocks(clock);
    const hold = <Result>(namespace: string, work: () => Promise<Result>) =>
      locks.withLocks({ namespace, isExclusive: true, timeoutMs: 30 }, ['a'], work);
    const beganAtMs = time.nowMs;
    void hold('default', () => time.sleep(10));
    for (let other = 0; other < 200; other++) await hold(`other-${other}`, async () => undefined);
    expect(await hold('default', async () => time.nowMs - beganAtMs)).toBe(10);
  }));

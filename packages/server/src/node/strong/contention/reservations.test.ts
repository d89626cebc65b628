import type { RecordKey } from '@meridian/core/base/ids';
import { placeholderTombstone } from '@meridian/core/consensus/transactions/markers';
import { expect, it } from 'vitest';
import { RESERVATION_LIMITS } from '../../runtime/limits.ts';
import { onStore, type StoreAlone } from '../../store/store.testing.ts';
import { Reservations } from './reservations.ts';

const { firstMs, msMax } = RESERVATION_LIMITS;

function turnsOn({ clock, time }: StoreAlone) {
  const turns = new Reservations(clock);
  const request = (name: string, keys: string, waitMs = 60_000) => ({
    name,
    keys: keys.split('') as RecordKey[],
    waitMs,
  });
  /** Resolves with the time at which the wait has ended. Each letter is a key. */
  const take = (name: string, keys = 'a', waitMs?: number) =>
    turns.acquire(request(name, keys, waitMs)).then(() => time.nowMs);
  /** Takes 10 ms, and resolves with the time of its end. */
  const write = (name: string, isApplied = true, more = {}) =>
    turns.write({
      ...request(name, 'a'),
      run: () => time.sleep(10).then(() => time.nowMs),
      valuesAfter: () => (isApplied ? new Map([['a' as RecordKey, placeholderTombstone(1)]]) : undefined),
      ...more,
    });
  return { turns, time, request, take, write };
}

const onTurns = (play: (all: ReturnType<typeof turnsOn>) => Promise<void>) => onStore((alone) => play(turnsOn(alone)));

it('serves callers in their order, even if the keys of a later one are free', () =>
  onTurns(async ({ take }) => {
    const timesMs = await Promise.all([take('one', 'a'), take('two', 'ab'), take('three', 'b'), take('four', 'c')]);
    expect(timesMs).toEqual([0, firstMs, 2 * firstMs, 0]);
  }));

it('lets a caller go on without a reservation when its time is up', () =>
  onTurns(async ({ turns, take }) => {
    await take('one');
    expect([await take('two', 'a', 300), turns.has('two')]).toEqual([300, false]);
  }));

it('keeps other writes back until the holder has written, and drops one that this has made pointless', () =>
  onTurns(async ({ take, write }) => {
    await take('one');
    const writes = [write('plain'), write('conditional', true, { ifOvertaken: async () => 'refused' }), write('one')];
    expect(await Promise.all([...writes, take('next')])).toEqual([20, 'refused', 10, 20]);
  }));

it.each(['cancel', 'stop'] as const)('ends a reservation at once with %s', (end) =>
  onTurns(async ({ turns, take }) => {
    await take('one');
    const next = take('two');
    turns[end]('one');
    expect([await next, turns.has('one')]).toEqual([0, false]);
  }),
);

it('lets a caller that only reads hold up the others only once', () =>
  onTurns(async ({ turns, time, take }) => {
    await take('one');
    await time.sleep(firstMs);
    await take('one');
    expect(turns.has('one')).toBe(false);
  }));

it.each([
  [1_500, 3_000],
  [msMax, msMax],
])('gives a caller that has needed %i ms a reservation of %i ms for its next try', (neededMs, turnMs) =>
  onTurns(async ({ time, take, write }) => {
    await take('one');
    await time.sleep(neededMs);
    await write('one', false);
    const fromMs = await take('one');
    expect(await take('two')).toBe(fromMs + turnMs);
  }),
);

it.each([true, false])(
  'hands on the values of a write only to a caller that was waiting before it began: %s',
  (isEarly) =>
    onTurns(async ({ turns, request, take, write }) => {
      await take('one');
      const early = isEarly ? turns.acquire(request('two', 'a')) : undefined;
      const [, values] = await Promise.all([write('one'), early ?? turns.acquire(request('two', 'a'))]);
      expect(values !== undefined).toBe(isEarly);
    }),
);

import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { manualClock } from '../../node/store/context.testing.ts';
import { ABANDON_AFTER_MS, Timelines } from './timelines.ts';

const server = (number: number, system = 'a') => ({ system, number, startedAtMs: 0, seenAtMs: 0 });
const ref = (version: number, id = 'us.a') => ({ id: id as StoreId, version, transaction: 'known' });

/** Timeline 3 has replaced timeline 2, and then only `responding` was reachable. */
function afterPromotion(responding = server(2)): Timelines {
  const clock = manualClock();
  const timelines = new Timelines(clock, () => {});
  timelines.recordLatestTransaction(ref(5));
  for (const number of [2, 3, 3]) timelines.follow(server(number));
  timelines.onFormerPrimary(responding, true);
  clock.nowMs = ABANDON_AFTER_MS;
  timelines.onFormerPrimary(responding, true);
  return timelines;
}

it('expects a missed transaction only while the store has the same id', () => {
  const timelines = new Timelines(manualClock(), () => {});
  timelines.lastMissingTransaction = ref(6);
  expect(timelines.expectedTransactions).toEqual([]);
  timelines.recordLatestTransaction(ref(5));
  expect(timelines.expectedTransactions).toEqual([ref(5), ref(6)]);
  timelines.recordLatestTransaction(ref(1, 'us.b'));
  expect(timelines.expectedTransactions).toEqual([ref(1, 'us.b')]);
});

it('offers a return only to the previous primary, and only until the promoted one responds', () => {
  expect([afterPromotion(server(1)).unusedTimeline, afterPromotion(server(2, 'b')).unusedTimeline]).toEqual([
    undefined,
    undefined,
  ]);
  const timelines = afterPromotion();
  expect(timelines.unusedTimeline?.timeline).toEqual(server(3));
  timelines.onNewestPrimaryReached();
  expect(timelines.unusedTimeline).toBeUndefined();
});

it('returns once, and still tells the other nodes that the abandoned timeline was unused', () => {
  const timelines = afterPromotion();
  timelines.unusedTimeline?.abandon();
  timelines.unusedTimeline?.abandon();
  timelines.onNewestPrimaryReached();
  expect([timelines.newest, timelines.unusedTimeline?.timeline]).toEqual([server(2), server(3)]);
});

it('requires the first commit after a return, and only of newer timelines of the same installation', () => {
  const timelines = afterPromotion();
  timelines.unusedTimeline?.abandon();
  for (const version of [5, 6, 7]) timelines.recordLatestTransaction(ref(version));
  const required = [server(3), server(2), server(3, 'b'), undefined].map(
    (one) => timelines.commitRequiredOn(one)?.version,
  );
  expect(required).toEqual([6, undefined, undefined, undefined]);
});

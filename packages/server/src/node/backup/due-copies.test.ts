import { expect, it } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { DueCopies } from './due-copies.ts';

const [STALLED, SLOW_COPY] = [expect.stringContaining('nothing has reached'), expect.stringContaining('too slow')];

it.each([
  ['has time to catch up at first', 19_999, 0, 1_000, 99_000, undefined],
  ['is late once the last restore point is old', 20_000, 0, 1_000, 45_001, SLOW_COPY],
  ['is not late before that', 45_000, 0, 1_000, 45_000, undefined],
  ['may take three pauses of its schedule', 20_000, 0, 60_000, 180_000, undefined],
  ['may take no more', 20_000, 0, 60_000, 180_001, SLOW_COPY],
  ['is late if the target takes nothing', 45_001, 0, 60_000, 0, STALLED],
  ['is not late while it uploads', 45_001, 1, 60_000, 0, undefined],
  ['is late without any restore point', 45_001, 1, 1_000, undefined, SLOW_COPY],
])('a due copy %s', (_title, nowMs, uploadedAtMs, everyMs, ageMs, reason) => {
  const clock = manualClock();
  const copies = new DueCopies(clock);
  const whyLate = () => copies.whyLate(stub({ name: 'bucket', everyMs }), ageMs);
  copies.add('bucket');
  clock.nowMs = uploadedAtMs;
  copies.onUploaded('bucket');
  clock.nowMs = nowMs;
  copies.add('bucket');
  expect(whyLate()).toEqual(reason);
  copies.delete('bucket');
  expect(whyLate()).toBeUndefined();
});

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { measureProcessLoad } from './own-load.ts';

it('has no stall, and is busy all the time, if the work never waits', async () => {
  // Time that was idle before the work must not count.
  await sleep(1);
  expect(await measureProcessLoad(async () => {})).toEqual({ busyShare: 1, stallMsMax: 0 });
});

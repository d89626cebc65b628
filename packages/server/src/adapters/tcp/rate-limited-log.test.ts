import { describe, expect, it } from 'vitest';
import { KeptLog } from '../../../../../test/conformance/transport-networks.ts';
import { systemClock } from '../system/system-clock.ts';
import { RateLimitedLog } from './rate-limited-log.ts';

describe('the rate-limited log', () => {
  it('logs a warning at once, and its repeats every ten seconds with their number', () => {
    let nowMs = 0;
    const log = new KeptLog();
    const quiet = new RateLimitedLog(log, { ...systemClock, monotonicMs: () => nowMs });
    for (; nowMs < 10_000; nowMs += 1_000) quiet.warn('one', { event: 'a.b' }, 'one');
    quiet.warn('two', { event: 'a.b' }, 'two');
    quiet.warn('one', { event: 'a.b' }, 'one again');
    expect(log.lines).toEqual([
      'warn one {"event":"a.b"}',
      'warn two {"event":"a.b"}',
      'warn one again {"event":"a.b","repeatsNotLogged":9}',
    ]);
  });
});

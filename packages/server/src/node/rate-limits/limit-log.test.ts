import { expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { recordedLog } from '../recorded-log.testing.ts';
import type { LimitReached } from '../service/request-limits.ts';
import { LimitLog } from './limit-log.ts';

it('names 20 clients in ten seconds, counts the others, and then begins anew', () => {
  const log = recordedLog();
  const limitLog = new LimitLog(log);
  for (const [fromMs, before] of [
    [0, 0],
    [50_000, 21],
  ] as const) {
    for (let at = 0; at < 23; at++)
      limitLog.recordRejection({ client: `${at}` } as LimitReached, optionsOf(), fromMs + at);
    limitLog.onTick(fromMs + 9_999);
    expect(log.lines).toHaveLength(before + 20);
    limitLog.onTick(fromMs + 10_000);
    expect(log.lines.at(-1)).toMatchObject({ refusalsNotLogged: 3 });
  }
});

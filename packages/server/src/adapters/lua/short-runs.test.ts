import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { toScriptRun } from './runs.ts';
import { SHORT_BYTES_MAX, SHORT_COMMANDS_MAX } from './short-limits.ts';
import { ShortRuns } from './short-runs.ts';

const runs = new ShortRuns();
afterAll(() => runs.close());

function run(source: string) {
  const script = { sha: source, source, keys: [], args: [], seed: 1, replyBytesMax: 1e6, isOnlyCompiled: false };
  return runs.run(toScriptRun({ ...script, protocol: 2 }, []), {});
}

it.each([
  ['ends', `redis.call('SET', 'a', 1) return redis.call('del', 'a')`, 2, 'replied'],
  ['needs a reply that cannot be predicted', `redis.call('get', 'a') redis.call('del', 'a')`, 1, undefined],
  ['has sent too many commands', `for at = 1, 40 do redis.call('del', at) end`, SHORT_COMMANDS_MAX, undefined],
  ['would send too many bytes', `redis.call('set', 'a', ('x'):rep(${SHORT_BYTES_MAX}))`, 0, undefined],
  ['has too long a reply', `redis.call('del', 'a') return ('x'):rep(${SHORT_BYTES_MAX})`, 1, undefined],
  ['has computed too long', `redis.call('del', 'a') pcall(function() for at = 1, 1e5 do end end)`, 1, undefined],
])('a script runs in the shared thread until it %s', async (_when, source, commands, kind) => {
  // On a busy machine, the watchdog could take any run for a stuck one.
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const [calls, end] = await run(source);
  expect([calls.length, end?.kind]).toEqual([commands, kind]);
});

// A script may never end on an outdated value. The engine of the simulator has no clock, so here it is told how long each run would take.

import { inThreadLua } from '@meridian/server/adapters/lua/in-thread-lua.testing';
import { RESP_LIMITS } from '@meridian/server/redis/limits';
import { expect, it, vi } from 'vitest';
import { THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { withApplications } from './applications.ts';
import { createNamespace, NAMESPACE } from './measure.ts';

const EVAL = ['EVAL', "return redis.call('INCR', KEYS[1])", '1', 'k'];
const FULL_MS = RESP_LIMITS.scriptMsMax;

it.each([
  ['is short', 1, [EVAL], 2, [250]],
  ['is long', 1_000, [EVAL], 2, [250, FULL_MS]],
  ['waits for a thread', 1_000, [EVAL], 2, [250, FULL_MS]],
  ['is long, and in a MULTI', 1_000, [['MULTI'], ['INCR', 'other'], EVAL, ['EXEC']], [1, 2], [250, FULL_MS]],
  ['never ends', Number.POSITIVE_INFINITY, [EVAL], '-ERR', [250, FULL_MS]],
])(
  'a script has its full time only on a linearizable read: it %s',
  { tags: 'ci' },
  (how, needsMs, commands, reply, limitsMs) =>
    withApplications(THREE_REGIONS, async (world) => {
      await createNamespace(world.cluster);
      await world.client('ap', NAMESPACE).put('k', 1);
      await world.cluster.time.sleep(1_000);
      const [run, givenMs] = [inThreadLua.run.bind(inThreadLua), [] as number[]];
      vi.spyOn(inThreadLua, 'run').mockImplementation(async (script, host) => {
        givenMs.push(host.msMax);
        return needsMs > host.msMax
          ? { kind: 'stopped', limit: how.includes('thread') ? 'busy' : 'time' }
          : run(script, host);
      });
      expect([await world.redis('ap', NAMESPACE)(...commands), givenMs]).toEqual([reply, limitsMs]);
    }),
);

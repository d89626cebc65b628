import { dirname, join } from 'node:path';
import { RespClient } from '../../support/redis/resp-client.ts';
import { condaProgram } from '../../support/system-packages.ts';
import { figure } from '../figure.ts';
import { freeBasePort } from '../ports.ts';
import { startNode } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import { KEYS } from '../workload.ts';
import type { Part } from './part.ts';
import { benchmarkRate } from './redis.ts';

/** What a rate limiter sends: two commands, of which the second depends on the first. */
const SCRIPT = `local count = redis.call('INCR', KEYS[1])
if count < tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[1], 600000) end
return count`;
const REQUESTS = 40_000;

/** Compares a small script with the node's own `SET`. */
export const redisScriptsPart: Part = async ({ session, options, say }) => {
  const program = join(dirname(condaProgram('valkey-server', 'valkey-server')), 'valkey-benchmark');
  const port = await freeBasePort(1);
  const node = await startNode(session, undefined, ['--redis-listen', `127.0.0.1:${port}`]);
  try {
    const what = 'Redis EVALSHA of INCR and PEXPIRE, 50 connections';
    say(what);
    const [sha] = await new RespClient(port).pipeline(['SCRIPT', 'LOAD', SCRIPT], 'QUIT');
    const rateOf = (words: readonly string[]) => () =>
      benchmarkRate(session, program, ['-p', port, '-n', REQUESTS, '-r', KEYS, '--csv', ...words]);
    const sides = {
      script: rateOf(['EVALSHA', sha as string, '1', 'count:__rand_int__', '1000']),
      set: rateOf(['SET', 'key:__rand_int__', 'v'.repeat(100)]),
    };
    await warmUp({ options, say }, ...Object.values(sides));
    const { script, set } = await interleave(options.rounds, sides);
    return [
      figure({
        part: 'redis-scripts',
        what,
        unit: 'requests/s',
        measured: median(script),
        beside: { what: 'its own SET', value: median(set) },
        target: { atLeast: 0.4 },
      }),
    ];
  } finally {
    await node.stop();
  }
};

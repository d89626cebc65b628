// Defines the `meridian redis-check` command.

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { formatExamples } from '../input/options.ts';

export function addRedisCheckCommand(root: Command, dependencies: Dependencies): void {
  root
    .command('redis-check')
    .argument('<SERVER>', 'HOST:PORT, or a URL such as rediss://user:password@host:6380')
    .summary('check a Redis workload for compatibility')
    .description(
      "Checks a Redis server's command statistics for compatibility with Meridian. It also checks eviction, and the types and sizes of up to 100,000 keys. It changes nothing, and exits with 1 if something is incompatible or the statistics are inconclusive. The password can be set in REDISCLI_AUTH.",
    )
    .option('--json', 'print data as JSON')
    .addHelpText('after', formatExamples('meridian redis-check 127.0.0.1:6379'))
    .action(async (server: string, flags) =>
      (await import('./redis-check.ts')).redisCheck(server, flags, dependencies),
    );
}

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { examples } from '../input/options.ts';

export function addRedisCheckCommand(root: Command, dependencies: Dependencies): void {
  root
    .command('redis-check')
    .argument('<SERVER>', 'HOST:PORT, or a URL such as rediss://user:password@host:6380')
    .summary('check a Redis workload for compatibility')
    .description(
      'Reads which commands a Redis server has counted since its start, and says which of them would work on Meridian. It also looks at the types and sizes of up to 100,000 keys, and at eviction. It changes nothing, and ends with exit code 1 if something would not work, or if the counts do not tell. The variable REDISCLI_AUTH can have the password.',
    )
    .option('--json', 'print data as JSON')
    .addHelpText('after', examples('meridian redis-check 127.0.0.1:6379'))
    .action(async (server: string, flags) =>
      (await import('./redis-check.ts')).redisCheck(server, flags, dependencies),
    );
}

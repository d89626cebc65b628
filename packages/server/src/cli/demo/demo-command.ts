import type { Command } from 'commander';
import { settingsOfScope } from '../../config/settings.ts';
import type { Dependencies } from '../dependencies.ts';
import { addSettings, examples } from '../input/options.ts';

export function addDemoCommand(root: Command, dependencies: Dependencies): void {
  const demo = root
    .command('demo')
    .summary('start several regions on this machine')
    .description(
      'Starts a local cluster with one node per region, and realistic latency between regions. Ctrl-C stops it. Data is kept across restarts.',
    );
  addSettings(demo, [...settingsOfScope('demo'), 'redisListen', 'console', 'allowedHosts'])
    .option('--no-wan', 'do not emulate the round-trip times between regions')
    .option(
      '--nodes-per-region <N>',
      'nodes in each region, up to 6: each with its own store, in up to three zones',
      '1',
    )
    .option('--engine <ENGINE>', 'the storage engine: leveldb or postgres', 'leveldb')
    .option('--secure', 'use TLS, and access control with one token for an administrator and one for a reader')
    .option('--reset', 'first delete earlier demo data from the data directory')
    .option('--verbose', 'show all log lines of the nodes, not only warnings and errors')
    .addHelpText(
      'after',
      examples('meridian demo', 'meridian demo --regions us-east,eu-west --base-port 9001 --data-dir /tmp/two'),
    )
    .action(async (flags) => (await import('./demo.ts')).demo(flags, dependencies));
}

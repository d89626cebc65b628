import type { Command } from 'commander';
import { settingsOfScope } from '../config/settings.ts';
import type { Dependencies } from './dependencies.ts';
import { addSettings, examples } from './options.ts';

export function addNodeCommands(root: Command, dependencies: Dependencies): void {
  const demo = root
    .command('demo')
    .summary('start several regions on this machine')
    .description(
      'Starts a cluster on this machine: one node for each region, with the real round-trip times between the regions. Ctrl-C stops it. The data is kept for the next start.',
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
    .option('--reset', 'delete the data of earlier demos in the data folder first')
    .option('--verbose', 'show all log lines of the nodes, not only warnings and errors')
    .addHelpText(
      'after',
      examples('meridian demo', 'meridian demo --regions us-east,eu-west --base-port 9001 --data-dir /tmp/two'),
    )
    .action(async (flags) => (await import('./demo/demo.ts')).demo(flags, dependencies));

  const serve = root
    .command('serve')
    .summary('run one node')
    .description('Runs one node of the cluster that a cluster file describes, until SIGTERM or Ctrl-C.');
  addSettings(serve, settingsOfScope('node'))
    .addHelpText(
      'after',
      examples(
        'meridian serve --cluster cluster.yaml --node us-1',
        'MERIDIAN_LOG_LEVEL=debug meridian serve --node eu-1',
      ),
    )
    .action(async (flags) => (await import('./commands/serve.ts')).serve(flags, dependencies));

  root
    .command('init')
    .argument('[FOLDER]', 'where to write the files', '.')
    .summary('make a new cluster with access control')
    .description(
      'Writes the files of a new cluster: a cluster file with one node and access control, a secret, and the token of its administrator, which it also prints. Fails if one of the files exists.',
    )
    .option('--json', 'print the paths and the token as JSON')
    .addHelpText('after', examples('meridian init', 'meridian init shop && cd shop && meridian serve'))
    .action(async (folder: string, flags) => (await import('./commands/init.ts')).init(folder, flags, dependencies));

  root
    .command('redis-check')
    .argument('<SERVER>', 'HOST:PORT, or a URL such as rediss://user:password@host:6380')
    .summary('say what of the use of a Redis server would work')
    .description(
      'Reads which commands a Redis server has counted since its start, and says which of them would work on Meridian. It reads no data, and ends with exit code 1 if some would not, or if the counts do not tell. The variable REDISCLI_AUTH can have the password.',
    )
    .option('--json', 'print data as JSON')
    .addHelpText('after', examples('meridian redis-check 127.0.0.1:6379'))
    .action(async (server: string, flags) =>
      (await import('./commands/redis-check.ts')).redisCheck(server, flags, dependencies),
    );

  root
    .command('secret')
    .argument('[FILE]', 'the file to write; with --token, admin.token unless you name another', 'cluster.secret')
    .summary('create the shared secret of a cluster, or its first token')
    .description('Writes a new random secret to a file that only this user can read. Fails if the file exists.')
    .option('--token', "make the token of an administrator, to turn on a cluster's access control")
    .addHelpText(
      'after',
      examples('meridian secret', 'meridian secret /etc/meridian/shop.secret', 'meridian secret --token'),
    )
    .action(async (file: string, flags) => (await import('./commands/secret.ts')).secret(file, flags, dependencies));
}

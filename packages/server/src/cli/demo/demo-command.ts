// Defines the `meridian demo` and `meridian demo add-node` commands.

import { type Command, Option } from 'commander';
import { settingsOfScope } from '../../config/settings.ts';
import type { Dependencies } from '../dependencies.ts';
import { addSettings, formatExamples, settingOption } from '../input/options.ts';

export function addDemoCommand(root: Command, dependencies: Dependencies): void {
  const demo = root
    .command('demo')
    .summary('start several regions on this machine')
    .description(
      'Starts a local cluster with one node per region, and realistic latency between regions. Ctrl-C stops it. Data is kept across restarts.',
    );
  addSettings(demo, [...settingsOfScope('demo'), 'redisListen', 'console', 'allowedHosts'])
    .option('--no-wan', 'do not emulate the round-trip times between regions')
    .addOption(
      new Option(
        '--zones <N>',
        'start a region with a node in each of 2 or 3 zones, or several such regions with --regions. The default data directory is then .meridian/zones',
      ).conflicts('nodesPerRegion'),
    )
    .option(
      '--nodes-per-region <N>',
      'nodes in each region, up to 6: each with its own store, in up to three zones',
      '1',
    )
    .option(
      '--engine <ENGINE>',
      'the storage engine: leveldb or postgres. Each has its own default data directory, and an existing directory keeps its engine',
      'leveldb',
    )
    .option(
      '--cache <CACHE>',
      'with postgres, cache reads in a redis-server or valkey-server from the PATH: redis or off',
      'off',
    )
    .option('--secure', 'use TLS, and access control with one token for an administrator and one for a reader')
    .option('--reset', 'first delete earlier demo data from the data directory')
    .option('--verbose', 'show all log lines of the nodes, not only warnings and errors')
    .addHelpText(
      'after',
      formatExamples(
        'meridian demo',
        'meridian demo --zones 3',
        'meridian demo --engine postgres --cache redis',
        'meridian demo --regions us-east,eu-west --base-port 9001 --data-dir /tmp/two',
      ),
    )
    .action(async (flags) => {
      // The engine of an existing data directory takes precedence over the default.
      const engine = demo.getOptionValueSource('engine') === 'default' ? undefined : flags.engine;
      await (await import('./demo.ts')).demo({ ...flags, engine }, dependencies);
    });

  demo
    .command('add-node')
    .summary('add a node to the running demo')
    .description(
      'Adds a node with its own store to the running demo. It joins almost empty, so that a rebalance then moves keys to it. Restarts keep it.',
    )
    .argument('[REGION]', 'the region of the node (default: the first)')
    .addOption(settingOption('dataDir'))
    .option('--base-port <PORT>', 'the base port of the demo, if several run with their default data directories')
    .addHelpText(
      'after',
      formatExamples('meridian demo add-node', 'meridian demo add-node eu-central --data-dir /tmp/two'),
    )
    .action(async (region: string | undefined, _flags, command: Command) => {
      // Commander assigns flags that follow `add-node` to `demo`, if `demo` defines them too.
      const given = demo.options.filter((option) => demo.getOptionValueSource(option.attributeName()) === 'cli');
      const other = given.find(({ long }) => long !== '--data-dir' && long !== '--base-port');
      if (other) command.error(`unknown option '${other.long}'`);
      await (await import('./add-node.ts')).addNode(region, command.optsWithGlobals(), dependencies);
    });
}

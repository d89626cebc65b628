// Defines the `meridian namespace` commands.

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, formatExamples } from '../input/options.ts';
import { SETTING_OPTIONS } from './setting-flags.ts';

export function addNamespaceCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('namespace')
    .alias('ns')
    .summary('create, list, show, drop and restore namespaces')
    .description('Creates, lists, shows, drops and restores namespaces. Each namespace has its own keys and settings.')
    .addHelpText(
      'after',
      formatExamples(
        'meridian namespace create orders',
        'meridian namespace list',
        'meridian namespace drop orders',
        'meridian namespace restore orders',
      ),
    );
  const command = (name: string, summary: string, description: string): Command =>
    addClientOptions(group.command(name).summary(summary).description(description));

  const create = command(
    'create',
    'create a namespace',
    'Creates a namespace. By default it is eventually consistent and keeps concurrent writes as siblings, and its values never expire. It has a replica in every region, and at least three if the cluster has enough machines.',
  ).argument('<NAME>', '1 to 63 characters of a-z, 0-9, - and _');
  for (const option of SETTING_OPTIONS) create.addOption(option);
  create
    .option('--update', 'if the namespace exists, change its settings (without this flag, exit code 4)')
    .addHelpText(
      'after',
      formatExamples(
        'meridian namespace create orders',
        'meridian namespace create locks --mode strong',
        'meridian namespace create flags --mode strong --local-reads all',
        'meridian namespace create carts --placement us-east=1,eu-central=1 --default-ttl 7d',
        'meridian namespace create carts --update --default-ttl null --quota 20GiB',
      ),
    )
    .action(async (name: string, flags) => (await import('./namespace.ts')).create(name, flags, dependencies));

  command('list', 'list namespaces', 'Lists all namespaces.')
    .option('--dropped', 'list dropped namespaces that can be restored')
    .addHelpText('after', formatExamples('meridian namespace list', 'meridian namespace list --dropped --json'))
    .action(async (flags) => (await import('./namespace.ts')).list(flags, dependencies));

  command('show', 'show the settings of a namespace', 'Shows the settings of a namespace.')
    .argument('<NAME>')
    .addHelpText('after', formatExamples('meridian namespace show orders', 'meridian namespace show orders --json'))
    .action(async (name: string, flags) => (await import('./namespace.ts')).show(name, flags, dependencies));

  command(
    'drop',
    'drop a namespace and all its keys',
    'Drops a namespace with all its keys and numbered Redis databases. It can be restored for a day, or as set by --drop-retention-seconds on the node.',
  )
    .argument('<NAME>')
    .option('--purge', 'remove the data immediately and permanently; also works on a dropped namespace')
    .option('--id <ID>', 'which namespace to purge, if several have had this name')
    .option('--yes', 'skip the confirmation prompt of --purge, which appears only in a terminal')
    .addHelpText(
      'after',
      formatExamples(
        'meridian namespace drop orders',
        'meridian namespace drop scratch --purge',
        'meridian namespace drop orders --purge --id orders.1',
      ),
    )
    .action(async (name: string, flags) => (await import('./namespace.ts')).drop(name, flags, dependencies));

  command(
    'restore',
    'restore a dropped namespace',
    'Restores a dropped namespace with all its keys and settings, in every region.',
  )
    .argument('<NAME>')
    .option('--id <ID>', 'which namespace to restore, if several had this name (default: the one dropped last)')
    .option('--replace', 'replace the live namespace of this name, which stays restorable')
    .addHelpText(
      'after',
      formatExamples('meridian namespace restore orders', 'meridian namespace restore orders --id orders.1'),
    )
    .action(async (name: string, flags) => (await import('./namespace.ts')).restore(name, flags, dependencies));
}

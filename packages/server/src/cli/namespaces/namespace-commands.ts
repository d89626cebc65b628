import { type Command, InvalidArgumentError, Option } from 'commander';
import { bytes } from '../../config/setting-kinds.ts';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, examples } from '../input/options.ts';
import { placementOf } from '../input/placement.ts';
import { seconds } from '../input/ttl.ts';

export function addNamespaceCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('namespace')
    .alias('ns')
    .summary('create, list, show, drop and restore namespaces')
    .description('Creates, lists, shows, drops and restores namespaces. Each namespace has its own keys and settings.')
    .addHelpText(
      'after',
      examples(
        'meridian namespace create orders',
        'meridian namespace list',
        'meridian namespace drop orders',
        'meridian namespace restore orders',
      ),
    );
  const command = (name: string, summary: string, description: string): Command =>
    addClientOptions(group.command(name).summary(summary).description(description));

  command(
    'create',
    'create a namespace',
    'Creates a namespace. By default it is eventually consistent, keeps concurrent writes as siblings, has one replica in each region, and its values never expire.',
  )
    .argument('<NAME>', '1 to 63 characters of a-z, 0-9, - and _')
    .addOption(
      new Option('--mode <MODE>', 'eventual, or strong: consensus on each key').choices(['eventual', 'strong']),
    )
    .addOption(
      new Option('--conflict <RULE>', 'after concurrent writes, keep all values or the last one').choices([
        'siblings',
        'lww',
      ]),
    )
    .option(
      '--placement <REGIONS>',
      'replicas in each region, such as us-east=1,eu-central=2, or all for one in each',
      placementOf,
    )
    .addOption(
      new Option(
        '--partition-by <PART>',
        'which keys stay on one store of a region: those with the same {tag} (default), the whole namespace, or none. It cannot be changed',
      ).choices(['tag', 'namespace', 'key']),
    )
    .option(
      '--default-ttl <SECONDS>',
      'expire values after this time if a write sets no other: seconds, or 5m, 12h, 7d; null for never',
      ttl,
    )
    .option(
      '--ledger-keep <SECONDS>',
      'how long values that lost a last-writer-wins conflict stay readable: seconds, or 12h, 7d',
      seconds,
    )
    .option(
      '--keep-deleted <SECONDS>',
      'how long deleted and expired keys stay on the disks, so that watchers can be away that long: seconds, or 10m, 1d (default: 30)',
      (text: string) => (text === '0' ? 0 : seconds(text)),
    )
    .option(
      '--quota <SIZE>',
      'refuse writes once keys and values take this much, each counted once: bytes, KiB, MiB or GiB; null for no quota',
      quota,
    )
    .option(
      '--local-reads <REGIONS>',
      'in mode strong, read without a round trip in these regions: all, none, us-east,eu-central, or home for the one that wrote a key last. Writes wait for them',
    )
    .option('--atomic-only', 'refuse a Redis command, such as MULTI or MSET, if it cannot be atomic')
    .option('--no-atomic-only', 'run such a command in parts, as by default')
    .option('--update', 'if the namespace exists, change its settings (without this flag, exit code 4)')
    .addHelpText(
      'after',
      examples(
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
    .addHelpText('after', examples('meridian namespace list', 'meridian namespace list --dropped --json'))
    .action(async (flags) => (await import('./namespace.ts')).list(flags, dependencies));

  command('show', 'show the settings of a namespace', 'Shows the settings of a namespace.')
    .argument('<NAME>')
    .addHelpText('after', examples('meridian namespace show orders', 'meridian namespace show orders --json'))
    .action(async (name: string, flags) => (await import('./namespace.ts')).show(name, flags, dependencies));

  command(
    'drop',
    'drop a namespace and all its keys',
    'Drops a namespace and all its keys. It can be restored for a day, or as long as the node setting --drop-retention-seconds says.',
  )
    .argument('<NAME>')
    .option('--purge', 'remove the data at once, so that it cannot be restored; works on a dropped namespace too')
    .option('--yes', 'do not ask before --purge; without a terminal it never asks')
    .addHelpText('after', examples('meridian namespace drop orders', 'meridian namespace drop scratch --purge'))
    .action(async (name: string, flags) => (await import('./namespace.ts')).drop(name, flags, dependencies));

  command(
    'restore',
    'restore a dropped namespace',
    'Restores a dropped namespace with all its keys and settings, in every region.',
  )
    .argument('<NAME>')
    .option('--id <ID>', 'which namespace to restore, if several had this name (default: the one dropped last)')
    .option('--replace', 'put it in the place of the live namespace of this name, which can be restored in turn')
    .addHelpText(
      'after',
      examples('meridian namespace restore orders', 'meridian namespace restore orders --id orders.1'),
    )
    .action(async (name: string, flags) => (await import('./namespace.ts')).restore(name, flags, dependencies));
}

/** `null` stays a string, because commander treats a parsed `null` as a missing value. */
function ttl(text: string): number | 'null' {
  return text === 'null' ? text : seconds(text);
}

const SIZE = bytes(1, Number.MAX_SAFE_INTEGER);

function quota(text: string): number | 'null' {
  const size = text === 'null' ? text : SIZE.parse(text);
  if (size === undefined) throw new InvalidArgumentError('Expected a size such as 500MiB or 20GiB, or null.');
  return size;
}

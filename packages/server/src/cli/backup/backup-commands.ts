// Defines the `meridian backup` commands and their options.

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, addSettings, formatExamples } from '../input/options.ts';
import { parsePlacementFlag, parseResidencyFlag } from '../input/placement.ts';

const TARGET =
  'a directory shared by all nodes (file:///backups), a bucket (s3://bucket/prefix), or a target name from the cluster file';

const collectValues = (value: string, earlierValues: readonly string[] = []): readonly string[] => [
  ...earlierValues,
  value,
];

export function addBackupCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('backup')
    .summary('create, verify and restore backups')
    .description(
      'Takes online backups to a directory or bucket, and restores keys, namespaces or the whole cluster to a point in time.',
    )
    .addHelpText(
      'after',
      formatExamples(
        'meridian backup create file:///backups',
        'meridian backup list file:///backups',
        'meridian backup restore file:///backups --namespace orders --at 2026-12-24T18:30:00Z',
      ),
    );
  const command = (name: string, summary: string, description: string): Command =>
    group.command(name).summary(summary).description(description).argument('<TARGET>', TARGET);
  const withReadOptions = (one: Command): Command =>
    addSettings(one, ['cluster']).option(
      '--key-file <FILE>',
      'a private key file for an encrypted backup; can be repeated',
      collectValues,
    );
  const withRestorePointOptions = (one: Command): Command =>
    one
      .option(
        '--at <TIME>',
        'the restore point: a time such as 2026-12-24T18:30:00Z, or an age such as 15m (default: the latest)',
      )
      .option(
        '--cluster-number <NUMBER>',
        'the cluster to read, from "backup list" (default: the one active at that time)',
      )
      .option(
        '--without-store <NAME>',
        'ignore the backup of this store, or of the disk or machine with this id; can be repeated',
        collectValues,
      )
      .option('--with-retired', 'also read retired stores, which may resurrect deleted keys')
      .option('--allow-missing', 'continue even if keys may be missing, stale or resurrected');

  addClientOptions(
    command('create', 'back up the cluster now', 'Backs up every store incrementally, and waits for completion.'),
  )
    .option(
      '--public-key <KEY>',
      'encrypt with this key from "meridian backup key" (default: that of the cluster file)',
    )
    .option('--region <REGION>', 'where the target is, so that it may receive the namespaces that reside there')
    .option('--take-over', 'take over this location from the original cluster, after a restore or rename')
    .addHelpText(
      'after',
      formatExamples(
        'meridian backup create file:///backups',
        'meridian backup create s3://backups/shop --public-key age1...',
      ),
    )
    .action(async (target: string, flags) => (await import('./backup.ts')).create(target, flags, dependencies));

  withReadOptions(
    command('list', 'show the available restore points', 'Shows the range of restore points for each store.'),
  )
    .option('--json', 'print data as JSON')
    .action(async (target: string, flags) => (await import('./backup.ts')).list(target, flags, dependencies));

  withReadOptions(
    command(
      'verify',
      'check the integrity of a backup',
      'Reads the whole backup, and reports missing or corrupted objects. If there are any, it requests a new full backup.',
    ),
  )
    .option('--json', 'print data as JSON')
    .action(async (target: string, flags) => (await import('./backup.ts')).verify(target, flags, dependencies));

  withReadOptions(
    command('prune', 'remove expired backup data', 'Removes backup data older than the retention period.'),
  )
    .option('--keep <TIME>', 'the retention period', '35d')
    .option('--yes', 'skip the confirmation prompt')
    .option('--json', 'print data as JSON')
    .action(async (target: string, flags) => (await import('./backup.ts')).prune(target, flags, dependencies));

  addSettings(
    command(
      'exclude',
      "exclude a cloned node's backup data from restores",
      'If two machines, such as a node and its clone, have backed up as the same store, makes restores omit the data of one. Nothing is deleted: to reverse it, exclude the other machine.',
    ),
    ['cluster'],
  )
    .argument(
      '<WRITER...>',
      'the machine to exclude, such as us-1@k3v9x2ab, as "meridian status" in production names it',
    )
    .option('--json', 'print data as JSON')
    .action(async (target: string, writers: string[], flags) =>
      (await import('./backup.ts')).exclude(target, writers, flags, dependencies),
    );

  group
    .command('key')
    .summary('generate a key pair for backup encryption')
    .description(
      'Writes a private key to a new file, and prints the public key. The backups are unreadable without this file.',
    )
    .argument('<FILE>', 'the new file for the private key')
    .option('--json', 'print data as JSON')
    .action(async (file: string, flags) => (await import('./backup.ts')).makeKey(file, flags, dependencies));

  withRestorePointOptions(
    withReadOptions(
      addClientOptions(
        command(
          'restore',
          'restore keys, a namespace or everything',
          'Prints a plan, asks for confirmation, and restores the data into the cluster.',
        ),
      ),
    ),
  )
    .option('--namespace <NAME>', 'restore this namespace; the live one is replaced, but stays recoverable')
    .option('--as <NAME>', 'restore into a new namespace with this name')
    .option('--prefix <TEXT>', 'restore only keys with this prefix, into the live namespace; existing keys are kept')
    .option('--replace', 'with --prefix: overwrite existing keys; with --all: replace non-empty namespaces')
    .option(
      '--report <FILE>',
      'with --prefix: list the keys that may not be repaired, with their values, in a new file',
    )
    .option('--all', 'restore all namespaces into an empty cluster')
    .option(
      '--resume',
      'with --all: continue an interrupted restore, with the same --at; skips namespaces that are already restored',
    )
    .option('--access', 'restore missing roles and tokens, except revoked ones')
    .option(
      '--placement <REGIONS>',
      'replicas per region, such as us-east=1,eu-central=2, or all (default: the live placement, or else that of the backup)',
      parsePlacementFlag,
    )
    .option(
      '--residency <REGIONS>',
      'the residency in place of the one in the backup; with --all, for each namespace that has one',
      parseResidencyFlag,
    )
    .option('--no-residency', 'ignore the residency in the backup')
    .option('--plan', 'only print the plan')
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText(
      'after',
      formatExamples(
        'meridian backup restore file:///backups --namespace orders --at 15m',
        'meridian backup restore file:///backups --namespace orders --as orders-before',
        'meridian backup restore file:///backups --namespace carts --prefix cart:7 --replace',
        'meridian backup restore file:///backups --all --access',
      ),
    )
    .action(async (target: string, flags) => (await import('./restore.ts')).restoreBackup(target, flags, dependencies));

  withRestorePointOptions(
    withReadOptions(
      addSettings(command('get', 'print one key of a backup', 'Prints the value of a key at a restore point.'), [
        'namespace',
      ]),
    ),
  )
    .argument('<KEY>')
    .option('--json', 'print all siblings as JSON')
    .action(async (target: string, key: string, flags) =>
      (await import('./backup-get.ts')).get(target, key, flags, dependencies),
    );

  withRestorePointOptions(
    withReadOptions(
      addClientOptions(
        command(
          'drill',
          'rehearse a restore',
          'Restores everything into a temporary local cluster, reads each key, and reports the time taken.',
        ),
      ),
    ),
  )
    .option('--compare', 'also compare with the running cluster, skipping keys changed since the backup')
    .action(async (target: string, flags) => (await import('./drill.ts')).drill(target, flags, dependencies));
}

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, addSettings, examples } from '../input/options.ts';
import { placementOf } from '../input/placement.ts';

const TARGET =
  'a folder that all nodes can write to (file:///backups), a bucket (s3://bucket/prefix), or a name from the cluster file';

const repeated = (value: string, before: readonly string[] = []): readonly string[] => [...before, value];

export function addBackupCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('backup')
    .summary('create, verify and restore backups')
    .description(
      'Copies all stores to a folder or a bucket, while the cluster runs, and restores keys, namespaces or everything.',
    )
    .addHelpText(
      'after',
      examples(
        'meridian backup create file:///backups',
        'meridian backup list file:///backups',
        'meridian backup restore file:///backups --namespace orders --at 2026-12-24T18:30:00Z',
      ),
    );
  const command = (name: string, summary: string, description: string): Command =>
    group.command(name).summary(summary).description(description).argument('<TARGET>', TARGET);
  const reading = (one: Command): Command =>
    addSettings(one, ['cluster']).option(
      '--key-file <FILE>',
      'a file with secret keys, if the backup is encrypted; can be repeated',
      repeated,
    );
  const atTime = (one: Command): Command =>
    one
      .option(
        '--at <TIME>',
        'as it was at this time, such as 2026-12-24T18:30:00Z, or so long ago, such as 15m (default: the latest)',
      )
      .option(
        '--cluster-number <NUMBER>',
        'read this one of the clusters that "backup list" shows (default: the one of that time)',
      )
      .option(
        '--without-store <NAME>',
        'do not read this store, or the disk or writer with this id; can be repeated',
        repeated,
      )
      .option('--with-retired', 'also read stores that had been retired, which may bring deleted keys back')
      .option('--allow-missing', 'continue although keys may be missing, old or deleted');

  addClientOptions(
    command(
      'create',
      'back up the cluster now',
      'Has every store copy what the backup lacks, and waits until all have done so.',
    ),
  )
    .option('--public-key <KEY>', 'encrypt it for the owner of this key: age1..., from "meridian backup key"')
    .option('--take-over', 'this cluster was restored from this place, and replaces the one that has used it')
    .addHelpText(
      'after',
      examples(
        'meridian backup create file:///backups',
        'meridian backup create s3://backups/shop --public-key age1...',
      ),
    )
    .action(async (target: string, flags) => (await import('./backup.ts')).create(target, flags, dependencies));

  reading(
    command(
      'list',
      'show which times can be restored',
      'Shows for each store from when until when it can be restored.',
    ),
  )
    .option('--json', 'print data as JSON')
    .action(async (target: string, flags) => (await import('./backup.ts')).list(target, flags, dependencies));

  reading(
    command(
      'verify',
      'check that a backup is whole',
      'Reads all of a backup, and says whether anything is missing or damaged. If so, it asks the nodes for a new copy.',
    ),
  )
    .option('--json', 'print data as JSON')
    .action(async (target: string, flags) => (await import('./backup.ts')).verify(target, flags, dependencies));

  reading(command('prune', 'remove what is too old', 'Removes what is not needed to go back as far as --keep says.'))
    .option('--keep <TIME>', 'how far back it must be possible to go', '35d')
    .option('--yes', 'do not ask')
    .option('--json', 'print data as JSON')
    .action(async (target: string, flags) => (await import('./backup.ts')).prune(target, flags, dependencies));

  group
    .command('key')
    .summary('make a key pair to encrypt backups')
    .description(
      'Writes a secret key to a new file, and prints the public key. Whoever loses the file cannot read the backups.',
    )
    .argument('<FILE>', 'the new file for the secret key')
    .option('--json', 'print data as JSON')
    .action(async (file: string, flags) => (await import('./backup.ts')).makeKey(file, flags, dependencies));

  atTime(
    reading(
      addClientOptions(
        command(
          'restore',
          'restore keys, a namespace or everything',
          'Says what it will restore, asks, and writes it to the cluster.',
        ),
      ),
    ),
  )
    .option('--namespace <NAME>', 'this namespace; it replaces the present one, which can be put back')
    .option('--as <NAME>', 'into a new namespace with this name')
    .option(
      '--prefix <TEXT>',
      'only keys that begin with TEXT, into the live namespace; keys that have a value keep it',
    )
    .option('--replace', 'with --prefix: also replace present values; with --all: also namespaces that have keys')
    .option('--all', 'all namespaces, into an empty cluster')
    .option(
      '--resume',
      'with --all: continue after an interruption, with the same --at; skips the namespaces that are restored already',
    )
    .option('--access', 'the roles and tokens that the cluster lacks')
    .option(
      '--placement <REGIONS>',
      'the replicas in each region, such as us-east=1,eu-central=2, or all (default: as they are now, or else as they were)',
      placementOf,
    )
    .option('--plan', 'only say what it would restore')
    .option('--yes', 'do not ask')
    .addHelpText(
      'after',
      examples(
        'meridian backup restore file:///backups --namespace orders --at 15m',
        'meridian backup restore file:///backups --namespace orders --as orders-before',
        'meridian backup restore file:///backups --namespace carts --prefix cart:7 --replace',
        'meridian backup restore file:///backups --all --access',
      ),
    )
    .action(async (target: string, flags) => (await import('./restore.ts')).restoreBackup(target, flags, dependencies));

  atTime(reading(command('get', 'print one key of a backup', 'Prints the value that a key had.')))
    .argument('<KEY>')
    .option('--namespace <NAME>', 'the namespace of the key', 'default')
    .option('--json', 'print all of its concurrent values as JSON')
    .action(async (target: string, key: string, flags) =>
      (await import('./backup-get.ts')).get(target, key, flags, dependencies),
    );

  atTime(
    reading(
      addClientOptions(
        command(
          'drill',
          'prove that the backup restores',
          'Restores everything into a new cluster on this machine, reads each key there, says how long it took, and removes the cluster.',
        ),
      ),
    ),
  )
    .option('--compare', 'also compare with the running cluster, for the keys that have not changed since')
    .action(async (target: string, flags) => (await import('./drill.ts')).drill(target, flags, dependencies));
}

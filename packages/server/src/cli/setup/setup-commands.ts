// Defines the `init`, `add-node`, `render` and `secret` commands.

import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { formatExamples } from '../input/options.ts';

const NODES_PER_HOST = [
  '--nodes-per-host <N>',
  'nodes per machine, installed by one script; use about two for every three cores (default: 1)',
] as const;
const FIRST_PORT = [
  '--base-port <PORT>',
  'the first HTTPS port of each machine; peer ports are 1000 higher, and Redis ports 3000 higher (default: 8001, or the base port of the existing cluster)',
] as const;

export function addSetupCommands(root: Command, dependencies: Dependencies): void {
  root
    .command('init')
    .argument('[FOLDER]', 'the output directory', '.')
    .summary('generate the configuration of a new, secure cluster')
    .description(
      'Generates the configuration of a new cluster with access control. With --host, creates a directory for each node with its certificate, settings and systemd unit, and enables TLS on all connections. Without --host, configures a single local node and prints the admin token. Fails if any output file already exists.',
    )
    .option(
      '--host <REGION[/ZONE]=HOST>',
      'the region of a machine, and the host name or address that its peers connect to; repeat for each machine',
      (host, hosts: string[] | undefined) => [...(hosts ?? []), host],
    )
    .option(...NODES_PER_HOST)
    .option(...FIRST_PORT)
    .option(
      '--backup <URL>',
      'the target of an encrypted, continuous backup: s3://BUCKET/PREFIX, or a shared directory as file:///PATH',
    )
    .option(
      '--backup-region <REGION>',
      'the region of the cluster in which the target is, for namespaces with a residency',
    )
    .option('--backup-endpoint <URL>', 'the endpoint of S3-compatible storage (default: Amazon S3)')
    .option(
      '--backup-credentials <FILE>',
      'a file in the format of ~/.aws/credentials, copied to each node (default: the AWS role of the machine)',
    )
    .option('--alert-webhook <URL>', 'the webhook that receives alerts')
    .option('--json', 'print the paths and the token as JSON')
    .addHelpText(
      'after',
      formatExamples(
        'meridian init shop && cd shop && meridian serve',
        'meridian init shop --host us=10.0.1.1 --host eu=10.1.1.1 --host ap=10.2.1.1 --backup s3://shop',
      ),
    )
    .action(async (directory: string, flags) => (await import('./init.ts')).init(directory, flags, dependencies));

  root
    .command('add-node')
    .argument('<REGION[/ZONE]=HOST...>', 'the machines that will run the new nodes')
    .summary('add nodes to the cluster configuration')
    .description(
      'Adds nodes to a cluster file created by "init --host", and generates their directories. Keeps a copy of the previous cluster file.',
    )
    .option('--folder <FOLDER>', 'the cluster directory', '.')
    .option(...NODES_PER_HOST)
    .option(...FIRST_PORT)
    .option('--json', 'print the new nodes as JSON')
    .addHelpText(
      'after',
      formatExamples('meridian add-node us-east=10.0.1.2', 'meridian add-node sa-east/a=10.3.1.1 --nodes-per-host 4'),
    )
    .action(async (hosts: string[], flags) => (await import('./add-node.ts')).addNode(hosts, flags, dependencies));

  root
    .command('render')
    .summary('regenerate node directories from the cluster configuration')
    .description(
      'Regenerates every node directory from the top-level files of a cluster directory created by "init --host". Renews certificates that expire within 90 days or no longer match the node address, and records which stores have joined or left. Safe to run repeatedly.',
    )
    .option('--folder <FOLDER>', 'the cluster directory', '.')
    .option('--json', 'print the files that were written as JSON')
    .addHelpText('after', formatExamples('meridian render', 'meridian render --folder shop'))
    .action(async (flags) => (await import('./render-directories.ts')).renderDirectories(flags, dependencies));

  root
    .command('secret')
    .argument('[FILE]', 'the output file; with --token, the default is admin.token', 'cluster.secret')
    .summary('create the shared secret of a cluster, or its first token')
    .description('Writes a new random secret to a file that only this user can read. Fails if the file exists.')
    .option('--token', 'generate an admin token instead, for enabling access control')
    .addHelpText(
      'after',
      formatExamples('meridian secret', 'meridian secret /etc/meridian/shop.secret', 'meridian secret --token'),
    )
    .action(async (file: string, flags) => (await import('./secret.ts')).secret(file, flags, dependencies));
}

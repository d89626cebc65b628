import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { examples } from '../input/options.ts';

const NODES_PER_HOST = [
  '--nodes-per-host <N>',
  'for machines with many cores: about two nodes for three cores, which one script installs (default: 1)',
] as const;
const FIRST_PORT = [
  '--base-port <PORT>',
  'the first HTTPS port of each machine; peers use 1000 more, Redis clients 3000 more (default: 8001, or that of the cluster)',
] as const;

export function addSetupCommands(root: Command, dependencies: Dependencies): void {
  root
    .command('init')
    .argument('[FOLDER]', 'where to write the files', '.')
    .summary('generate the configuration of a new, secure cluster')
    .description(
      'Writes the files of a new cluster with access control. With --host, each node gets a folder with its certificate, its settings and a systemd unit, and all links are encrypted. Without it, the cluster has one node on this machine, and the token of its administrator is printed. Fails if one of the files exists.',
    )
    .option(
      '--host <REGION[/ZONE]=HOST>',
      'a machine, by the name or address at which the others reach it; give it once for each',
      (host, hosts: string[] | undefined) => [...(hosts ?? []), host],
    )
    .option(...NODES_PER_HOST)
    .option(...FIRST_PORT)
    .option(
      '--backup <URL>',
      'keep an encrypted, continuous backup there: s3://BUCKET/FOLDER, or a shared file:///FOLDER',
    )
    .option('--backup-endpoint <URL>', "of storage other than Amazon's")
    .option(
      '--backup-credentials <FILE>',
      'a file like ~/.aws/credentials, which each node gets (default: the role of its machine)',
    )
    .option('--alert-webhook <URL>', 'where the nodes send alerts')
    .option('--json', 'print the paths and the token as JSON')
    .addHelpText(
      'after',
      examples(
        'meridian init shop && cd shop && meridian serve',
        'meridian init shop --host us=10.0.1.1 --host eu=10.1.1.1 --host ap=10.2.1.1 --backup s3://shop',
      ),
    )
    .action(async (folder: string, flags) => (await import('./init.ts')).init(folder, flags, dependencies));

  root
    .command('add-node')
    .argument('<REGION[/ZONE]=HOST...>', 'the machines of the new nodes')
    .summary('add nodes to the cluster configuration')
    .description(
      'Adds nodes to the cluster file that "init --host" has written, and makes their folders. It keeps a copy of the former file.',
    )
    .option('--folder <FOLDER>', 'the folder of the cluster', '.')
    .option(...NODES_PER_HOST)
    .option(...FIRST_PORT)
    .option('--json', 'print the new nodes as JSON')
    .addHelpText(
      'after',
      examples('meridian add-node us-east=10.0.1.2', 'meridian add-node sa-east/a=10.3.1.1 --nodes-per-host 4'),
    )
    .action(async (hosts: string[], flags) => (await import('./add-node.ts')).addNode(hosts, flags, dependencies));

  root
    .command('render')
    .summary('regenerate node directories from the cluster configuration')
    .description(
      'Rebuilds the folder of every node from the files at the top of the folder that "init --host" has written. It renews certificates that end within 90 days or no longer fit the address, and records which stores have joined or left. It can be repeated.',
    )
    .option('--folder <FOLDER>', 'the folder of the cluster', '.')
    .option('--json', 'print the files that were written as JSON')
    .addHelpText('after', examples('meridian render', 'meridian render --folder shop'))
    .action(async (flags) => (await import('./render-folders.ts')).renderFolders(flags, dependencies));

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
    .action(async (file: string, flags) => (await import('./secret.ts')).secret(file, flags, dependencies));
}

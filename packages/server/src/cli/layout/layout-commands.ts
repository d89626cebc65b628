import type { Command } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, examples } from '../input/options.ts';

export function addLayoutCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('layout')
    .summary('add, remove, rebalance and retire stores')
    .description(
      'Shows the layout that the nodes agreed on, says what another one would move, changes to it, and retires stores that are lost.',
    )
    .addHelpText(
      'after',
      examples('meridian layout show', 'meridian layout plan cluster.yaml', 'meridian layout retire eu-1'),
    );
  const command = (name: string, summary: string, description: string): Command =>
    addClientOptions(group.command(name).summary(summary).description(description));

  command('show', 'show the layout', 'Shows the stores of the layout that the nodes agreed on, and its version.')
    .addHelpText('after', examples('meridian layout show', 'meridian layout show --json'))
    .action(async (flags) => (await import('./layout.ts')).show(flags, dependencies));

  command(
    'plan',
    'say what a changed cluster file would move',
    'Says which data a changed cluster file would move, how long that takes, and which keys get fewer replicas. Without a file, what would even out the stores of each region. Changes nothing. An impossible change is refused with the reason.',
  )
    .argument('[FILE]', 'the changed cluster file')
    .addHelpText('after', examples('meridian layout plan cluster.yaml', 'meridian layout plan cluster.yaml --json'))
    .action(async (file: string | undefined, flags) => (await import('./layout.ts')).plan(file, flags, dependencies));

  command(
    'apply',
    'change to the layout of a changed cluster file',
    'Shows what a changed cluster file would move, asks, and changes the layout while the cluster runs. Start the new nodes with the changed file first. Without a file, evens out the stores of each region. Returns when all stores have the new layout. If it is interrupted, the change continues.',
  )
    .argument('[FILE]', 'the changed cluster file')
    .option('--yes', 'do not ask')
    .addHelpText('after', examples('meridian layout apply cluster.yaml', 'meridian layout apply --yes'))
    .action(async (file: string | undefined, flags) =>
      (await import('./apply-layout.ts')).apply(file, flags, dependencies),
    );

  const actions = [
    ['pause', 'pause the change of the layout', 'Pauses the change of the layout. Requests are still served.'],
    ['resume', 'resume a paused change', 'Resumes the change of the layout.'],
    ['cancel', 'go back to the former layout', 'Cancels the change of the layout, and goes back to the former one.'],
  ] as const;
  for (const [action, summary, description] of actions)
    command(action, summary, description)
      .addHelpText('after', examples(`meridian layout ${action}`))
      .action(async (flags) => (await import('./layout.ts')).steer(action, flags, dependencies));

  command(
    'retire',
    'continue without a lost store',
    'Retires a store that is lost. The others then remove deleted data without waiting for it. Writes that only this store has are missing until it comes back. If it does, it is filled again.',
  )
    .argument('<STORE>', 'its name, from "meridian layout show"')
    .option('--yes', 'do not ask')
    .addHelpText('after', examples('meridian layout retire eu-1', 'meridian layout retire eu-1 --yes'))
    .action(async (store: string, flags) => (await import('./layout.ts')).retire(store, flags, dependencies));

  command(
    'accept-loss',
    'continue after most replicas lost their data',
    'Accepts the loss that "meridian status" reports. The refused strong keys are served again as they have survived, and get versions above the lost ones. Also run it after you have put all disks back from older copies, which no node can notice: if no loss is known, it raises the versions in all strong namespaces. Revoked tokens may work again.',
  )
    .option('--yes', 'do not ask')
    .addHelpText('after', examples('meridian layout accept-loss'))
    .action(async (flags) => (await import('./layout.ts')).acceptLoss(flags, dependencies));

  command(
    'start-alone',
    'let the first node of a new cluster serve alone',
    'Lets one node serve before it has met a peer, in a new or renamed cluster. If an empty node belongs to a cluster that has data, repair its network instead: alone, it reports existing keys as missing.',
  )
    .option('--yes', 'do not ask')
    .addHelpText('after', examples('meridian layout start-alone --endpoint http://127.0.0.1:8001'))
    .action(async (flags) => (await import('./layout.ts')).startAlone(flags, dependencies));
}

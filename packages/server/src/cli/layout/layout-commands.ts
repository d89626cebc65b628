// Defines the `meridian layout` commands.

import { type Command, Option } from 'commander';
import type { Dependencies } from '../dependencies.ts';
import { addClientOptions, formatExamples } from '../input/options.ts';

const votersOption = (): Option =>
  new Option(
    '--voters <WHICH>',
    'the stores that vote on metadata. With "balanced", no region has half of the votes. Without a file, only the voters change',
  ).choices(['balanced', 'all']);

export function addLayoutCommands(root: Command, dependencies: Dependencies): void {
  const group = root
    .command('layout')
    .summary('add, remove, rebalance and retire stores')
    .description('Shows the agreed layout, plans and applies layout changes, and retires lost stores.')
    .addHelpText(
      'after',
      formatExamples('meridian layout show', 'meridian layout plan cluster.yaml', 'meridian layout retire eu-1'),
    );
  const command = (name: string, summary: string, description: string): Command =>
    addClientOptions(group.command(name).summary(summary).description(description));

  command('show', 'show the layout', 'Shows the stores and version of the agreed layout.')
    .addHelpText('after', formatExamples('meridian layout show', 'meridian layout show --json'))
    .action(async (flags) => (await import('./layout.ts')).show(flags, dependencies));

  command(
    'plan',
    'preview a layout change',
    'Shows which data a changed cluster file would move, the estimated duration, and which keys lose replicas. Without a file, plans a rebalance of each region. Changes nothing. An impossible change is rejected with the reason.',
  )
    .argument('[FILE]', 'the changed cluster file')
    .addOption(votersOption())
    .addHelpText(
      'after',
      formatExamples('meridian layout plan cluster.yaml', 'meridian layout plan cluster.yaml --json'),
    )
    .action(async (file: string | undefined, flags) => (await import('./layout.ts')).plan(file, flags, dependencies));

  command(
    'apply',
    'apply a changed cluster file',
    'Shows the plan, asks for confirmation, and changes the layout online. Start any new nodes with the changed file first. Without a file, rebalances each region. Returns when all stores have the new layout. The change continues if the command is interrupted.',
  )
    .argument('[FILE]', 'the changed cluster file')
    .addOption(votersOption())
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian layout apply cluster.yaml', 'meridian layout apply --yes'))
    .action(async (file: string | undefined, flags) =>
      (await import('./apply-layout.ts')).apply(file, flags, dependencies),
    );

  const actions = [
    ['pause', 'pause the layout change', 'Pauses the layout change. Requests are still served.'],
    ['resume', 'resume a paused change', 'Resumes the layout change.'],
    ['cancel', 'revert to the previous layout', 'Cancels the layout change, and reverts to the previous layout.'],
  ] as const;
  for (const [action, summary, description] of actions)
    command(action, summary, description)
      .addHelpText('after', formatExamples(`meridian layout ${action}`))
      .action(async (flags) => (await import('./layout.ts')).controlLayoutChange(action, flags, dependencies));

  command(
    'retire',
    'continue without a lost store',
    'Retires a lost store, so that the other stores can remove tombstones without waiting for it. Its unreplicated writes are missing until it returns. If it returns, it copies its keys from the other replicas again.',
  )
    .argument('<STORE>', 'the store name, from "meridian layout show"')
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian layout retire eu-1', 'meridian layout retire eu-1 --yes'))
    .action(async (store: string, flags) => (await import('./layout.ts')).retire(store, flags, dependencies));

  command(
    'refill',
    'copy lost rows back into a store',
    'Makes a store copy its keys from the other replicas again, without deleting its data first. Use it when "meridian status" reports lost rows. If its table "records" was emptied or restored alone, it also removes the keys that all other replicas have deleted. The store counts in no quorum until the copy is complete, so all other stores must be serving.',
  )
    .argument('<STORE>', 'the store name, from "meridian status"')
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian layout refill eu-1'))
    .action(async (store: string, flags) => (await import('./layout.ts')).refill(store, flags, dependencies));

  command(
    'keep-rows',
    'go on with an emptied or restored table',
    'Makes a store use its table "records" again after it was emptied, or restored without the other tables. The store keeps all its rows, even those of deleted keys, and copies newer writes from other replicas, if there are any. If its keys have other replicas, prefer "meridian layout refill".',
  )
    .argument('<STORE>', 'the store name, from "meridian status"')
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian layout keep-rows eu-1'))
    .action(async (store: string, flags) => (await import('./layout.ts')).keepRows(store, flags, dependencies));

  command(
    'drop-restored',
    'erase deleted keys that came back in a store',
    'Repairs a store that got old rows back. It shows the keys that all other replicas lack, erases them, and copies newer writes. Keys that a third replica has are kept. Stores that only this store has reported as incomplete stop being so. If the keys were lost rather than deleted, this erases their last copy: use "meridian layout refill" on the store that lacks them instead.',
  )
    .argument('<STORE>', 'the store that has the old rows, from "meridian status"')
    .option('--dry-run', 'only show what would be erased')
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText(
      'after',
      formatExamples('meridian layout drop-restored us-1 --dry-run', 'meridian layout drop-restored us-1'),
    )
    .action(async (store: string, flags) =>
      (await import('./drop-restored.ts')).dropRestored(store, flags, dependencies),
    );

  command(
    'accept-loss',
    'continue after most replicas lost their data',
    'Accepts the data loss that "meridian status" reports. The affected strong keys are served again with their surviving values, and new versions exceed the lost ones. Also run it after rolling back all disks to older copies, which nodes cannot detect: with no known loss, it raises the versions in all strong namespaces. In a single-store cluster, it also lets a fenced store (state shut-out) serve again. Revoked tokens may become valid again.',
  )
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian layout accept-loss'))
    .action(async (flags) => (await import('./layout.ts')).acceptLoss(flags, dependencies));

  command(
    'start-alone',
    'let the first node of a new cluster serve alone',
    'Lets a node of a new cluster serve before it reaches a peer. If an empty node belongs to a cluster that has data, repair its network instead: alone, it reports existing keys as missing.',
  )
    .option('--yes', 'skip the confirmation prompt')
    .addHelpText('after', formatExamples('meridian layout start-alone --endpoint http://127.0.0.1:8001'))
    .action(async (flags) => (await import('./layout.ts')).startAlone(flags, dependencies));
}

// Defines the `meridian serve` command.

import type { Command } from 'commander';
import { settingsOfScope } from '../../config/settings.ts';
import type { Dependencies } from '../dependencies.ts';
import { addSettings, dotenvOption, formatExamples } from '../input/options.ts';

export function addServeCommand(root: Command, dependencies: Dependencies): void {
  const serve = root
    .command('serve')
    .summary('run one node')
    .description('Runs one node of the cluster that a cluster file describes, until SIGTERM or Ctrl-C.');
  addSettings(serve, settingsOfScope('node'))
    .addOption(dotenvOption())
    .addHelpText(
      'after',
      formatExamples(
        'meridian serve --cluster cluster.yaml --node us-1',
        'MERIDIAN_LOG_LEVEL=debug meridian serve --node eu-1',
      ),
    )
    .action(async (flags) => (await import('./serve.ts')).serve(flags, dependencies));
}

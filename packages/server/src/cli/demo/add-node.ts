import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printLine, styles } from '../output/print.ts';
import { type AddedNode, type ControlChannelInfo, readControlFile, requestNewNode } from './control.ts';
import { possibleDataDirs } from './data-dir.ts';
import { LOCK_FILE } from './own-files.ts';
import { cliCommandName, type Suggestion, suggestionLines } from './welcome.ts';

interface Flags {
  readonly dataDir?: string;
  readonly basePort?: string;
}

/** Implements `meridian demo add-node`: asks the running demo to add a node, and prints how to move keys to it. */
export async function addNode(region: string | undefined, flags: Flags, dependencies: Dependencies): Promise<void> {
  const control = findDemo(flags, dependencies);
  const { out } = styles(dependencies);
  if (dependencies.stderr.isTTY) dependencies.stderr.write('Adding a node. This takes up to a minute.\n');
  const added = await requestNewNode(control, region);
  const lines = [
    `${out('bold', added.node)} has joined the demo at ${out('cyan', added.url)}.`,
    'The node gets almost no keys until you rebalance. If the demo has no keys, write some first.',
    '',
    ...suggestionLines(nextSteps(added, cliCommandName(dependencies.selfCommand)), out),
  ];
  await printLine(dependencies.stdout, lines.join('\n'));
}

function nextSteps({ endpoint, isSecure }: AddedNode, command: string): readonly Suggestion[] {
  const flag = endpoint === 'http://127.0.0.1:8001' ? '' : ` --endpoint ${endpoint}`;
  const plan = isSecure ? `${command} layout plan${flag}` : `curl -X POST ${endpoint}/admin/rebalance`;
  return [
    ['see how many keys would move', plan],
    ['move them, while the console shows the progress', `${command} layout apply --yes${flag}`],
  ];
}

/** Finds the running demo, and returns its control file: the port and token with which it accepts requests. */
function findDemo(flags: Flags, dependencies: Dependencies): ControlChannelInfo {
  const directories = possibleDataDirs(flags, dependencies);
  const running = directories.filter((directory) => isLocked(join(directory, LOCK_FILE), dependencies));
  if (running.length === 0)
    throw new CommandFailure(
      EXIT.usage,
      `No demo runs in ${directories[0]}. Start one with "meridian demo", or name its directory with --data-dir.`,
    );
  const ready = running.flatMap((directory) => readControlFile(directory) ?? []);
  if (ready.length === 0) throw new CommandFailure(EXIT.failed, 'The demo is not ready. Wait until it prints "ready".');
  const { basePort } = settingsFor(['basePort'], flags, dependencies);
  const [onlyDemo] = ready.length === 1 && flags.basePort === undefined ? ready : [];
  const chosenDemo = onlyDemo ?? ready.find((control) => control.basePort === basePort);
  if (chosenDemo) return chosenDemo;
  const choices = ready.map((control) => `--base-port ${control.basePort}`).join(' or ');
  throw new CommandFailure(
    EXIT.usage,
    `No demo here has the base port ${basePort}. Use ${choices}, or another --data-dir.`,
  );
}

/**
 * Whether a running demo holds this lock file. The control file alone would not prove that a demo is running,
 * because a killed demo leaves it behind.
 */
function isLocked(path: string, { lockFile }: Dependencies): boolean {
  if (!existsSync(path)) return false;
  const lock = lockFile(path);
  lock?.release();
  return lock === undefined;
}

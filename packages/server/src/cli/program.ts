import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { escapeControls } from '@meridian/core/base/control-characters';
import { Command, CommanderError } from 'commander';
import { addRoleCommands, addTokenCommands } from './access/access-commands.ts';
import { addBackupCommands } from './backup/backup-commands.ts';
import { addBenchCommand } from './bench/bench-command.ts';
import { addDemoCommand } from './demo/demo-command.ts';
import type { Dependencies } from './dependencies.ts';
import { CommandFailure, EXIT, EXIT_CODES_HELP, exitCodeOf } from './exit-codes.ts';
import { failureText } from './failure-text.ts';
import { groupCommands, HELP_COMMAND, HELP_LAYOUT } from './help.ts';
import { addEditCommands } from './keys/edit-commands.ts';
import { addKeyCommands } from './keys/key-commands.ts';
import { addTransactionCommand } from './keys/transaction-command.ts';
import { checkCommands, flagHint } from './known-commands.ts';
import { addLayoutCommands } from './layout/layout-commands.ts';
import { addNamespaceCommands } from './namespaces/namespace-commands.ts';
import { addOperatorCommands } from './operator/operator-commands.ts';
import { flushAndGetError, trackOutputErrors } from './output/broken-outputs.ts';
import { styleFor } from './output/style.ts';
import { addRedisCheckCommand } from './redis-check/redis-check-command.ts';
import { addServeCommand } from './serve/serve-command.ts';
import { FILE_NAMES } from './setup/new-files.ts';
import { addSetupCommands } from './setup/setup-commands.ts';
import { addTransferCommands } from './transfer/transfer-commands.ts';

const INTRODUCTION = `Meridian, a geo-distributed key-value store.

Settings come from flags, then MERIDIAN_* variables, then meridian.yaml.`;

const EPILOGUE = `
First steps:
  $ meridian demo                        start three regions on this machine
  $ meridian put cart:7 '{"items":3}'    write to the first region, on port 8001
  $ meridian get cart:7 --endpoint http://127.0.0.1:8003
  $ meridian status                      show regions, round trips and lag

${EXIT_CODES_HELP}`;

/** Builds the command-line program. Each command imports its code only when it runs, so that `--help` is fast. */
export function program(dependencies: Dependencies, isJson = false): Command {
  const root: Command = new Command('meridian')
    .description(INTRODUCTION)
    .version(dependencies.version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(...HELP_COMMAND)
    .addHelpText('after', EPILOGUE)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => void dependencies.stdout.write(text),
      writeErr: (text) => void dependencies.stderr.write(text),
      outputError: (text, write) => write(failureText(new CommandFailure(EXIT.usage, usageLine(text, root)), isJson)),
      getOutHelpWidth: () => Math.min(100, dependencies.stdout.columns ?? 80),
      getErrHelpWidth: () => Math.min(100, dependencies.stderr.columns ?? 80),
      getOutHasColors: () => styleFor(dependencies.stdout, dependencies.env)('bold', '') !== '',
      getErrHasColors: () => styleFor(dependencies.stderr, dependencies.env)('bold', '') !== '',
    })
    .configureHelp({
      ...HELP_LAYOUT,
      minWidthToWrap: 20,
      styleTitle: (text) => styleFor(dependencies.stdout, dependencies.env)('bold', text),
      styleCommandText: (text) => styleFor(dependencies.stdout, dependencies.env)('cyan', text),
      styleSubcommandText: (text) => styleFor(dependencies.stdout, dependencies.env)('cyan', text),
      styleOptionText: (text) => styleFor(dependencies.stdout, dependencies.env)('cyan', text),
    });
  root.hook('preAction', async (_root, command) => {
    const { dotenv } = command.opts<{ dotenv?: string }>();
    // In place, so that the drivers of databases and backups see the variables too.
    if (dotenv !== undefined)
      (await import('../config/dotenv-file.ts')).loadDotenvFile(
        dotenv,
        dependencies.workingDirectory,
        dependencies.env,
      );
    if (command.options.some(({ long }) => long === '--endpoint') && hasClusterFile(dependencies))
      await (await import('./connection/choose-node.ts')).chooseNode(command, dependencies);
  });
  addDemoCommand(root, dependencies);
  addServeCommand(root, dependencies);
  addSetupCommands(root, dependencies);
  addRedisCheckCommand(root, dependencies);
  addKeyCommands(root, dependencies);
  addTransferCommands(root, dependencies);
  addEditCommands(root, dependencies);
  addTransactionCommand(root, dependencies);
  addNamespaceCommands(root, dependencies);
  addOperatorCommands(root, dependencies);
  addBenchCommand(root, dependencies);
  addLayoutCommands(root, dependencies);
  addTokenCommands(root, dependencies);
  addRoleCommands(root, dependencies);
  addBackupCommands(root, dependencies);
  groupCommands(root);
  return root;
}

/**
 * Runs one command line and resolves with its exit code. `argv` excludes the executable and the
 * script. An error is printed to stderr as one line.
 */
export async function run(argv: readonly string[], dependencies: Dependencies): Promise<number> {
  const { stdout, stderr } = dependencies;
  for (const output of [stdout, stderr]) trackOutputErrors(output);
  const isJson = asksForJson(argv);
  try {
    const root = program(dependencies, isJson);
    // Treat `help X` as `X --help`, and check the command names before Commander does. For an unknown name, Commander
    // would print the general help, or make a poor suggestion, such as `get` for `set`.
    const line = argv[0] === 'help' ? [...argv.slice(1), '--help'] : [...argv];
    checkCommands(root, line);
    await root.parseAsync(line, { from: 'user' });
    const outputError = await flushAndGetError(stdout);
    if (outputError)
      throw new CommandFailure(
        EXIT.failed,
        `Cannot write to standard output (${outputError.code}), so the output is incomplete. Check the file or pipe that receives it.`,
      );
    return EXIT.done;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.done : EXIT.usage;
    stderr.write(failureText(error, isJson, hasClusterFile(dependencies)));
    if (isTracing(dependencies) && error instanceof Error) stderr.write(escapeControls(`${error.stack}\n`));
    return exitCodeOf(error);
  }
}

/** Scans the raw arguments, so that parse errors are printed as JSON too. */
function asksForJson(argv: readonly string[]): boolean {
  const end = argv.indexOf('--');
  return (end < 0 ? argv : argv.slice(0, end)).includes('--json');
}

/** Commander's message for an invalid command line, on one line. */
function usageLine(text: string, root: Command): string {
  const line = text
    .trimEnd()
    .replace(/^error: /, '')
    .replaceAll(/\s*\n\s*/g, ' ');
  return line + flagHint(root, line);
}

function hasClusterFile({ workingDirectory: directory }: Dependencies): boolean {
  return existsSync(join(directory, FILE_NAMES.cluster));
}

function isTracing({ env }: Dependencies): boolean {
  return env.MERIDIAN_LOG_LEVEL === 'debug' || env.MERIDIAN_LOG_LEVEL === 'trace';
}

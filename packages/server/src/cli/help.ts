// Groups and orders the commands and options in the output of `--help`, which the library Commander generates.

import { type Command, Help, type HelpConfiguration } from 'commander';
import { CONNECTION_OPTIONS_HEADING, REQUEST_OPTIONS_HEADING } from './input/options.ts';

/** The top-level commands grouped by task, in the order in which `--help` lists them. */
const TASKS: Readonly<Record<string, readonly string[]>> = {
  'Get started:': ['demo', 'wan', 'help'],
  'Read and write keys:': ['get', 'put', 'delete', 'list', 'watch', 'increment', 'merge', 'touch', 'transaction'],
  'Manage data:': ['namespace', 'import', 'export', 'backup', 'erase', 'redis-check'],
  'Set up a cluster:': ['init', 'add-node', 'render', 'secret', 'serve'],
  'Operate a cluster:': ['status', 'inspect', 'doctor', 'layout', 'upgrade', 'bench'],
  'Control access:': ['token', 'role'],
};

/** The order of headings in `--help`. Unlisted headings, such as that of a command's own options, come first. */
const HEADINGS = [...Object.keys(TASKS), REQUEST_OPTIONS_HEADING, CONNECTION_OPTIONS_HEADING];
const COMMANDS = Object.values(TASKS).flat();
const LAST_OPTIONS = ['json', 'help'];

export const HELP_COMMAND = ['help [command]', 'print help about a command'] as const;

const defaultHelp = new Help();

/** Sorts and shortens the lists in `--help`. By default, Commander prints everything in definition order. */
export const HELP_LAYOUT: HelpConfiguration = {
  groupItems: (all, visible, groupOf) =>
    new Map(inOrder([...defaultHelp.groupItems(all, visible, groupOf)], HEADINGS, ([heading]) => heading)),
  visibleCommands: (command) =>
    inOrder(defaultHelp.visibleCommands(command), command.parent ? [] : COMMANDS, (one) => one.name()),
  visibleOptions: (command) => inOrder(defaultHelp.visibleOptions(command), LAST_OPTIONS, (option) => option.name()),
  // List the top-level commands without their arguments, which would take half of each line.
  subcommandTerm: (command) =>
    command.parent?.parent ? defaultHelp.subcommandTerm(command) : [command.name(), ...command.aliases()].join('|'),
};

/** Puts each top-level command under its heading from `TASKS`. Call this after all commands have been added. */
export function groupCommands(root: Command): void {
  // Subcommands have inherited the root's `help` command, and would show it under the root's heading. The root therefore gets a new one.
  root.helpCommand(...HELP_COMMAND);
  for (const command of defaultHelp.visibleCommands(root))
    for (const [heading, names] of Object.entries(TASKS))
      if (names.includes(command.name())) command.helpGroup(heading);
}

/** Items that are not in `order` come first, in their original order. */
function inOrder<Item>(items: readonly Item[], order: readonly string[], nameOf: (item: Item) => string): Item[] {
  return items.toSorted((one, other) => order.indexOf(nameOf(one)) - order.indexOf(nameOf(other)));
}

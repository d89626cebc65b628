// Detects unknown commands and mistyped flags, and suggests what the user may have meant.

import { findClosestWord } from '@meridian/core/base/nearest';
import type { Command } from 'commander';
import { CommandFailure, EXIT } from './exit-codes.ts';

/**
 * Each line lists synonyms from Redis, etcd, Consul, DynamoDB and Unix. If the user types one of them, the Meridian
 * command on the same line is suggested.
 */
const SYNONYMS: readonly (readonly string[])[] = [
  'put set create add new insert write store mset setex setnx put-item',
  'get show read describe fetch cat mget exists ttl get-item',
  'increment incr incrby decr decrby decrement count',
  'touch expire pexpire persist renew',
  'merge update patch hset update-item',
  'transaction transact txn tx multi exec transact-write-items',
  'delete drop revoke del rm remove unset unlink destroy delete-item',
  'list ls scan keys find query range',
  'namespace database db table bucket select use flushdb flushall',
  'status info ping health members',
  'export backup dump save snapshot',
  'import load restore',
  'demo start run up',
  'serve server daemon',
  'token auth login user users',
  'watch subscribe psubscribe tail follow monitor',
  'bench benchmark perf stress ycsb',
  // The CLI has no equivalent command. The word is listed so that no similarly spelled command is suggested.
  'publish',
].map((line) => line.split(' '));

/** A longer list of suggestions would not help. */
const SUGGESTIONS_MAX = 4;

/** @throws CommandFailure if the command line names a command that does not exist */
export function checkCommands(root: Command, argv: readonly string[]): void {
  let command = root;
  for (const name of argv) {
    if (name.startsWith('-') || command.commands.length === 0) return;
    const found = subcommand(command, name);
    if (!found) throw unknownCommand(name, command, root);
    command = found;
  }
}

/**
 * A hint to append to Commander's `message` if a flag was written with one dash or none. Commander
 * makes suggestions only for flags with two dashes.
 */
export function flagHint(command: Command, message: string): string {
  const inner = subcommand(command, command.args[0] ?? '');
  if (inner) return flagHint(inner, message);
  const flags = flagsOf(command);
  const word = message.startsWith('too many arguments')
    ? command.args[command.registeredArguments.length]
    : /^unknown option '-(\w[\w-]*)/.exec(message)?.[1];
  if (!word) return '';
  const suggestedFlags =
    word.length === 1 ? flags.filter((flag) => flag.startsWith(word)) : [findClosestWord(word, flags) ?? []].flat();
  return didYouMean(suggestedFlags.map((flag) => `--${flag}`));
}

function unknownCommand(name: string, parent: Command, root: Command): CommandFailure {
  return new CommandFailure(EXIT.usage, `unknown command '${name}'${commandHint(name.toLowerCase(), parent, root)}`);
}

function commandHint(word: string, parent: Command, root: Command): string {
  const names = parent.commands.map((command) => command.name());
  const synonyms = SYNONYMS.find((words) => words.includes(word));
  const suggestion = synonyms ? names.find((known) => synonyms.includes(known)) : findClosestWord(word, names);
  if (suggestion !== undefined) {
    const nestedMatches = parent.commands.flatMap((command) => commandsNamed(word, command));
    return didYouMean([suggestion]) + (nestedMatches.length > 0 ? ` There is also ${nestedMatches.join(' or ')}.` : '');
  }
  const withFlag = withAllSubcommands(parent).filter((command) => flagsOf(command).includes(word));
  return (
    didYouMean(commandsNamed(word, root)) || didYouMean(withFlag.map((command) => `"${pathOf(command)} --${word}"`))
  );
}

function commandsNamed(word: string, under: Command): readonly string[] {
  return withAllSubcommands(under)
    .filter((command) => subcommand(command, word))
    .map((command) => `"${pathOf(command)} ${word}"`);
}

function didYouMean(all: readonly string[]): string {
  return all.length === 0 || all.length > SUGGESTIONS_MAX ? '' : ` (Did you mean ${all.join(' or ')}?)`;
}

function subcommand({ commands }: Command, name: string): Command | undefined {
  return commands.find((one) => one.name() === name || one.aliases().includes(name));
}

function withAllSubcommands(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(withAllSubcommands)];
}

function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}

/** The names of the flags that the help shows, without their dashes. */
function flagsOf(command: Command): readonly string[] {
  return command
    .createHelp()
    .visibleOptions(command)
    .map((option) => option.name());
}

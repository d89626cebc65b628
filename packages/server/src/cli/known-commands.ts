import { nearest } from '@meridian/core/base/nearest';
import type { Command } from 'commander';
import { CommandFailure, EXIT } from './exit-codes.ts';

/** Words of Redis, etcd, Consul, DynamoDB and Unix for the same thing. Some of each line are commands here, and are suggested. */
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
  // There is nothing like this.
  'publish',
].map((line) => line.split(' '));

/** @throws CommandFailure if the command line names a command that does not exist */
export function checkCommands(root: Command, argv: readonly string[]): void {
  let command = root;
  for (const name of argv) {
    if (name.startsWith('-') || command.commands.length === 0) return;
    const found = command.commands.find((one) => one.name() === name || one.aliases().includes(name));
    if (!found) throw unknownCommand(name, command);
    command = found;
  }
}

function unknownCommand(name: string, { commands }: Command): CommandFailure {
  const names = commands.map((command) => command.name());
  const synonyms = SYNONYMS.find((words) => words.includes(name.toLowerCase()));
  const meant = synonyms ? names.find((known) => synonyms.includes(known)) : nearest(name, names);
  const hint = meant === undefined ? '' : ` (Did you mean ${meant}?)`;
  return new CommandFailure(EXIT.usage, `unknown command '${name}'${hint}`);
}

// The table of all Redis commands that Meridian supports, and the lookup of an incoming command in it.

import { KeyMap } from '@meridian/core/base/key-map';
import type { Client } from '../client.ts';
import { CHANNELS } from './channels.ts';
import { type Command, type Commands, wrongArity } from './command.ts';
import { CONNECTION } from './connection.ts';
import { COUNTERS } from './counters.ts';
import { HASHES } from './hashes.ts';
import { KEYS } from './keys.ts';
import { LISTINGS } from './listings.ts';
import { scripts } from './scripts.ts';
import { serverCommands } from './server.ts';
import { SETS } from './sets.ts';
import { STRINGS } from './strings.ts';
import { transactions } from './transactions.ts';
import { TTLS } from './ttls.ts';
import { checkSubcommand, NO_MODULES, reject, whyUnsupported } from './unsupported.ts';

/** All commands, by group. `COMMAND`, `meridian redis-check` and the test of docs/guide/redis.md also read this table. */
export const GROUPS: Readonly<Record<string, Commands>> = {
  strings: STRINGS,
  counters: COUNTERS,
  TTLs: TTLS,
  keys: { ...KEYS, ...LISTINGS },
  hashes: HASHES,
  sets: SETS,
  transactions: transactions((client, command) => commandOf(client, command)[1].work(command.slice(1), client)),
  scripts: scripts(commandOf),
  channels: CHANNELS,
  connection: CONNECTION,
  server: serverCommands(() => COMMANDS),
};

export const COMMANDS: ReadonlyMap<string, Command> = new Map(
  Object.values(GROUPS).flatMap((group) => Object.entries(group)),
);

/** The commands by their lower-case and upper-case names, the two spellings that clients use. */
const COMMANDS_BY_SPELLING = new KeyMap<readonly [name: string, command: Command]>();
for (const entry of COMMANDS)
  for (const sentName of [entry[0], entry[0].toUpperCase()]) COMMANDS_BY_SPELLING.set(sentName, entry);

/** Longer than the name of any command. */
const NAME_LENGTH_MAX = 64;

/**
 * Looks up a command and its lower-case name, and checks that the client is logged in and has sent enough arguments.
 * @throws RedisError, MeridianError
 */
export function commandOf(client: Client, words: readonly string[]): readonly [name: string, command: Command] {
  const sentName = (words[0] as string).slice(0, NAME_LENGTH_MAX);
  const entryBySpelling = COMMANDS_BY_SPELLING.get(sentName);
  const name = entryBySpelling?.[0] ?? sentName.toLowerCase();
  const command = entryBySpelling?.[1] ?? COMMANDS.get(name);
  // `keyspace` throws if the client is not logged in.
  if (!command?.isPublic) client.keyspace();
  if (!command) {
    const reason = whyUnsupported(name);
    const metricLabel = reason === NO_MODULES ? 'module' : name;
    throw reject(client, reason ? metricLabel : 'other', reason ?? 'Meridian does not know it', sentName);
  }
  // A negative arity is a minimum: -3 means at least three words.
  if (command.arity < 0 ? words.length < -command.arity : words.length !== command.arity) throw wrongArity(name);
  // Checked here, so that a transaction is rejected while its commands are being queued.
  if (command.subcommands && words.length > 1) checkSubcommand(client, name, command.subcommands, words[1] as string);
  return entryBySpelling ?? [name, command];
}

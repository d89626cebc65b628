// The definition of a Redis command, and helpers that build commands and check their arguments.

import { type Coroutine, mapWithPauses } from '@meridian/core/base/coroutine';
import type { Client } from '../client.ts';
import type { CommandWork } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { RedisError } from '../protocol/replies.ts';
import { parseKey } from '../protocol/values.ts';

export interface Command {
  /** The number of arguments, including the command name. A negative number means at least that many. */
  readonly arity: number;
  /** The key positions (first, last and step), as `COMMAND` reports them to clients. */
  readonly keyPositions: readonly [first: number, last: number, step: number];
  readonly effect: 'readonly' | 'write' | 'none';
  /** For a command such as `CLIENT`, the supported subcommands. */
  readonly subcommands?: readonly string[];
  /** Whether the command may change the client's identity or database. */
  readonly changesKeyspace?: boolean;
  /** Whether the command works without authentication. */
  readonly isPublic?: boolean;
  /**
   * Checks the arguments, and returns the command's *work*: its keys, and the functions that run it. `args` excludes
   * the command name. Returns a coroutine if the command must iterate over an unbounded number of arguments.
   * @throws RedisError, MeridianError
   */
  readonly plan: (args: readonly string[], client: Client) => CommandWork | Coroutine<CommandWork>;
}

/** Commands by lower-case name. */
export type Commands = Readonly<Record<string, Command>>;

/** Plans a single-key command. `args` has the arguments after the key. The arity determines how many there are. */
export type KeyCommandPlanner = (
  space: Keyspace,
  key: string,
  args: readonly [string, string, ...string[]],
) => CommandWork | Coroutine<CommandWork>;

/** A command whose first argument is its only key. */
export function singleKeyCommand(effect: Command['effect'], arity: number, work: KeyCommandPlanner): Command {
  return {
    arity,
    keyPositions: [1, 1, 1],
    effect,
    plan: (args, client) => work(client.keyspace(), parseKey(args[0] as string), args.slice(1) as [string, string]),
  };
}

/** A command whose arguments are all keys, at least one. */
export function multiKeyCommand(
  effect: Command['effect'],
  work: (keys: readonly string[], client: Client) => CommandWork,
): Command {
  function* planForManyKeys(args: readonly string[], client: Client): Coroutine<CommandWork> {
    return work(yield* mapWithPauses(args, parseKey), client);
  }
  return {
    arity: -2,
    keyPositions: [1, -1, 1],
    effect,
    plan: (args, client) => (args.length === 1 ? work(args.map(parseKey), client) : planForManyKeys(args, client)),
  };
}

/** A command that writes, and whose first two arguments are its keys. */
export function twoKeyCommand(
  arity: number,
  work: (client: Client, from: string, to: string, args: readonly string[]) => CommandWork,
): Command {
  return {
    arity,
    keyPositions: [1, 2, 1],
    effect: 'write',
    plan: ([from = '', to = '', ...args], client) => work(client, parseKey(from), parseKey(to), args),
  };
}

export function keylessCommand(arity: number, plan: Command['plan'], effect: Command['effect'] = 'none'): Command {
  return { arity, keyPositions: [0, 0, 0], effect, plan };
}

export function syntaxError(): RedisError {
  return new RedisError('ERR syntax error');
}

export function wrongArity(name: string): RedisError {
  return new RedisError(`ERR wrong number of arguments for '${name}' command`);
}

/**
 * Splits arguments that alternate between names and values.
 * @throws RedisError if the number of arguments is odd
 */
export function splitNamesAndValues(
  command: string,
  args: readonly string[],
): readonly [names: string[], values: string[]] {
  if (args.length % 2 !== 0) throw wrongArity(command);
  return [args.filter((_name, at) => at % 2 === 0), args.filter((_value, at) => at % 2 === 1)];
}

/** Quotes a client's argument, truncated for an error message. */
export function quoted(word: string): string {
  return `'${word.slice(0, 64)}'`;
}

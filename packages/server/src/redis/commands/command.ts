// The definition of a Redis command, and helpers that build commands and check their arguments.

import { type Coroutine, mapWithPauses } from '@meridian/core/base/coroutine';
import type { Client } from '../client.ts';
import type { CommandWork } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { RedisError } from '../protocol/replies.ts';
import { keyOf } from '../protocol/values.ts';

export interface Command {
  /** The number of arguments, including the command name. A negative number means at least that many. */
  readonly arity: number;
  /** The key positions (first, last and step), as `COMMAND` reports them to clients. */
  readonly keys: readonly [first: number, last: number, step: number];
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
  readonly work: (args: readonly string[], client: Client) => CommandWork | Coroutine<CommandWork>;
}

/** Commands by lower-case name. */
export type Commands = Readonly<Record<string, Command>>;

/** Plans a single-key command. `args` has the arguments after the key. The arity determines how many there are. */
export type KeyWork = (
  space: Keyspace,
  key: string,
  args: readonly [string, string, ...string[]],
) => CommandWork | Coroutine<CommandWork>;

/** A command whose first argument is its only key. */
export function onKey(effect: Command['effect'], arity: number, work: KeyWork): Command {
  return {
    arity,
    keys: [1, 1, 1],
    effect,
    work: (args, client) => work(client.keyspace(), keyOf(args[0] as string), args.slice(1) as [string, string]),
  };
}

/** A command whose arguments are all keys, at least one. */
export function onKeys(
  effect: Command['effect'],
  work: (keys: readonly string[], client: Client) => CommandWork,
): Command {
  function* planForManyKeys(args: readonly string[], client: Client): Coroutine<CommandWork> {
    return work(yield* mapWithPauses(args, keyOf), client);
  }
  return {
    arity: -2,
    keys: [1, -1, 1],
    effect,
    work: (args, client) => (args.length === 1 ? work(args.map(keyOf), client) : planForManyKeys(args, client)),
  };
}

/** A command that writes, and whose first two arguments are its keys. */
export function onTwoKeys(
  arity: number,
  work: (client: Client, from: string, to: string, args: readonly string[]) => CommandWork,
): Command {
  return {
    arity,
    keys: [1, 2, 1],
    effect: 'write',
    work: ([from = '', to = '', ...args], client) => work(client, keyOf(from), keyOf(to), args),
  };
}

export function withoutKey(arity: number, work: Command['work'], effect: Command['effect'] = 'none'): Command {
  return { arity, keys: [0, 0, 0], effect, work };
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
export function pairsOf(command: string, args: readonly string[]): readonly [names: string[], values: string[]] {
  if (args.length % 2 !== 0) throw wrongArity(command);
  return [args.filter((_name, at) => at % 2 === 0), args.filter((_value, at) => at % 2 === 1)];
}

/** Quotes a client's argument, truncated for an error message. */
export function quoted(word: string): string {
  return `'${word.slice(0, 64)}'`;
}

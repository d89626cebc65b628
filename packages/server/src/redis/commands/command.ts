import { type Coroutine, mapWithPauses } from '@meridian/core/base/coroutine';
import type { Client } from '../client.ts';
import type { CommandWork } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { RedisError } from '../protocol/replies.ts';
import { keyOf } from '../protocol/values.ts';

export interface Command {
  /** How many words it has, with its name. Negative: at least so many. */
  readonly arity: number;
  /** Where its keys are: first, last, and step, as `COMMAND` tells clients. */
  readonly keys: readonly [first: number, last: number, step: number];
  readonly effect: 'readonly' | 'write' | 'none';
  /** Of a command like `CLIENT`, those that are supported. */
  readonly subcommands?: readonly string[];
  /** It may change who the client is, or its database. */
  readonly changesKeyspace?: boolean;
  /** It works before a login. */
  readonly isPublic?: boolean;
  /** `args`: without its name. It returns steps if it has to go through any number of them. @throws RedisError, MeridianError */
  readonly work: (args: readonly string[], client: Client) => CommandWork | Coroutine<CommandWork>;
}

/** By their names in lower case. */
export type Commands = Readonly<Record<string, Command>>;

/** `args`: those behind the key. The arity says how many are there. */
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
  function* withMany(args: readonly string[], client: Client): Coroutine<CommandWork> {
    return work(yield* mapWithPauses(args, keyOf), client);
  }
  return {
    arity: -2,
    keys: [1, -1, 1],
    effect,
    work: (args, client) => (args.length === 1 ? work(args.map(keyOf), client) : withMany(args, client)),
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

/** Splits arguments that alternate between names and values. @throws RedisError if one is left over */
export function pairsOf(command: string, args: readonly string[]): readonly [names: string[], values: string[]] {
  if (args.length % 2 !== 0) throw wrongArity(command);
  return [args.filter((_name, at) => at % 2 === 0), args.filter((_value, at) => at % 2 === 1)];
}

/** A word of a client, short enough for an error. */
export function quoted(word: string): string {
  return `'${word.slice(0, 64)}'`;
}

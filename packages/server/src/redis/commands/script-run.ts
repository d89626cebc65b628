// Compiles and runs a Lua script, and executes the commands that it sends. The script runs within an *atomic step*: its
// commands change in-memory working copies of the keys, which are committed together. `AttemptAborted` aborts one run
// of the script, for example so that the step can read a further key and run the script again.

import { type Coroutine, toCoroutine } from '@meridian/core/base/coroutine';
import { OptimisticReadDeclined } from '../../node/service/several-keys.ts';
import type { Script, ScriptHost, ScriptLimit, ScriptRunResult } from '../../ports/scripts.ts';
import type { Client } from '../client.ts';
import type { OnCopies } from '../execution/atomic-batch.ts';
import { type CommandWork, runOnCopies } from '../execution/work.ts';
import { AttemptAborted, type WorkingCopies } from '../execution/working-copies.ts';
import { bytesToBinaryString, ReplyOutput } from '../protocol/output.ts';
import { bytesOfCommand, tooLarge } from '../protocol/parser.ts';
import {
  encodeList,
  encodeReply,
  isList,
  OK,
  type Protocol,
  RedisError,
  Rejection,
  type Reply,
  rejection,
  unsupported,
} from '../protocol/replies.ts';
import { type Command, quoted } from './command.ts';
import type { ScriptDeletes } from './script-deletes.ts';
import { listInScript } from './script-listing.ts';

/** A loaded script. */
export interface LoadedScript {
  readonly sha: string;
  /** The script's key in the node's script cache. */
  readonly name: string;
  readonly source: string;
  readonly hasShebang: boolean;
  readonly isReadOnly: boolean;
}

/** Looks up a command by its first word, and checks its arity. @throws RedisError, MeridianError */
export type FindCommand = (client: Client, words: readonly string[]) => readonly [name: string, command: Command];

/** The commands without keys that scripts may use. The others would change the connection's state, or access keys outside the step. */
const ALLOWED_KEYLESS_COMMANDS: ReadonlySet<string> = new Set([
  'echo',
  'info',
  'keys',
  'ping',
  'publish',
  'scan',
  'select',
  'spublish',
  'time',
]);
/** Commands that Redis allows in scripts, but Meridian does not, because they go beyond the keys of the script's step. */
const WHOLE_NAMESPACE_COMMANDS: ReadonlySet<string> = new Set(['dbsize', 'flushall', 'flushdb']);

/**
 * The time limit for a script that runs on an optimistic read. With a stale value it may never end, and would
 * hold a thread for its full time limit. Nearly all scripts need far less than this.
 */
const OPTIMISTIC_MS_MAX = 250;

/** Compiles a script without running it. The reply is the script's hash, or the compiler's error. */
export async function compileScript(client: Client, program: LoadedScript): Promise<Reply> {
  const script = { ...program, keys: [], args: [] };
  const reply = await runInLuaEngine(client, script, { isOnlyCompiled: true, seed: 0 }, () => '');
  return reply instanceof RedisError ? reply : program.sha;
}

/**
 * Runs a script against the in-memory keys in `copies`. If the script raises an error, that error becomes its reply, and the
 * writes that it made before the error are kept. `deletes` lets it delete keys without reading them first.
 * @throws AttemptAborted, or a rejection. In both cases, the caller must discard the script's writes.
 */
export function runScript(
  client: Client,
  find: FindCommand,
  script: LoadedScript & Pick<Script, 'keys' | 'args'>,
  copies: WorkingCopies,
  deletes?: ScriptDeletes,
): Promise<Reply> {
  const { commandBytesMax, argumentsMax, replyBytesMax } = client.frontEnd.limits;
  let [count, bytes] = [0, 0];
  const toErrorReplyOrRethrow = (thrown: unknown): RedisError => {
    if (thrown instanceof AttemptAborted) throw thrown;
    return client.toErrorReply(thrown);
  };
  const execute = (work: CommandWork): ReturnType<OnCopies> => {
    const keys = work.keys as readonly string[];
    const deletesUnread = deletes && work.onlyDeletes && !keys.every((key) => copies.byKey.has(key));
    return deletesUnread ? deletes.delete(keys, copies) : runOnCopies(work, copies);
  };
  function* handleCommand(words: readonly string[], protocol: Protocol): Coroutine<string | Promise<string>> {
    if (++count > argumentsMax)
      throw rejection(
        'VALUE_TOO_LARGE',
        `A script may send at most ${argumentsMax} commands. Nothing was written. Split the work over several scripts.`,
      );
    bytes += bytesOfCommand(words);
    if (bytes > commandBytesMax) throw tooLarge('All commands of one script together', commandBytesMax);
    let reply: Reply;
    try {
      const [name, command] = findPermittedCommand(client, find, words, script.isReadOnly);
      const args = words.slice(1);
      if (name === 'select') return yield* encodeAsResp(OK, protocol, replyBytesMax);
      const outcome =
        name === 'keys' || name === 'scan'
          ? listInScript(client, name, args, copies, deletes?.unreadDeletedKeys)
          : execute(yield* toCoroutine(command.plan(args, client)));
      if (outcome instanceof Promise)
        return outcome
          .catch(toErrorReplyOrRethrow)
          .then((resolvedReply) => client.budget.queue.run(encodeAsResp(resolvedReply, protocol, replyBytesMax)));
      reply = yield* toCoroutine(outcome);
    } catch (thrown) {
      reply = toErrorReplyOrRethrow(thrown);
    }
    return yield* encodeAsResp(reply, protocol, replyBytesMax);
  }
  const runOptions = { isOnlyCompiled: false, seed: copies.random.uint32() >>> 1, isOptimistic: copies.mayBeOutdated };
  return runInLuaEngine(client, script, runOptions, (words, protocol) =>
    client.budget.queue.run(handleCommand(words, protocol)),
  );
}

/**
 * Looks up a command, and checks that a script may use it. The check must come before the command is planned, because planning alone can
 * change the connection's state.
 * @throws RedisError, MeridianError
 */
function findPermittedCommand(
  client: Client,
  find: FindCommand,
  words: readonly string[],
  isReadOnly: boolean,
): ReturnType<FindCommand> {
  const [name, command] = lookUpCommand(client, find, words);
  if (WHOLE_NAMESPACE_COMMANDS.has(name))
    throw unsupported(
      'script',
      `A script cannot send ${quoted(name)}, which acts on the whole database. Send that command outside the script.`,
    );
  if (name === 'select' && words[1] !== String(client.database))
    throw unsupported(
      'script',
      'A script can select only the database of its connection. Select the other database before you run the script.',
    );
  // The position of a command's first key is 0 if it has no keys.
  if (name === 'watch' || (command.keyPositions[0] === 0 && !ALLOWED_KEYLESS_COMMANDS.has(name)))
    throw new RedisError('ERR This command is not allowed from script');
  if (isReadOnly && (command.effect === 'write' || name.endsWith('publish')))
    throw new RedisError('ERR Write commands are not allowed from read-only scripts.');
  return [name, command];
}

/** Looks up a command. The errors for an unknown command and for a wrong number of arguments get the wording that Redis uses in scripts. */
function lookUpCommand(client: Client, find: FindCommand, words: readonly string[]): ReturnType<FindCommand> {
  try {
    return find(client, words);
  } catch (thrown) {
    if (!(thrown instanceof RedisError) || !thrown.message.startsWith('ERR ')) throw thrown;
    throw new RedisError(
      thrown.message.startsWith('ERR unknown')
        ? 'ERR Unknown command called from script'
        : 'ERR Wrong number of args calling command from script',
    );
  }
}

/**
 * Encodes the reply to a script's command in RESP.
 * @throws `Rejection` if Meridian rejected a command that Redis would have run. That aborts the script, because scripts
 * do not expect such errors, and a script that continued could silently do only half of its work.
 */
function* encodeAsResp(reply: Reply, protocol: Protocol, bytesMax: number): Coroutine<string> {
  if (reply instanceof Rejection) throw reply;
  const output = new ReplyOutput();
  const count = (bytes: number): void => {
    if (output.bytes + bytes > bytesMax) throw tooLarge('The reply to a command in a script', bytesMax);
  };
  if (isList(reply)) yield* encodeList(reply, protocol, output, count);
  else encodeReply(reply, protocol, output);
  let resp = '';
  while (output.bytes > 0) {
    const part = output.take();
    resp += typeof part === 'string' ? part : bytesToBinaryString(part);
  }
  return resp;
}

async function runInLuaEngine(
  client: Client,
  { sha, name, source, keys, args }: LoadedScript & Pick<Script, 'keys' | 'args'>,
  { isOnlyCompiled, seed, isOptimistic }: Pick<Script, 'isOnlyCompiled' | 'seed'> & { readonly isOptimistic?: boolean },
  call: ScriptHost['call'],
): Promise<Reply> {
  const { frontEnd, protocol, options } = client;
  const { scriptMsMax, scriptReplyBytesMax } = frontEnd.limits;
  const end: ScriptRunResult = await frontEnd.lua.run(
    { sha, source, keys, args, protocol, seed, replyBytesMax: scriptReplyBytesMax, isOnlyCompiled },
    {
      owner: client,
      namespace: client.user,
      msMax: isOptimistic ? Math.min(OPTIMISTIC_MS_MAX, scriptMsMax) : scriptMsMax,
      call,
    },
  );
  // On an optimistic read, both the time limit and the wait for a thread are shorter. Exceeding either ends only this
  // attempt, and does not fail the script.
  if (isOptimistic && end.kind === 'stopped' && (end.limit === 'time' || end.limit === 'busy'))
    throw new AttemptAborted(undefined, { cause: new OptimisticReadDeclined() });
  if (end.kind === 'stopped') throw stoppedScriptError(end.limit, client);
  if (end.kind === 'invalid') {
    frontEnd.scripts.delete(name);
    return new RedisError(`ERR Error compiling script (new function): ${end.message}`);
  }
  for (const text of end.logged)
    frontEnd.log.debug(
      { event: 'redis.script_log', requestId: options.requestId, sha, text },
      'log message from a Lua script',
    );
  // In RESP, an error is `-<message>\r\n`.
  if (end.reply.startsWith('-')) return new RedisError(end.reply.slice(1, -2));
  const output = new ReplyOutput();
  output.add(end.reply);
  return output;
}

/** The error for a stopped script. No message starts with `ERR`, because phpredis hides such errors. Only `busy` is worth a retry. */
function stoppedScriptError(limit: ScriptLimit, { frontEnd: { limits } }: Client): Rejection {
  if (limit === 'busy')
    return rejection('RATE_LIMITED', 'Too many long scripts are running. Nothing was written. Try again later.');
  const description = {
    time: `ran longer than ${limits.scriptMsMax} ms`,
    memory: 'took too much memory, for its own values or for its reply',
    stack: 'recursed too deeply',
    reply: `returned more than ${limits.scriptReplyBytesMax} bytes`,
  }[limit];
  return new Rejection(`script ${limit}`, `SCRIPT_STOPPED The script ${description}. Nothing was written.`);
}

// The Redis scripting commands: `EVAL`, `EVALSHA`, `SCRIPT` and `FUNCTION`. A script runs on in-memory working copies
// of its keys (`onCopies`), which are committed atomically. Each node caches scripts under `<namespace> <sha>`.

import { createHash } from 'node:crypto';
import { type Coroutine, mapWithPauses } from '@meridian/core/base/coroutine';
import { orUndefined } from '@meridian/core/base/or-undefined';
import type { Client } from '../client.ts';
import { type OnCopies, runAtomicStep } from '../execution/atomic-batch.ts';
import { type CommandWork, EXCLUSIVE, fixedReplyWork } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { tooLarge } from '../protocol/parser.ts';
import { OK, RedisError, type Reply } from '../protocol/replies.ts';
import { detachedCopy, parseKey } from '../protocol/values.ts';
import { type Command, type Commands, keylessCommand, quoted, wrongArity } from './command.ts';
import { parseInt64 } from './numbers.ts';
import { ScriptDeletes } from './script-deletes.ts';
import { compileScript, type FindCommand, type LoadedScript, runScript } from './script-run.ts';
import { withSubcommands } from './unsupported.ts';

/** The accepted shebang flags. Only `no-writes` has an effect: the others concern states that a node is never in. */
const FLAGS: ReadonlySet<string> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
]);

/** Builds the scripting commands. `find` looks up the commands that scripts send. */
export function scriptCommands(find: FindCommand): Commands {
  const evalCommand = (shaOf: (client: Client, scriptOrHash: string) => string, effect: Command['effect']): Command =>
    keylessCommand(
      -3,
      function* ([scriptOrHash = '', count = '', ...words], client) {
        const keys = words.splice(0, parseKeyCount(count, words.length));
        const program = cachedProgram(client, shaOf(client, scriptOrHash));
        if (!program) return fixedReplyWork(new RedisError('NOSCRIPT No matching script.'));
        if (effect === 'readonly' && program.hasShebang && !program.isReadOnly)
          throw new RedisError('ERR Can not execute a script with write flag using *_ro command.');
        const call = { ...program, isReadOnly: program.isReadOnly || effect === 'readonly', keys, args: words };
        const declaredKeys = (yield* mapWithPauses(keys, keyIfValid)).flat();
        const onCopies: OnCopies = (copies) => runScript(client, find, call, copies);
        const run = (): Promise<Reply> => {
          if (call.isReadOnly) return runAtomicStep(client, declaredKeys, onCopies, { isReadOnly: true });
          const deletes = new ScriptDeletes(client);
          return deletes.run(declaredKeys, (copies) => runScript(client, find, call, copies, deletes));
        };
        // A script that names no keys may use any, so it must not overtake the commands before it (`EXCLUSIVE`).
        return {
          keys: declaredKeys.length === 0 ? EXCLUSIVE : declaredKeys,
          mayPublish: /publish/i.test(call.source),
          run,
          onCopies,
          hasScript: true,
          readOnlyKeyspace: call.isReadOnly ? client.keyspace() : undefined,
        };
      },
      effect,
    );
  const normalizeHash = (_client: Client, sha: string): string => sha.slice(0, 64).toLowerCase();
  return {
    eval: evalCommand(cacheScript, 'write'),
    evalsha: evalCommand(normalizeHash, 'write'),
    eval_ro: evalCommand(cacheScript, 'readonly'),
    evalsha_ro: evalCommand(normalizeHash, 'readonly'),
    script: {
      ...SCRIPT,
      plan: (args, client) =>
        /^load$/i.test(args[0] as string) ? scriptLoadWork(args, client) : SCRIPT.plan(args, client),
    },
    function: withSubcommands('function', { flush: () => OK, list: () => [] }),
  };
}

const IMMEDIATE_SUBCOMMANDS = withSubcommands('script', {
  exists: (shas, client): Coroutine<Reply> => {
    if (shas.length === 0) throw wrongArity('script|exists');
    const { frontEnd, name } = permittedKeyspace(client);
    return mapWithPauses(shas, (sha) => Number(frontEnd.scripts.get(`${name} ${sha.toLowerCase()}`) !== undefined));
  },
  flush: (args, client) => {
    if (args.length > 1 || !/^a?sync$/i.test(args[0] ?? 'sync'))
      throw new RedisError('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
    const { frontEnd, name, service, options } = client.keyspace();
    // All clients of a namespace share its scripts.
    service.checkAhead({ verb: 'write', namespace: name, prefix: '' }, options);
    frontEnd.scripts.deleteAll(`${name} `);
    return OK;
  },
  // No script blocks the node, and every script ends without being killed.
  kill: () => new RedisError('NOTBUSY No scripts in execution right now.'),
});
const SCRIPT: Command = {
  ...IMMEDIATE_SUBCOMMANDS,
  subcommands: ['load', ...(IMMEDIATE_SUBCOMMANDS.subcommands ?? [])],
};

function scriptLoadWork(args: readonly string[], client: Client): CommandWork {
  if (args.length !== 2) throw wrongArity('script|load');
  const program = cachedProgram(client, cacheScript(client, args[1] as string, true)) as LoadedScript;
  const run = (): Promise<Reply> => compileScript(client, program);
  return { keys: [], run, onCopies: run };
}

function parseKeyCount(text: string, wordCount: number): number {
  const count = Number(parseInt64(text));
  if (count > wordCount) throw new RedisError("ERR Number of keys can't be greater than number of args");
  if (count < 0) throw new RedisError("ERR Number of keys can't be negative");
  return count;
}

/** Libraries also pass arguments in `KEYS` that are not keys. Such an argument is rejected only if a command uses it as a key. */
function keyIfValid(word: string): readonly string[] {
  return orUndefined(() => [parseKey(word)]) ?? [];
}

/**
 * Any client can name any namespace when it logs in, so access is checked here.
 * @throws FORBIDDEN unless the client has some permission in the namespace
 */
function permittedKeyspace(client: Client): Keyspace {
  const space = client.keyspace();
  space.service.checkAhead({ somewhereIn: space.name }, space.options);
  return space;
}

function cachedProgram(client: Client, sha: string): LoadedScript | undefined {
  const name = `${permittedKeyspace(client).name} ${sha}`;
  const text = client.frontEnd.scripts.get(name);
  return text === undefined ? undefined : { sha, name, ...parseShebang(text) };
}

/** Caches a script, and returns the hash by which the client can refer to it. The script is evicted again if it does not compile. */
function cacheScript(client: Client, text: string, isScriptLoad = false): string {
  const { frontEnd, name, service } = permittedKeyspace(client);
  if (text.length > frontEnd.limits.scriptBytesMax) throw tooLarge('A script', frontEnd.limits.scriptBytesMax);
  const sha = createHash('sha1').update(text, 'latin1').digest('hex');
  if (frontEnd.scripts.get(`${name} ${sha}`) !== undefined && !isScriptLoad) return sha;
  parseShebang(text);
  // A full cache evicts from the *owner* that holds the most. A client is one owner across all namespaces. Otherwise it
  // could spread its scripts over many namespaces, and so evict the scripts of other clients.
  const owner = service.client?.name ?? name;
  // `EVAL` scripts have their own owner, so that a flood of them evicts no script loaded with `SCRIPT LOAD`.
  frontEnd.scripts.set(isScriptLoad ? owner : `${owner} EVAL`, `${name} ${sha}`, detachedCopy(text));
  return sha;
}

/**
 * Strips a first line such as `#!lua flags=no-writes`. Its line break is kept, so that line numbers in errors stay correct.
 * @throws RedisError
 */
function parseShebang(text: string): Omit<LoadedScript, 'sha' | 'name'> {
  if (!text.startsWith('#!')) return { source: text, hasShebang: false, isReadOnly: false };
  const end = text.indexOf('\n');
  if (end < 0) throw new RedisError('ERR Invalid script shebang');
  const [engine = '', ...options] = text.slice(2, end).trimEnd().split(/\s+/, 64);
  if (engine.toLowerCase() !== 'lua') throw new RedisError(`ERR Could not find scripting engine ${quoted(engine)}`);
  const unknown = options.find((option) => !option.startsWith('flags='));
  if (unknown) throw new RedisError(`ERR Unknown lua shebang option: ${unknown.slice(0, 64)}`);
  const flags = options.flatMap((option) => option.slice('flags='.length).split(',', 64));
  const unknownFlag = flags.find((flag) => flag !== '' && !FLAGS.has(flag));
  if (unknownFlag) throw new RedisError(`ERR Unexpected flag in script shebang: ${unknownFlag.slice(0, 64)}`);
  return { source: text.slice(end), hasShebang: true, isReadOnly: flags.includes('no-writes') };
}

import { createHash } from 'node:crypto';
import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { Script, ScriptRunResult } from '../../ports/scripts.ts';
import { type LuaHost, LuaModule, type MemorySnapshot, OUT_OF_MEMORY, respToLibraryReply } from './lua-module.ts';
import { PRELUDE } from './prelude.ts';

/** The limits and callbacks for one run of a script. If a callback throws, the run ends, and `Interpreter.run` rethrows the exception. */
export interface RunEnvironment extends Pick<LuaHost, 'clockMs' | 'onError'> {
  /** Lua raises an error after this many instructions. The script can catch that error, unless `onError` throws. */
  readonly instructionsMax: number;
  /** Runs a Redis command for the script, and returns the reply in RESP. */
  call(words: readonly string[], protocol: 2 | 3): string;
}

/** The highest instruction limit that the library accepts. It is in effect no limit, because a script's time runs out much earlier. */
export const NO_INSTRUCTION_LIMIT = 2 ** 32 - 1;
/** How many compiled scripts are cached. Each takes about 150 kB. */
const CACHED_SCRIPTS_MAX = 64;
/** A script that is longer than this is not cached, and is compiled again for each run. */
const CACHED_SOURCE_BYTES_MAX = 16 * 1024;
/** One run may write this many log messages, and each is truncated to `LOG_MESSAGE_BYTES_MAX`. */
const LOG_MESSAGES_MAX = 10;
const LOG_MESSAGE_BYTES_MAX = 1024;
/** The offset of the read-only flag within a table, in this build of Lua. */
const READ_ONLY_OFFSET = 8;

/** The environment while the interpreter starts, before the first script runs. */
const STARTUP_ENVIRONMENT: RunEnvironment = {
  instructionsMax: NO_INSTRUCTION_LIMIT,
  call: () => '',
  clockMs: () => 0,
  onError: () => undefined,
};

/**
 * Runs Lua scripts one at a time in the current thread, using the WebAssembly library `lua-redis-wasm`.
 * Each run starts from a fresh copy of a memory snapshot, which has
 * three benefits. No state leaks from one script to the next, not even a setting of `cjson`. A run can be abandoned at any
 * point. And a script behaves identically when it is replayed with the same replies.
 */
export class Interpreter {
  #environment = STARTUP_ENVIRONMENT;
  /** The RESP version in which the script gets the replies to its commands. It changes that with `redis.setresp`. */
  #protocol: 2 | 3 = 2;
  #logMessages: string[] = [];
  readonly #host: LuaHost = {
    call: (words) => respToLibraryReply(this.#environment.call(words, this.#protocol)),
    sha1: (text) => createHash('sha1').update(text, 'latin1').digest('hex'),
    log: (text) =>
      this.#logMessages.length < LOG_MESSAGES_MAX && this.#logMessages.push(text.slice(0, LOG_MESSAGE_BYTES_MAX)),
    setProtocol: (protocol) => {
      this.#protocol = protocol;
    },
    clockMs: () => this.#environment.clockMs(),
    onError: () => this.#environment.onError(),
  };
  #lua = new LuaModule(this.#host);
  readonly #initialSnapshot = prepareInitialSnapshot(this.#lua);
  /** The cache of compiled scripts. It maps the hash of a script to a snapshot of the memory after compiling that script. */
  readonly #snapshotsByScript = new BoundedMap<string, MemorySnapshot>(CACHED_SCRIPTS_MAX);

  run(script: Script, environment: RunEnvironment): ScriptRunResult {
    [this.#environment, this.#protocol, this.#logMessages] = [environment, 2, []];
    try {
      const message = this.#load(script);
      if (message !== undefined) return { kind: 'invalid', message };
      const reply = script.isOnlyCompiled ? '' : this.#runLoadedScript(script);
      if (reply.length > script.replyBytesMax) return { kind: 'stopped', limit: 'reply' };
      return { kind: 'replied', reply, logged: this.#logMessages };
    } catch (thrown) {
      if (thrown !== OUT_OF_MEMORY && !isOverflow(thrown)) throw thrown;
      return { kind: 'stopped', limit: thrown === OUT_OF_MEMORY ? 'memory' : 'stack' };
    } finally {
      // WebAssembly memory never shrinks, so the only way to free it is to replace the instance.
      if (this.#lua.hasLargeHeap) this.#lua = new LuaModule(this.#host);
    }
  }

  /** Loads the script from the cache, or compiles it. Returns the compiler's error message if the script is not valid Lua. */
  #load({ sha, source }: Script): string | undefined {
    const snapshot = this.#snapshotsByScript.get(sha);
    this.#lua.restore(snapshot ?? this.#initialSnapshot);
    if (snapshot) return undefined;
    // `__compile` and `__run` are defined in `PRELUDE`. The two lists become Lua's `KEYS` and `ARGV`.
    const message = this.#lua.evaluate('return __compile(ARGV[1])', [], [source], NO_INSTRUCTION_LIMIT);
    if (typeof message === 'string') return message;
    if (source.length > CACHED_SOURCE_BYTES_MAX) return undefined;
    this.#snapshotsByScript.set(sha, this.#lua.takeSnapshot());
    return undefined;
  }

  #runLoadedScript({ source, keys, args, protocol, seed }: Script): string {
    const result = this.#lua.evaluate(
      `return __run(${protocol},${seed})`,
      keys,
      args,
      this.#environment.instructionsMax,
    );
    // `__run` returns a finished reply in the client's RESP version (`protocol`), `[text]` for a string result, or
    // `[message, line]` for an error.
    // Line '0' means that the error occurred in a tail call.
    if (typeof result === 'string') return result;
    const [text = '', line] = result;
    if (line === undefined) return `$${text.length}\r\n${text}\r\n`;
    const errorLocation = `script: on @user_script:${line === '0' ? tailCallLine(source) : line}.`;
    return `-${text.replace(/[\r\n]/g, ' ')} ${errorLocation}\r\n`;
  }
}

/** Whether the C stack or the JavaScript stack has overflowed. */
function isOverflow(thrown: unknown): boolean {
  return thrown instanceof RangeError || (thrown instanceof Error && thrown.name === 'RuntimeError');
}

/**
 * Estimates the line of an error in a tail call, for which the stack has no line number. The estimate is the first `return
 * redis.` or `return server.` in the source, so it is correct if the script has only one such call.
 */
function tailCallLine(source: string): number {
  const sourceBeforeCall = source.slice(0, Math.max(0, source.search(/return (?:redis|server)\./)));
  return sourceBeforeCall.split('\n').length;
}

/**
 * Runs the prelude, the Lua code that sets up the Redis scripting API.
 * Returns the memory snapshot that all scripts start from. The prelude changes global tables that the library has
 * made read-only. The library has no call to unlock them, so their flags are cleared directly in memory, and set again afterwards.
 */
function prepareInitialSnapshot(lua: LuaModule): MemorySnapshot {
  const evaluate = (code: string, ...args: string[]) => lua.evaluate(code, [], args, NO_INSTRUCTION_LIMIT);
  lua.start();
  const tables = evaluate(
    'return { tostring(_G), tostring(getmetatable(_G)), tostring(redis), tostring(string), tostring(struct) }',
  );
  const flagAddresses = (tables as string[]).map((name) => Number(name.replace('table: ', '')) + READ_ONLY_OFFSET);
  if (flagAddresses.some((at) => lua.memory[at] !== 1))
    throw new Error(
      'Unsupported build of lua-redis-wasm: its tables have an unexpected memory layout. Reinstall Meridian.',
    );
  for (const at of flagAddresses) lua.memory[at] = 0;
  evaluate(`assert(loadstring(ARGV[1], '@prelude'))()`, PRELUDE);
  for (const at of flagAddresses) lua.memory[at] = 1;
  evaluate('collectgarbage()');
  return lua.takeSnapshot();
}

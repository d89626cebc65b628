/**
 * Runs the Lua scripts of Redis clients. All strings are binary, with one character per byte. Replies are encoded in
 * RESP.
 */
export interface ScriptEngine {
  /**
   * Runs a script in a fresh Lua state, so that no state of the interpreter carries over to later scripts. If
   * `host.call` throws, the script cannot catch the exception, and the promise rejects with it.
   */
  run(script: Script, host: ScriptHost): Promise<ScriptRunResult>;
  /** Stops the engine. Scripts that have not finished end with the limit `busy`. */
  close(): Promise<void>;
}

export interface Script {
  /** The hash of `source`. Compiled scripts are cached under it, so different sources must have different hashes. */
  readonly sha: string;
  readonly source: string;
  readonly keys: readonly string[];
  readonly args: readonly string[];
  /** The RESP version of the script's reply. */
  readonly protocol: 2 | 3;
  /** The seed for `math.random`: an integer below 2^31. */
  readonly seed: number;
  readonly replyBytesMax: number;
  /** If set, the script is only compiled to check its syntax, and does not run. Its reply is empty. */
  readonly isOnlyCompiled: boolean;
}

export interface ScriptHost {
  /** Identifies the client that sent the script. Each owner can run only one long script at a time. */
  readonly owner: object;
  /** Used to keep the long scripts of one namespace from taking all threads. */
  readonly namespace?: string | undefined;
  /** The script's time limit. */
  readonly msMax: number;
  /**
   * Runs a command of the script, and returns the reply in the given version of RESP. The engine calls this exactly
   * once for each command, even if it replays the script.
   */
  call(words: readonly string[], protocol: 2 | 3): string | Promise<string>;
}

/**
 * Why a script was stopped: it exceeded its time, memory, stack or reply size, or no thread was free to run it
 * (`busy`).
 */
export type ScriptLimit = 'time' | 'memory' | 'stack' | 'reply' | 'busy';

export type ScriptRunResult =
  /**
   * An error raised by the script is also a reply. `logged` has the first messages that the script passed to
   * `redis.log`.
   */
  | { readonly kind: 'replied'; readonly reply: string; readonly logged: readonly string[] }
  /** The script does not compile. */
  | { readonly kind: 'invalid'; readonly message: string }
  | { readonly kind: 'stopped'; readonly limit: ScriptLimit };

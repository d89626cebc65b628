import type { Script, ScriptRunResult } from '../../ports/scripts.ts';

/** The messages between the main thread and the Lua threads. They are arrays, because objects take twice as long to copy. */

// A script first runs *speculatively*: it does not wait for the reply to a Redis command, but continues with a
// predicted reply. The main thread then executes the commands, and reruns the script if a prediction was wrong.

/** A request to run a script from its start. `replies` has the real replies to the commands that earlier runs of the script issued. */
export type ScriptRun = readonly [
  replies: readonly string[],
  sha: string,
  source: string,
  keys: readonly string[],
  args: readonly string[],
  protocol: 2 | 3,
  seed: number,
  replyBytesMax: number,
  isOnlyCompiled: boolean,
];

export function toScriptRun(script: Script, replies: readonly string[]): ScriptRun {
  const { sha, source, keys, args, protocol, seed, replyBytesMax, isOnlyCompiled } = script;
  return [replies, sha, source, keys, args, protocol, seed, replyBytesMax, isOnlyCompiled];
}

export function scriptFromRun([
  ,
  sha,
  source,
  keys,
  args,
  protocol,
  seed,
  replyBytesMax,
  isOnlyCompiled,
]: ScriptRun): Script {
  return { sha, source, keys, args, protocol, seed, replyBytesMax, isOnlyCompiled };
}

/**
 * A command that the script issued, but that has not run yet. Unless the predicted reply is empty, the script continued with that reply.
 */
export type ScriptCall = readonly [words: readonly string[], protocol: 2 | 3, predictedReply: string];

/**
 * The result of a speculative run. A call, or `end`, is valid only if all earlier predicted replies
 * turn out to be correct. `end` is missing if the run was abandoned.
 */
export type ScriptOutcome = readonly [calls: readonly ScriptCall[], end?: ScriptRunResult | undefined];

/** An outcome with no calls and no `end` means that the script needs a dedicated thread. */
export const NEEDS_DEDICATED_THREAD: ScriptOutcome = [[]];

import { isMainThread, type MessagePort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { Interpreter, NO_INSTRUCTION_LIMIT, type RunEnvironment } from './interpreter.ts';
import { predictedReplyFor } from './predicted-replies.ts';
import { type ScriptCall, type ScriptOutcome, type ScriptRun, scriptFromRun } from './runs.ts';
import { estimateTotalBytes, SHORT_BYTES_MAX, SHORT_COMMANDS_MAX, SHORT_INSTRUCTIONS_MAX } from './short-limits.ts';

/**
 * The entry point of a worker thread that runs Lua scripts. Only the main thread can execute a script's Redis commands.
 * A *short run* never waits for them: it continues with predicted replies, and the main thread reruns the script if a
 * prediction was wrong. A *long run* has the thread to itself, and blocks for each reply. See adapters/lua/README.md.
 * A run is *abandoned* if it stops without a result. After an abandoned short run, the main thread runs the script
 * again: with the real replies so far, or as a long run.
 */

export interface ThreadData {
  readonly port: MessagePort;
  /** Shared memory. It holds n during the nth run in a batch of short runs, and 0 between runs. */
  readonly running: Int32Array;
  /** Shared memory that the main thread sets to 1 once it has posted the reply to a command on `port`. */
  readonly replied: Int32Array;
}

export type ThreadRequest = readonly [kind: 'short' | 'long', ...runs: ScriptRun[]];

/** After this time, the rest of a batch is handed back to the main thread, which then lets the runs of other clients go first. */
const BATCH_MS_MAX = 20;
const ABANDONED = Symbol('abandoned');

function abandon(): never {
  throw ABANDONED;
}

class Runner {
  readonly #data: ThreadData;
  readonly #interpreter = new Interpreter();

  constructor(data: ThreadData) {
    this.#data = data;
  }

  /** Runs scripts until the batch is done or its time is used up. Returns at least one outcome. */
  runBatch(runs: readonly ScriptRun[]): readonly ScriptOutcome[] {
    const [outcomes, untilMs] = [[] as ScriptOutcome[], performance.now() + BATCH_MS_MAX];
    for (const [at, run] of runs.entries()) {
      outcomes.push(this.#runShort(run, at));
      if (performance.now() > untilMs) break;
    }
    return outcomes;
  }

  /** Runs a script speculatively, without ever waiting: each new command gets a predicted reply, or the run is abandoned. */
  #runShort(run: ScriptRun, at: number): ScriptOutcome {
    const calls: ScriptCall[] = [];
    let bytes = 0;
    const call = (words: readonly string[], protocol: 2 | 3): string => {
      bytes += estimateTotalBytes(words);
      if (bytes > SHORT_BYTES_MAX || calls.length === SHORT_COMMANDS_MAX) abandon();
      // `words` are the command's name and arguments. The prediction is '' if there is no good one.
      const predictedReply = predictedReplyFor(words);
      calls.push([words, protocol, predictedReply]);
      return predictedReply || abandon();
    };
    Atomics.store(this.#data.running, 0, at + 1);
    // Any error abandons the run, because the error may come from the instruction limit, which the script must not be able to catch.
    // Reading the clock abandons the run too, because a replay would see a different time.
    const end = this.#run(run, { instructionsMax: SHORT_INSTRUCTIONS_MAX, call, clockMs: abandon, onError: abandon });
    Atomics.store(this.#data.running, 0, 0);
    // An outcome is `[calls, end]`: the commands issued, and the script's result. An abandoned run has no `end`.
    return end?.kind === 'replied' && end.reply.length > SHORT_BYTES_MAX ? [calls] : [calls, end];
  }

  /** Runs a script, and blocks the thread until the reply to each command arrives. An empty reply abandons the run. */
  readonly runLong = (run: ScriptRun): ScriptOutcome => {
    const { port, replied } = this.#data;
    const call = (words: readonly string[], protocol: 2 | 3): string => {
      // Post a list of one outcome, which has one command without a predicted reply ('').
      port.postMessage([[[[words, protocol, '']]]] satisfies ScriptOutcome[]);
      // Wait in a loop, because a late notification for the previous reply can wake the thread before this reply is there.
      while (Atomics.load(replied, 0) === 0) Atomics.wait(replied, 0, 0);
      Atomics.store(replied, 0, 0);
      return (receiveMessageOnPort(port)?.message as string) || abandon();
    };
    const clockMs = (): number => performance.now();
    return [[], this.#run(run, { instructionsMax: NO_INSTRUCTION_LIMIT, call, clockMs, onError: () => undefined })];
  };

  /** Runs the script from its start, and replays the replies that are already known. Only later commands go to the `call` callback. */
  #run(run: ScriptRun, environment: RunEnvironment): ScriptOutcome[1] {
    // The real replies to the commands that earlier runs of this script have issued.
    const [replies] = run;
    let commandsIssued = 0;
    const call: RunEnvironment['call'] = (words, protocol) =>
      replies[commandsIssued++] ?? environment.call(words, protocol);
    try {
      return this.#interpreter.run(scriptFromRun(run), { ...environment, call });
    } catch (thrown) {
      if (thrown !== ABANDONED) throw thrown;
      return undefined;
    }
  }
}

// `bin/warm-compile-cache.mjs` imports this file in the main thread, where it must not start anything.
if (!isMainThread) {
  const data = workerData as ThreadData;
  const runner = new Runner(data);
  data.port.on('message', ([kind, ...runs]: ThreadRequest) =>
    data.port.postMessage(kind === 'short' ? runner.runBatch(runs) : runs.map(runner.runLong)),
  );
  // An empty list of outcomes signals to the main thread that this thread is ready.
  data.port.postMessage([]);
}

import type { Script, ScriptEngine, ScriptHost, ScriptRunResult } from '../../ports/scripts.ts';
import { LongRuns } from './long-runs.ts';
import { toScriptRun } from './runs.ts';
import { estimateTotalBytes, SHORT_BYTES_MAX, SHORT_RUNS_MAX } from './short-limits.ts';
import { ShortRuns } from './short-runs.ts';

/**
 * Runs Lua scripts in worker threads, because only a thread can be terminated at any point. The threads start on first use.
 * A script first runs speculatively in a shared thread: it continues with a predicted reply, or is abandoned if
 * there is no prediction. The node then executes the script's commands up to the first misprediction, and the script
 * is replayed from its start with the real replies. A script that turns out to be long moves to a dedicated thread,
 * which blocks for each reply. adapters/lua/README.md has the reasons.
 */
export class ThreadedLua implements ScriptEngine {
  readonly #shortRuns = new ShortRuns();
  readonly #longRuns = new LongRuns();

  async run(script: Script, host: ScriptHost): Promise<ScriptRunResult> {
    const replies: string[] = [];
    const bytesMax =
      SHORT_BYTES_MAX - script.source.length - estimateTotalBytes(script.keys) - estimateTotalBytes(script.args);
    for (let runs = 0; runs < SHORT_RUNS_MAX && estimateTotalBytes(replies) <= bytesMax; runs++) {
      const [calls, end] = await this.#shortRuns.run(toScriptRun(script, replies), host.owner);
      // `end` is the script's result, and is missing if the run was abandoned. Without a new command either, another
      // speculative run would get no further.
      if (calls.length === 0 && !end) break;
      let werePredictionsCorrect = true;
      for (const [words, protocol, predictedReply] of calls) {
        const reply = host.call(words, protocol);
        replies.push(typeof reply === 'string' ? reply : await reply);
        werePredictionsCorrect = replies.at(-1) === predictedReply;
        if (!werePredictionsCorrect) break;
      }
      if (werePredictionsCorrect && end) return end;
    }
    return this.#longRuns.run(toScriptRun(script, replies), host);
  }

  async close(): Promise<void> {
    await Promise.all([this.#shortRuns.close(), this.#longRuns.close()]);
  }
}

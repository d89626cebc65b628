import type { Script, ScriptEngine, ScriptHost, ScriptRunResult } from '../../ports/scripts.ts';
import { Interpreter, NO_INSTRUCTION_LIMIT } from './interpreter.ts';

/** It keeps nothing between runs, so all engines can share it. */
let interpreter: Interpreter | undefined;

/** Runs scripts without threads, timers or a clock, so that a simulation repeats exactly. It cannot stop a script that never ends. */
export const inThreadLua: ScriptEngine = {
  async run(script: Script, host: ScriptHost): Promise<ScriptRunResult> {
    interpreter ??= new Interpreter();
    const replies: string[] = [];
    for (;;) {
      let sent = 0;
      let pending: Promise<string> | undefined;
      const call = (words: readonly string[], protocol: 2 | 3): string => {
        const reply = replies[sent] ?? host.call(words, protocol);
        if (typeof reply !== 'string') {
          pending = reply;
          throw pending;
        }
        replies[sent++] = reply;
        return reply;
      };
      try {
        return interpreter.run(script, { instructionsMax: NO_INSTRUCTION_LIMIT, call, clockMs: () => 0, onError() {} });
      } catch (thrown) {
        if (!pending) throw thrown;
        replies.push(await pending);
      }
    }
  },
  close: () => Promise.resolve(),
};

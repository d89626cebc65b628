/**
 * The limits for short Lua scripts. These run speculatively in a shared thread: they continue with a predicted reply to
 * each Redis command, and are rerun if it was wrong. A script that exceeds the limits gets a dedicated thread.
 */

/** The maximum number of Lua instructions per run. This many take about half a millisecond. */
export const SHORT_INSTRUCTIONS_MAX = 50_000;
/** How often a script may be run speculatively. Each reply that was not predicted restarts the script, so the work grows quadratically. */
export const SHORT_RUNS_MAX = 10;
/** How many commands one run may issue with predicted replies. */
export const SHORT_COMMANDS_MAX = 32;
/**
 * Limits the total size of a script's source, arguments and known replies, because these are copied for each run. The same limit applies
 * separately to the commands that one run issues, and to the script's own reply.
 */
export const SHORT_BYTES_MAX = 32 * 1024;

/** The overhead that is counted for each string, in addition to its characters. */
const TEXT_BYTES = 32;

export function estimateTotalBytes(texts: readonly string[]): number {
  return texts.reduce((sum, text) => sum + TEXT_BYTES + text.length, 0);
}

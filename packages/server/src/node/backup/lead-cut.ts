import type { NodeName } from '@meridian/core/base/ids';
import type { CutCall, CutResult } from '@meridian/core/protocol/calls';

/** How long the backup of a store may take to catch up before a cut. No writes are blocked during this step. */
export const PREPARE_MS = 5_000;
/**
 * The timeouts of the steps `hold` and `copy` add up to less than `HOLD_MS_MAX`. So the holds of the other stores do not expire while the
 * leader waits for a store that does not answer.
 */
const HOLD_CALL_MS = 1_000;
const COPY_CALL_MS = 1_500;
const RELEASE_CALL_MS = 1_000;

/** Asks a node to perform one step of the cut. Resolves with `undefined` after a timeout or an error. */
export type CallStep = (node: NodeName, step: CutCall[1], timeoutMs: number) => Promise<CutResult | undefined>;

/**
 * Makes one cut, and returns the nodes whose stores are in it. Each step begins only when the previous step has ended on all nodes. If a
 * store were released right after its own copy, it could resolve a transaction while other stores are still being copied, and those later
 * copies could show the transaction without the traces that a restore needs.
 */
export async function leadCut(nodes: readonly NodeName[], call: CallStep): Promise<readonly NodeName[]> {
  const doneBy = async (asked: readonly NodeName[], step: CutCall[1], timeoutMs: number) => {
    const answers = await Promise.all(asked.map((node) => call(node, step, timeoutMs)));
    return asked.filter((_node, at) => answers[at]?.[0]);
  };
  const answers = await Promise.all(nodes.map((node) => call(node, 'prepare', PREPARE_MS + HOLD_CALL_MS)));
  const ready = nodes.filter((_node, at) => answers[at]?.[0]);
  const lastCuts = new Set(answers.flatMap((answer) => (answer?.[0] ? [answer[1]] : [])));
  // All ready stores were in the same earlier cut, and none has changed since, so that cut is still valid.
  if (lastCuts.size === 1 && !lastCuts.has(null)) return ready;
  const copied = await doneBy(await doneBy(ready, 'hold', HOLD_CALL_MS), 'copy', COPY_CALL_MS);
  const lasted = await Promise.all(
    ready.map(async (node) => {
      const end = () => call(node, copied.includes(node) ? 'release' : 'abandon', RELEASE_CALL_MS);
      // Writes are blocked until the release arrives, so a call without an answer is retried once.
      return (await end()) ?? (await end());
    }),
  );
  return copied.filter((node) => lasted[ready.indexOf(node)]?.[0]);
}

// The leader's side of a *cut*: the protocol that ends the backups of all stores at a transactionally consistent point
// (see `snapshots.ts`). The leader takes the stores through four steps. `prepare`: each store's backup catches up.
// `hold`: each store blocks the writes that resolve transactions. `copy`: each reads its remaining rows, to upload them
// later. `release`: the hold ends. A store that has failed a step gets `abandon` instead, and is not in the cut.

import type { NodeName } from '@meridian/core/base/ids';
import type { Result } from '@meridian/core/protocol/calls';
import type { CutStep } from '@meridian/core/protocol/calls/operations';

/** How long the backup of a store may take to catch up before a cut. No writes are blocked during this step. */
export const PREPARE_MS = 5_000;
/**
 * New writes accumulate at the stores that wait for the slowest store. So if `prepare` takes longer than
 * `SLOW_PREPARE_MS`, it is repeated, at most `REPEATS_MAX` times.
 */
const [SLOW_PREPARE_MS, REPEATS_MAX] = [1_000, 2];
/**
 * The timeouts of the `hold` and `copy` steps add up to less than the maximum duration of a hold, so the other stores'
 * holds do not expire while the leader waits for an unresponsive store.
 */
const HOLD_CALL_MS = 1_000;
const COPY_CALL_MS = 1_500;
const RELEASE_CALL_MS = 1_000;

/**
 * A response to `prepare` has a text field, `remark`. It is this value if the store is unprepared only because it has
 * not yet uploaded its rows of an earlier cut. A prepared store puts the id of its last cut there, or `null` if the
 * store has changed since or was in no cut.
 */
export const BUSY_REMARK = 'busy';

/** Asks a node to perform one step of the cut. Resolves with `undefined` after a timeout or an error. */
export type CallStep = (node: NodeName, step: CutStep, timeoutMs: number) => Promise<Result<'cut'> | undefined>;

/**
 * Makes one cut, and returns the nodes whose stores are in it. Each step starts only when the previous step has ended
 * on all nodes. Suppose that store A were released while B is still being read. A could then resolve a transaction, and
 * B's backup could show that transaction without its *commit markers*, which tell a restore that it has committed.
 * `areEnough` says whether the stores of the given nodes hold a majority of the replicas of every strong key.
 */
export async function leadCut(
  nodes: readonly NodeName[],
  call: CallStep,
  nowMs: () => number,
  areEnough: (nodes: readonly NodeName[]) => boolean,
): Promise<readonly NodeName[]> {
  const nodesCompleting = async (askedNodes: readonly NodeName[], step: CutStep, timeoutMs: number) => {
    const responses = await Promise.all(askedNodes.map((node) => call(node, step, timeoutMs)));
    return askedNodes.filter((_node, at) => isDone(responses[at]));
  };
  const { ready, lastCuts } = await prepare(nodes, call, nowMs, areEnough, REPEATS_MAX);
  // All ready stores were in the same earlier cut, and none has changed since, so that cut is still valid.
  if (lastCuts.size === 1 && !lastCuts.has(null)) return ready;
  const copiedNodes = await nodesCompleting(await nodesCompleting(ready, 'hold', HOLD_CALL_MS), 'copy', COPY_CALL_MS);
  const releaseResponses = await Promise.all(
    ready.map(async (node) => {
      const end = () => call(node, copiedNodes.includes(node) ? 'release' : 'abandon', RELEASE_CALL_MS);
      // Writes are blocked until the release arrives, so a call without a response is retried once.
      return (await end()) ?? (await end());
    }),
  );
  return copiedNodes.filter((node) => isDone(releaseResponses[ready.indexOf(node)]));
}

/**
 * Lets the stores' backups catch up. Returns the nodes that are `ready`. For each of them, `lastCuts` has the id of the
 * cut since which its store is unchanged, or `null` if there is no such cut.
 */
async function prepare(
  nodes: readonly NodeName[],
  call: CallStep,
  nowMs: () => number,
  areEnough: (nodes: readonly NodeName[]) => boolean,
  repeatsLeft: number,
): Promise<{ readonly ready: readonly NodeName[]; readonly lastCuts: ReadonlySet<string | null> }> {
  const beganAtMs = nowMs();
  // `HOLD_CALL_MS` serves only as a margin for the round trip here.
  const responses = await Promise.all(nodes.map((node) => call(node, 'prepare', PREPARE_MS + HOLD_CALL_MS)));
  const ready = nodes.filter((_node, at) => isDone(responses[at]));
  const prepareAgain = (askedNodes: readonly NodeName[]) =>
    prepare(askedNodes, call, nowMs, areEnough, repeatsLeft - 1);
  const busy = nodes.filter((_node, at) => responses[at]?.remark === BUSY_REMARK);
  // If the ready stores are too few, wait for the busy ones. After a cut of their own, the ready stores would be busy
  // just when the others become ready, and the two groups might alternate forever.
  if (busy.length > 0 && !areEnough(ready))
    return repeatsLeft > 0 ? prepareAgain([...ready, ...busy]) : { ready: [], lastCuts: new Set() };
  if (repeatsLeft > 0 && nowMs() - beganAtMs > SLOW_PREPARE_MS) return prepareAgain(ready);
  return { ready, lastCuts: new Set(responses.filter(isDone).map(({ remark }) => remark)) };
}

function isDone(response: Result<'cut'> | undefined): response is Result<'cut'> {
  return response?.isDone === true;
}

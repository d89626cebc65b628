import { type Model, valueWrittenBy } from './model.ts';
import type { Operation } from './operation.ts';
import { Search } from './search.ts';
import { violationInStretch } from './stretches.ts';
import type { Verdict } from './verdict.ts';

export interface CheckOptions {
  /** The number of steps after which the search is undecided. */
  readonly stepsMax?: number;
}

const STEPS_MAX = 30_000_000;
/** Linearizable histories need a few dozen steps for each operation, and rarely more than this in total. */
const FIRST_STEPS_MAX = 1_000_000;

/**
 * Checks whether the operations of one key have an order that respects real time and follows the model. Respecting real
 * time means that an operation which returned before another was called comes first. Open operations may come anywhere
 * after their call, or never.
 *
 * The search is that of Wing and Gong (*Testing and verifying concurrent objects*, 1993), with Lowe's linked list and
 * memory of configurations (*Testing for linearizability*, 2017). Four rules prune it without losing a valid order:
 * - Rule 1: a completed observation that fits is placed at once, because if a later place is valid, this one is too.
 * - Rule 2: an open operation is placed only if the next operation needs it. Otherwise, leaving it out is valid, too.
 * If several have the same effect, the one called first is placed.
 * - Rule 3: a configuration is skipped if another one was visited with the same completed operations and the same state,
 * and with no other open operations used up. Both lead to the same results.
 * - Rule 4: changes are placed in the order of the versions in their responses.
 *
 * If this finds no order soon, `violationInStretch` searches only the part of the history before the response that no
 * attempt could explain. It finds most violations much faster.
 */
export function checkLinearizable(
  operations: readonly Operation[],
  model: Model,
  { stepsMax = STEPS_MAX }: CheckOptions = {},
): Verdict {
  const history = relaxed(operations);
  for (let limit = Math.min(stepsMax, FIRST_STEPS_MAX); ; limit = Math.min(stepsMax, limit * 6)) {
    const verdict = new Search(history, model, { stepsMax: limit }).run();
    if (verdict.verdict !== 'undecided') return verdict;
    const violated = violationInStretch(history, model, verdict);
    if (violated || limit === stepsMax) return violated ?? verdict;
  }
}

/**
 * A relaxed read may return an old value, so it may be placed anywhere after the first write of that value. Reads
 * without a value are dropped, because every key once had none.
 */
function relaxed(operations: readonly Operation[]): readonly Operation[] {
  if (!operations.some(({ f }) => f === 'relaxed-read')) return operations;
  const writtenAt = new Map<string, number>();
  for (const operation of operations) {
    const text = JSON.stringify(valueWrittenBy(operation));
    if (operation.outcome !== 'failed' && !writtenAt.has(text)) writtenAt.set(text, operation.calledAt);
  }
  return operations.flatMap((operation) => {
    if (operation.f !== 'relaxed-read' || operation.outcome !== 'ok') return [operation];
    if (operation.output === null) return [];
    const calledAt = writtenAt.get(JSON.stringify(operation.output));
    // Between two events of the history, so that positions stay unique.
    return [calledAt === undefined ? operation : { ...operation, calledAt: calledAt + 0.5 }];
  });
}

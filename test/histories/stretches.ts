import { forHistory, isObservation, type Model, type State } from './model.ts';
import type { Operation } from './operation.ts';
import { Search } from './search.ts';
import type { Progress, Violated } from './verdict.ts';

/** The lengths of stretches, in completed operations. */
export const STRETCH_LENGTHS = [15, 50, 200, 800, 3_000];
const STEPS_MAX = 3_000_000;

/**
 * Searches for a violation in stretches of the history that end at the response which the best attempt could not explain.
 * The rules for a stretch are weaker than for the whole history: the key may have any value at the start, operations
 * that overlap its ends are open, and open operations may take effect more than once. So if a stretch has no valid
 * order, the whole history has none.
 */
export function violationInStretch(
  history: readonly Operation[],
  model: Model,
  { stuck, steps }: Pick<Progress, 'stuck'> & { readonly steps: number },
  lengths: readonly number[] = STRETCH_LENGTHS,
): Violated | undefined {
  if (!forHistory(model, []).states) return undefined;
  const end = stuck[0]?.returnedAt ?? Number.POSITIVE_INFINITY;
  const answered = history.filter(({ returnedAt }) => returnedAt <= end);
  const calls = answered.map(({ calledAt }) => calledAt).sort((one, other) => one - other);
  let spent = steps;
  for (const length of lengths) {
    const from = calls.at(-length) ?? calls[0] ?? 0;
    const stretch = history.flatMap((operation) => partInStretch(operation, from, end));
    const verdict = new Search(stretch, model, {
      stepsMax: STEPS_MAX,
      isLenient: true,
      initial: ({ states, initial }) => (from === calls[0] ? [initial] : (states as readonly State[])),
    }).run();
    spent += verdict.steps;
    if (verdict.verdict === 'violated')
      return { ...verdict, placed: verdict.placed + history.length - stretch.length, steps: spent };
    if (length > calls.length || verdict.verdict === 'undecided') return undefined;
  }
  return undefined;
}

/** The operation as part of the stretch: unchanged if it is inside, open if it overlaps an end, or left out. */
function partInStretch(operation: Operation, from: number, end: number): readonly Operation[] {
  const { calledAt, returnedAt, outcome } = operation;
  if (outcome === 'open') return calledAt <= end ? [operation] : [];
  if (returnedAt < from || calledAt > end) return [];
  if (calledAt >= from && returnedAt <= end) return [operation];
  return isObservation(operation) || outcome === 'failed'
    ? []
    : [{ ...operation, outcome: 'open', returnedAt: Number.POSITIVE_INFINITY }];
}

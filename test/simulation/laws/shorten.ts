import type { History, Step } from './histories.ts';
import { PLAIN_STEP } from './history-text.ts';

/** Takes steps, options and settings away for as long as the history still `fails`. */
export function shortened(history: History, fails: (history: History) => boolean): History {
  for (const simpler of simplerThan(history)) if (fails(simpler)) return shortened(simpler, fails);
  return history;
}

function* simplerThan(history: History): Generator<History> {
  const { steps, setting, aheadMs, isLww } = history;
  for (const count of [2, 1])
    for (let at = steps.length - count; at >= 0; at--) yield { ...history, steps: steps.toSpliced(at, count) };
  if (setting !== 'plain' && steps.every(({ action }) => action !== 'collect'))
    yield { ...history, setting: 'plain', aheadMs: aheadMs.map(() => 0) };
  if (isLww) yield { ...history, isLww: false };
  for (const [at, step] of steps.entries())
    for (const [member, plain] of Object.entries(PLAIN_STEP))
      if (step[member as keyof Step] !== plain)
        yield { ...history, steps: steps.with(at, { ...step, [member]: plain }) };
}

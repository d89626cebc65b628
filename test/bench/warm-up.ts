import type { PartContext } from './parts/part.ts';
import { isSteady } from './statistics.ts';

/**
 * Repeats each load until its rate has stopped rising. A new process gets twice as fast while V8 compiles, which takes longer the more code
 * a request runs. A load resolves with its rate, or with any number that rises with the speed.
 */
export async function warmUp(
  { options, say }: Pick<PartContext, 'options' | 'say'>,
  ...loads: readonly (() => Promise<number>)[]
): Promise<void> {
  for (const load of loads) {
    const rates: number[] = [];
    while (!isSteady(rates) && rates.length < options.warmUpRunsMax) rates.push(await load());
    // A quick run does not try to reach a steady rate.
    if (!isSteady(rates) && rates.length > 1) say(`the rate was still rising after ${rates.length} runs to warm up`);
  }
}

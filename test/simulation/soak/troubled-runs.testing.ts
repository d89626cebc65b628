import type { Outcome } from '../kinds.ts';

/** The seeds with which a run ends in each possible way. */
export const SEEDS = { passes: 1, fails: 2, failsWithText: 3, throws: 4, leavesRejection: 5, loops: 6, waits: 7 };

export async function runSeed(seed: number): Promise<Outcome> {
  if (seed === SEEDS.fails) return { failure: { message: 'a write is lost' } };
  if (seed === SEEDS.failsWithText) return { failure: 'a read is old' };
  if (seed === SEEDS.throws) throw new Error('out of order');
  if (seed === SEEDS.leavesRejection) void Promise.reject(new Error('nobody waits'));
  if (seed === SEEDS.loops) for (;;);
  if (seed === SEEDS.waits) await new Promise(() => undefined);
  return { counts: { histories: 4, historiesJudged: 3, 'exempt laws/idle': 0, 'exempt laws/used': 1 } };
}

import { fail } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import type { Regions } from '@meridian/server/node/cluster.testing';
import { Operator } from '../changes/operator.ts';
import { InvariantBroken } from '../cluster/invariant-broken.ts';

const keysCalled = (prefix: string): readonly string[] => Array.from({ length: 20 }, (_none, at) => `${prefix}-${at}`);

/** The keys that a scenario deletes. */
export const GONE = keysCalled('gone');
export const LATE = keysCalled('late');

/**
 * Fills an eventual and a strong namespace, and runs `history`. The application must then see all its keys, and none
 * that it has deleted.
 */
export async function afterHistory(
  regions: Regions,
  placement: Placement,
  history: (operator: Operator) => Promise<void>,
): Promise<void> {
  const operator = new Operator(regions);
  const play = async (): Promise<void> => {
    await operator.application.put([...GONE, ...keysCalled('kept')]);
    await operator.wait(8_000);
    await history(operator);
    await operator.check();
  };
  // The search for planted bugs counts only assertions.
  await operator.play(placement, play).catch((error: unknown) => {
    if (error instanceof InvariantBroken) fail(error.message);
    throw error;
  });
}

/** Long enough for every store that is not held up to bootstrap and to clean. */
export const CHANGE_MS = 20_000;

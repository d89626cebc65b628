import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import { expect, it } from 'vitest';
import { codeOf, layoutOf } from '../cluster.testing.ts';
import { ensureValidPlacement, ensureWillHaveReplicas } from './placement-checks.ts';

/** The region ap replaces eu, and us goes from three stores to two. */
function layoutsIn(phase: LayoutPhase) {
  const running = { phase, before: layoutOf({ us: 3, eu: 1 }).regions, after: layoutOf({ us: 2, ap: 1 }).regions };
  return {
    placement: { layout: layoutOf({ us: 3, eu: 1, ap: 1 }) },
    catalog: { layout: { latest: { running } } },
  } as never;
}

it('allows a region as many replicas as it will have stores after the change', () => {
  ensureValidPlacement({ us: 2 }, layoutsIn('copying'));
  expect(() => ensureValidPlacement({ us: 3 }, layoutsIn('copying'))).toThrow('Ask for at most 2');
});

it.each([
  [{ us: 1, ap: 1, eu: 0 }, 'copying', true],
  [{ us: 1, eu: 1 }, 'copying', false],
  [{ ap: 1 }, 'copying', false],
  [{ ap: 1, eu: 1 }, 'stable', true],
  [{ eu: 1 }, 'stable', false],
] as const)('lets a namespace with %j be created or restored in phase %s: %s', async (placement, phase, may) => {
  const checked = async () => ensureWillHaveReplicas(placement, layoutsIn(phase));
  expect(await codeOf(checked())).toBe(may ? 'no error' : 'NAMESPACE_CONFLICT');
});

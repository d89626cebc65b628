import { definitionAfterDrop } from '@meridian/core/cluster/definitions/namespace-changes';
import { DEFAULT_DEFINITION } from '@meridian/core/cluster/definitions/namespace-definition';
import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import { expect, it } from 'vitest';
import { layoutOf } from '../cluster.testing.ts';
import { isDefinitionStranded } from './stranded-namespaces.ts';

/** The region ap replaces eu. */
const changeIn = (phase: LayoutPhase) => ({
  epoch: 1,
  since: 1,
  phase,
  before: layoutOf({ us: 1, eu: 1 }).regions,
  after: layoutOf({ us: 1, ap: 1 }).regions,
});

it.each([
  ['us', 'copying', false, false],
  ['eu', 'copying', true, true],
  ['eu', 'stable', false, false],
  ['ap', 'rewriting', true, false],
  ['ap', 'switched', false, false],
  ['long-gone', 'copying', true, false],
] as const)(
  'a namespace in %s is at risk in phase %s: %s, and if it is dropped: %s',
  (region, phase, ifLive, ifDropped) => {
    const shop = { ...DEFAULT_DEFINITION, placement: { [region]: 1 } };
    const definitions = [shop, definitionAfterDrop(shop, 0, 1_000), definitionAfterDrop(shop, 0, 0)];
    expect(definitions.map((one) => isDefinitionStranded('shop', one, changeIn(phase)))).toEqual([
      ifLive,
      ifDropped,
      false,
    ]);
  },
);

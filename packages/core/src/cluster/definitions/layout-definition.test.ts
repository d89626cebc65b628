import { expect, it } from 'vitest';
import type { NamespaceId } from '../../base/ids.ts';
import type { LayoutPhase } from '../placement/layout-phases.ts';
import { regionOf } from '../placement/plan/layout.testing.ts';
import {
  buildLayoutDefinition,
  effectivePlacement,
  type LayoutDefinition,
  withChangeCancelled,
  withChangeStarted,
  withNextPhase,
  withPause,
  withStableLayout,
} from './layout-definition.ts';

const SHOP = 'shop.1' as NamespaceId;
const OLD = [regionOf('eu', ['eu-1'])];
const NEW = [...OLD, regionOf('us', ['us-1@2'])];
const FILE = { version: 1, cluster: 'test', regions: OLD };

/** A change that adds a region, and confines the namespace to eu. */
function changeIn(phase: LayoutPhase): LayoutDefinition {
  let definition = withChangeStarted(buildLayoutDefinition(FILE), OLD, NEW, {
    moved: { [SHOP]: { eu: 1 } },
  });
  for (let epoch = 1; definition.running?.phase !== phase; epoch++)
    definition = withNextPhase(definition, epoch) as LayoutDefinition;
  return definition;
}

const shopIn = (definition?: LayoutDefinition) =>
  definition?.running && effectivePlacement(definition.running, SHOP, 'all');

it('keeps a moved namespace in its new regions through later changes, until it is removed', () => {
  const done = changeIn('stable');
  for (const later of [done, withChangeStarted(done, NEW, OLD), withStableLayout(changeIn('copying'), OLD)])
    expect(shopIn(later)).toEqual({ placement: { eu: 1 } });
  expect(withChangeStarted(done, NEW, OLD, { isRemoved: () => true }).running?.placements).toBeUndefined();
});

it('takes each step once, even if two nodes propose it', () => {
  expect(withNextPhase(changeIn('copying'), 1)).toBeUndefined();
  expect(withNextPhase(changeIn('stable'), 7)).toBeUndefined();
});

it.each([
  ['announced', 'switched'],
  ['rewriting', 'switched'],
  ['switched', 'both'],
] as const)('turns a change back from %s to %s, but only once', (from, phase) => {
  const back = withChangeCancelled(changeIn(from), 'why') as LayoutDefinition;
  expect(back.running).toMatchObject({ phase, before: NEW, after: OLD, reason: 'why' });
  expect(shopIn(back)).toEqual({ placement: 'all', movingFrom: { eu: 1 } });
  expect(withChangeCancelled(back)).toBeUndefined();
});

it.each(['cleaning', 'stable'] as const)('cancels nothing in phase %s, when the old copies may be gone', (phase) => {
  expect(withChangeCancelled(changeIn(phase))).toBeUndefined();
});

it('pauses only a change that is under way', () => {
  const copying = changeIn('copying');
  expect(withPause(copying, true)).toMatchObject({ version: copying.version + 1, running: { isPaused: true } });
  expect(withPause(copying, false)).toBeUndefined();
  expect(withPause(changeIn('stable'), true)).toBeUndefined();
});

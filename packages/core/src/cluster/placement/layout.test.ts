import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { RegionName, StoreName } from '../../base/ids.ts';
import {
  checkPlacement,
  type FormerStore,
  type Layout,
  type LayoutRegion,
  type LayoutStore,
  layoutFingerprint,
  REPLICAS_PER_REGION_MAX,
} from './layout.ts';

function region(name: string, ...stores: [string, number][]): LayoutRegion {
  return {
    name: name as RegionName,
    latitude: 0,
    longitude: 0,
    stores: stores.map(([store, capacity]) => ({ name: store as StoreName, region: name as RegionName, capacity })),
    nodes: [],
  };
}

const east = region('us-east', ['a', 1], ['b', 2]);
const central = region('eu-central', ['c', 1]);
const layout: Layout = { version: 1, cluster: 'test', regions: [east, central] };

describe('checkPlacement', () => {
  it.each(['all', { 'us-east': 1 }, { 'us-east': 0, 'eu-central': REPLICAS_PER_REGION_MAX }])(
    'accepts %j',
    (placement) => {
      expect(checkPlacement(placement, layout)).toEqual({ placement });
    },
  );

  it.each([
    ['ALL', 'must be "all", or an object'],
    [null, 'must be "all", or an object'],
    [undefined, 'must be "all", or an object'],
    [['us-east'], 'must be "all", or an object'],
    [1, 'must be "all", or an object'],
    [{}, 'at least one region'],
    [{ 'us-east': 0 }, 'at least one region'],
    [{ 'us-east': -1 }, 'placement of us-east'],
    [{ 'us-east': 1.5 }, 'placement of us-east'],
    [{ 'us-east': '1' }, 'placement of us-east'],
    [{ 'us-east': REPLICAS_PER_REGION_MAX + 1 }, 'from 0 to 16'],
    [{ 'us-east': Number.NaN }, 'placement of us-east'],
    [{ 'us-east': null }, 'placement of us-east'],
    [
      { 'us-east': 1, atlantis: 1 },
      'names "atlantis", which is not a region of this cluster. The regions are us-east, eu-central.',
    ],
    [JSON.parse('{"__proto__": {"us-east": 1}}') as unknown, 'names "__proto__"'],
    [{ ['x'.repeat(100_000)]: 1 }, `names "${'x'.repeat(64)}"`],
  ])('says what is wrong with %j', (placement, problem) => {
    expect(checkPlacement(placement, layout)).toEqual({ problem: expect.stringContaining(problem) as unknown });
  });

  it('returns a copy, so that later changes of the argument have no effect', () => {
    const given = { 'us-east': 1 };
    const checked = checkPlacement(given, layout);
    given['us-east'] = 99;
    expect(checked).toEqual({ placement: { 'us-east': 1 } });
  });

  it('accepts only valid placements, for any JSON value', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.jsonValue(),
          fc.dictionary(fc.constantFrom('us-east', 'eu-central', 'x'), fc.integer({ min: -1, max: 17 })),
        ),
        (value) => {
          const checked = checkPlacement(value, layout);
          if ('problem' in checked || checked.placement === 'all') return;
          const counts = Object.values(checked.placement);
          expect(
            counts.every((count) => Number.isInteger(count) && count >= 0 && count <= REPLICAS_PER_REGION_MAX),
          ).toBe(true);
          expect(counts.some((count) => count > 0)).toBe(true);
          expect(['us-east', 'eu-central']).toEqual(expect.arrayContaining(Object.keys(checked.placement)));
        },
      ),
    );
  });
});

describe('layoutFingerprint', () => {
  const fingerprint = layoutFingerprint(layout);

  it('never changes for stores of the first version, because a change would make nodes bootstrap every store anew', () => {
    expect(fingerprint).toBe('[["us-east",[["a",1],["b",2]]],["eu-central",[["c",1]]]]');
    const withVersions = {
      ...central,
      stores: central.stores.map((store) => ({ ...store, joined: 1 })),
      formerStores: [],
    };
    expect(layoutFingerprint({ ...layout, regions: [east, withVersions] })).toBe(fingerprint);
  });

  it('does not depend on the order of stores or on the version', () => {
    const reversed = { ...east, stores: east.stores.toReversed() };
    expect(layoutFingerprint({ ...layout, version: 2, regions: [reversed, central] })).toBe(fingerprint);
  });

  it('differs for layouts with another placement', () => {
    const others = [
      [central, east],
      [east],
      [region('us-east', ['a', 1], ['b', 3]), central],
      [region('us-east', ['a', 1], ['d', 2]), central],
      [region('us-west', ['a', 1], ['b', 2]), central],
    ];
    for (const regions of others) expect(layoutFingerprint({ ...layout, regions })).not.toBe(fingerprint);
  });

  it('differs for layouts with another history, because the rings depend on it', () => {
    const [a, b] = east.stores as [LayoutStore, LayoutStore];
    const withHistory = (stores: LayoutStore[], ...formerStores: FormerStore[]) =>
      layoutFingerprint({ ...layout, regions: [{ ...east, stores, formerStores }, central] });
    const once = { ...b, left: 2 };
    const again = { ...b, joined: 3, left: 4 };
    const texts = [
      fingerprint,
      withHistory([a, { ...b, joined: 2 }]),
      withHistory([a, { ...b, joined: 3 }]),
      withHistory([a], once),
      withHistory([a], { ...once, left: 3 }),
      withHistory([a], { ...once, capacity: 3 }),
      withHistory([a], once, again),
    ];
    expect(new Set(texts)).toHaveLength(texts.length);
    expect(withHistory([a], again, once)).toBe(texts.at(-1));
  });
});

import { expect, it } from 'vitest';
import { assessCluster, assessFaultTolerance } from './fault-tolerance.ts';

/** Each letter is a store in that zone, and a dash is one without a zone. */
function regionsOf(zones: Record<string, string>) {
  return Object.entries(zones).map(([name, letters]) => ({
    name,
    stores: Array.from(letters, (zone, at) => ({ name: `${name}-${at + 1}`, zone: zone === '-' ? undefined : zone })),
  }));
}

it.each([
  [{ us: 'abc' }, 'strong', 'all', 'losing the store us-1, us-2 or us-3 loses data', true],
  [
    { us: 'abc' },
    'strong',
    { us: 3 },
    'it survives the loss of any one store or zone, but losing the region us loses data',
    false,
  ],
  [
    { us: 'aab' },
    'eventual',
    { us: 3 },
    'losing the zone us/a makes it unavailable, and may lose its last writes; losing the region us loses data',
    true,
  ],
  [{ us: '-', eu: '-' }, 'strong', 'all', 'losing the store us-1 or eu-1 makes it unavailable', true],
  [{ us: '-', eu: '-' }, 'eventual', 'all', 'it survives the loss of any one store, zone or region', false],
  [
    { us: '--', eu: '--' },
    'strong',
    { us: 2, eu: 2 },
    'it survives the loss of any one store or zone, but losing the region us or eu makes it unavailable',
    true,
  ],
  [
    { us: '--', eu: '-' },
    'strong',
    { us: 2, eu: 1 },
    'it survives the loss of any one store or zone, but losing the region us makes it unavailable, and may lose its last writes',
    true,
  ],
  [{ us: 'ab', eu: '-', ap: '-' }, 'strong', 'all', 'it survives the loss of any one store, zone or region', false],
] as const)(
  'says what the stores %j survive of a namespace that is %s and placed %j',
  (zones, mode, placement, text, isAvoidable) => {
    expect(assessFaultTolerance(regionsOf(zones), [{ name: 'shop', mode, placement }])).toEqual([
      { line: `shop: ${text}`, hasAvoidableRisk: isAvoidable },
    ]);
  },
);

it('gives namespaces that fare alike one line', () => {
  const namespaces = [{ name: 'carts' }, { name: 'names', mode: 'strong' }];
  expect(assessFaultTolerance(regionsOf({ us: '-' }), namespaces).map(({ line }) => line)).toEqual([
    'carts, names: losing the store us-1 loses data',
  ]);
});

function assessWithAllVoting(zones: Parameters<typeof regionsOf>[0]) {
  const regions = regionsOf(zones);
  const voters = regions.flatMap(({ stores }) => stores.map(({ name }) => name));
  return assessCluster(regions, [{ name: 'default' }], voters);
}

it.each([
  [{ us: '-', eu: '--', ap: '-' }, /^While eu is down.* 2 of the 4 stores\. Give eu fewer than half/],
  [{ us: '----', eu: '-', ap: '-' }, /^While us is down.* 4 of the 6 stores\. Give us fewer than half/],
  [{ us: '-', eu: '-' }, /Add a store in a third region,/],
])('names the region without which the metadata of %o cannot change', (zones, remedy) => {
  const [metadata, ...others] = assessWithAllVoting(zones);
  expect(metadata).toMatchObject({ line: expect.stringMatching(/^the cluster's metadata: .*unavailable/) });
  expect([metadata?.remedy, others.length]).toEqual([expect.stringMatching(remedy), 1]);
});

it.each([
  [['us-1', 'us-2', 'eu-1', 'ap-1'], expect.stringMatching(/meridian layout apply --voters balanced$/)],
  [['us-1', 'eu-1', 'ap-1'], undefined],
])('judges the metadata by its voters %j', (voters, remedy) => {
  expect(assessCluster(regionsOf({ us: '--', eu: '-', ap: '-' }), [], voters)[0]?.remedy).toEqual(remedy);
});

it('lists the metadata with the namespaces, if it survives the loss of any region', () => {
  expect(assessWithAllVoting({ us: '--', eu: '--', ap: '-' })).toEqual([
    {
      line: "default, the cluster's metadata: it survives the loss of any one store, zone or region",
      hasAvoidableRisk: false,
    },
  ]);
});

// The suites that state a promise to users are written for one node. They run again with that node in a region of three, each
// shape as a project of vitest. docs/internals/testing.md says how to work with them.

/**
 * - `three-zones`: each zone has a replica, and the third node decides the keys of `default`.
 * - `zone-down`: the same, after the third node has crashed.
 * - `no-replica`: the region has one replica, and the second node holds all keys.
 */
export const SHAPES = ['three-zones', 'zone-down', 'no-replica'] as const;

export type Shape = (typeof SHAPES)[number];

/** The shape in which this process runs its tests, or `undefined` for the cluster that each test names. */
export const SHAPE = process.env.TEST_SHAPE as Shape | undefined;

/**
 * What the three stores of the region have in the cluster file. Without zones, they count as one machine, which gets one replica.
 * A store with so small a share of the capacity gets no partition.
 */
export const STORES: readonly { readonly zone?: string; readonly capacity?: number }[] =
  SHAPE === 'no-replica'
    ? [{ capacity: 0.01 }, { capacity: 1_000 }, { capacity: 0.01 }]
    : [{ zone: 'a' }, { zone: 'b' }, { zone: 'c' }];

/** How many replicas a key has by default, in a cluster of one region. */
export const REPLICAS = SHAPE === 'three-zones' || SHAPE === 'zone-down' ? 3 : 1;

/** The simulated node whose store is nearest to a test's requests. */
export const NEAREST_HOLDER = SHAPE === 'no-replica' ? 'us-east-2' : 'us-east-1';

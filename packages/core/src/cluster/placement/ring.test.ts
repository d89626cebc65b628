import { describe, expect, it } from 'vitest';
import type { RegionName, StoreName } from '../../base/ids.ts';
import { testHash } from './hash.testing.ts';
import type { LayoutStore } from './layout.ts';
import { PARTITIONS, type Partition } from './partition.ts';
import { buildRing } from './ring.testing.ts';
import { chooseReplicas, type Ring } from './ring.ts';

function store(name: string, capacity = 1): LayoutStore {
  return { name: name as StoreName, region: 'us-east' as RegionName, capacity };
}

const at = (partition: number): Partition => partition as Partition;

describe('buildRing', () => {
  it('gives every partition to a single store', () => {
    const ring = buildRing([store('a')], testHash);
    expect(ring.tokens).toHaveLength(PARTITIONS);
    expect(new Set(ring.tokens)).toEqual(new Set(['a']));
  });

  it('has no replicas without stores', () => {
    expect(chooseReplicas(buildRing([], testHash), at(5), 3)).toEqual([]);
  });

  it('never changes for a given set of stores, because a change would move the data of every cluster', () => {
    const ring = buildRing(
      [store('us-east-1'), store('us-east-2', 2), store('us-east-3'), store('us-east-4', 1.5)],
      testHash,
    );
    expect(testHash(ring.tokens.join()).toString(16)).toBe('cc1843c3acc9bd2b');
  });

  it('hashes only the names of its stores, so that it does not depend on other regions', () => {
    const asked: string[] = [];
    const stores = [store('b'), store('a')];
    buildRing(stores, (text) => {
      asked.push(text);
      return testHash(text);
    });
    expect(asked.sort()).toEqual(['ring\0a', 'ring\0b']);
  });

  it('depends on the ratios of capacities, not on their unit', () => {
    const small = buildRing([store('a', 1), store('b', 2), store('c', 4)], testHash);
    const large = buildRing([store('a', 2 ** 40), store('b', 2 ** 41), store('c', 2 ** 42)], testHash);
    expect(large.tokens).toEqual(small.tokens);
  });
});

describe('chooseReplicas', () => {
  const a = 'a' as StoreName;
  const b = 'b' as StoreName;
  const c = 'c' as StoreName;
  const tokens = new Array<StoreName>(PARTITIONS).fill(a);
  tokens[2] = b;
  tokens[1023] = c;
  const ring: Ring = { stores: [a, b, c], tokens };

  it('walks clockwise over distinct stores', () => {
    expect(chooseReplicas(ring, at(2), 1)).toEqual(['b']);
    expect(chooseReplicas(ring, at(2), 2)).toEqual(['b', 'a']);
    expect(chooseReplicas(ring, at(3), 3)).toEqual(['a', 'c', 'b']);
  });

  it('continues from the last partition to the first', () => {
    expect(chooseReplicas(ring, at(1023), 3)).toEqual(['c', 'a', 'b']);
  });

  it('returns all stores if more are wanted, and none for 0', () => {
    expect(chooseReplicas(ring, at(0), 16)).toEqual(['a', 'b', 'c']);
    expect(chooseReplicas(ring, at(0), 0)).toEqual([]);
  });

  it('puts a store that is too small for a token after all others', () => {
    const stores = [store('tiny', 1), store('large', 1e6), store('other', 1e6)];
    const uneven = buildRing(stores, testHash);
    expect(uneven.tokens).not.toContain('tiny');
    expect(chooseReplicas(uneven, at(0), 3)).toHaveLength(3);
    expect(chooseReplicas(uneven, at(0), 3)[2]).toBe('tiny');
    expect(chooseReplicas(uneven, at(0), 2)).not.toContain('tiny');
  });
});

import type { StoreName } from '@meridian/core/base/ids';
import { PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import type { Catalog } from './catalog.ts';
import { namespacesLostWith } from './only-replicas.ts';

it('names the namespaces that have a partition whose last replica is lost', () => {
  const lastPartition: Record<string, string[]> = {
    alone: ['a'],
    halved: ['a', 'retired'],
    safe: ['a', 'b'],
    gone: ['retired'],
    nowhere: [],
  };
  const catalog = stub<Catalog>({
    all: () => Object.keys(lastPartition).map((name) => ({ name, placement: { [name]: 1 } })),
    layout: { isRetiredAndAway: (name) => name === 'retired' },
    replicasOfPartition: (namespace, partition, side) =>
      (partition === PARTITIONS - 1 && side !== 'after' ? lastPartition[namespace.name]! : ['b']).map((store) => ({
        store,
      })),
  });
  expect(namespacesLostWith(catalog, 'a' as StoreName)).toEqual(['alone', 'halved']);
  expect(namespacesLostWith(catalog, undefined)).toEqual(['gone']);
  expect(namespacesLostWith(catalog, 'a' as StoreName, 'after')).toEqual([]);
});

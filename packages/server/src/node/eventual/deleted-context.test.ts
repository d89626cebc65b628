import { expect, it } from 'vitest';
import { onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';

it('writes a key whose delete has won over a concurrent put, with the context of that state', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const { keyValues, namespaces } = cluster.node('us-1').service;
    await namespaces.put('last', { conflict: 'lww' }, optionsOf());
    await cluster.settle();
    const { head } = await cluster.put('us-1', 'key', 'old', { in: 'last' });
    await cluster.put('us-1', 'key', 'hidden', { in: 'last', context: '', rejectsOverlap: false });
    await keyValues.delete('last', 'key', head.context, optionsOf({ rejectsOverlap: false }));
    const read = await keyValues.get('last', 'key', optionsOf());
    expect(read.values).toEqual([]);
    await cluster.put('us-1', 'key', 'new', { in: 'last', context: read.head.context });
    expect(await cluster.get('us-1', 'key', { in: 'last' })).toEqual(['new']);
  }));

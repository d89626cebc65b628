import { recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { onCluster, optionsOf, valuesOf } from '../../cluster.testing.ts';
import { entriesToRaiseFloor } from '../../store/metadata/register-floors.ts';

it('a read proposes a value again that the rest of its majority lacks, by the floor that another node of that store has just raised', () =>
  onCluster({ us: { sharing: 2 }, eu: 1, ap: 1 }, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
    await cluster.put('eu-1', 'key', 'value', { in: 'exact', level: 'strong' });
    cluster.crash('ap-1');
    await cluster.settle();
    cluster.passes = (from, to) => from !== 'us-1' || to !== 'us-2';
    const id = namespaceIdFor('exact', 1);
    const key = recordKey(id, 'key');
    const read = () => cluster.node('us-2').service.keyValues.get('exact', 'key', optionsOf({ level: 'strong' }));
    await read();
    await cluster.member('us-1').process!.store.update([key], (view) => ({
      writes: [{ key, record: null }],
      metadataEntries: new Map(entriesToRaiseFloor(view, id, { round: 1_000, version: 2 })),
      result: undefined,
    }));
    // The query, a write-back that the floor rejects, and both phases. Afterwards the majority has the value.
    for (const rounds of [4, 1]) {
      const reply = await read();
      expect([valuesOf(reply), reply.head.receipt.rounds]).toEqual([['value'], rounds]);
    }
  }));

import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { describe, expect, it } from 'vitest';
import type { UpdateView } from '../../../ports/store.ts';
import { onCluster, optionsOf, THREE_REGIONS } from '../../cluster.testing.ts';
import { mergeRows } from './merge-rows.ts';

describe('a new disk whose claims cover only the write that has ended a key', () => {
  it('does not bring the key back', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.keyValues.edit('default', 'count', { kind: 'increment', by: 1 }, optionsOf());
      await cluster.time.sleep(1_000);
      await cluster
        .node('us-1')
        .service.keyValues.edit('default', 'count', { kind: 'touch', ttlMs: 1_000 }, optionsOf());
      const key = [...cluster.disk('us-1').durableKeys()].find((held) => held.endsWith('count')) as RecordKey;
      const bytes = (await cluster.member('us-1').process!.store.get(key)) as Uint8Array;
      const view = {
        store: 'ap-1.new' as StoreId,
        nextSequence: 1 as Sequence,
        position: (id: StoreId) => (id === cluster.storeId('us-1') ? { applied: 1_000 } : undefined),
        record: () => undefined,
      } as unknown as UpdateView;
      const endMs = collectableFromMs(bytes) as number;
      const { writes } = mergeRows(view, [{ key, bytes }], {
        wallMs: endMs + 30_000,
        isBootstrap: true,
        ignoresRemovalFloor: false,
        missingRecords: { isBootstrapCopying: () => false, removedWrites: () => view.claims },
        addChosen: (_key, state) => state,
        isArriving: () => false,
      });
      expect(writes.map(({ record }) => record && collectableFromMs(record))).toEqual([endMs]);
    }));
});

import type { RecordKey } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { recordedLog } from '../../../recorded-log.testing.ts';
import { PING_MS } from '../../../runtime/limits.ts';
import { PENDING_COMPARISONS_ENTRY, parsePendingComparisons } from '../../../store/metadata/comparison-schedule.ts';
import { onStore } from '../../../store/store.testing.ts';
import { UnreplicatedValues } from './unreplicated-values.ts';

it.each([
  ['compares its store with the others if it had stopped with such a value', 'us-1', true, ['eu-1']],
  ['does not if the value was replicated by then', 'us-1', false, []],
  ['leaves the values of another node of its store to that node', 'us-2', true, []],
])('a node that starts %s', (_title, node, isUnfinished, compared) =>
  onStore(async ({ store, time }) => {
    const placement = { allStores: () => [{ name: 'us-1' }, { name: 'eu-1' }] };
    const start = (name: string) =>
      new UnreplicatedValues({ store, placement, log: recordedLog(), self: { node: name, store: 'us-1' } } as never);
    const before = start('us-1');
    before.add('shop.1\0key' as RecordKey);
    await time.sleep(PING_MS);
    before.keepOnly(() => isUnfinished);
    await time.sleep(PING_MS);
    start(node).keepOnly(() => false);
    await time.sleep(PING_MS);
    expect([...parsePendingComparisons(store.metadataEntry(PENDING_COMPARISONS_ENTRY)).pending]).toEqual(compared);
  }),
);

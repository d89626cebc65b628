import {
  buildLayoutDefinition,
  LAYOUT_DEFINITION_NAME,
  type LayoutDefinition,
  withStableLayout,
} from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { ballot, value } from '@meridian/core/consensus/paxos/register.testing';
import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import { expect, it } from 'vitest';
import type { Store } from '../../ports/store.ts';
import { CLUSTER_ENTRY } from '../cluster/membership.ts';
import { layoutOf, THREE_REGIONS } from '../cluster.testing.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { encodeDefinition, parseDefinition } from '../store/catalog/stored-definition.ts';
import { onStore } from '../store/store.testing.ts';
import { ensureStoreOfCluster } from './former-cluster.ts';

const KEY = definitionKey(LAYOUT_DEFINITION_NAME);
const FORMER = layoutOf(THREE_REGIONS);
const ALONE = { ...layoutOf({ us: 1 }), cluster: 'copy' };
const RENAMED = { ...FORMER, cluster: 'shop' };
const FIRST = buildLayoutDefinition(FORMER);
const CHANGED = withStableLayout(FIRST, FORMER.regions);

async function join(store: Store, definition: LayoutDefinition): Promise<void> {
  const record = buildChosenValueRow(KEY, ballot(1), value(1, { body: encodeDefinition(definition) })).bytes;
  await store.update([KEY], () => ({ writes: [{ key: KEY, record }], result: undefined }));
  await store.setMetadataEntry(CLUSTER_ENTRY, FORMER.cluster);
}

it.each([
  ['replaces the first layout of a copy', FIRST, ALONE, true],
  ['replaces the changed layout of a copy', CHANGED, ALONE, true],
  ['keeps the layout of a renamed cluster', CHANGED, RENAMED, false],
  ['keeps the layout of a renamed single node', buildLayoutDefinition(ALONE), ALONE, false],
  ['changes nothing under the same name', CHANGED, { ...ALONE, cluster: FORMER.cluster }, false],
])('adoption %s', (_title, definition, file, isReplaced) =>
  onStore(async ({ store }) => {
    const { id } = store;
    await join(store, definition);
    await ensureStoreOfCluster(store, file, FORMER.cluster);
    const stored = parseDefinition<LayoutDefinition>(decodeRowAsRecord((await store.get(KEY)) as Uint8Array));
    expect(stored).toEqual(isReplaced ? withStableLayout(definition, file.regions) : definition);
    expect([store.id !== id, store.metadataEntry(CLUSTER_ENTRY)]).toEqual([isReplaced, file.cluster]);
  }),
);

it.each([undefined, 'staging', 'copy'])('a store of another cluster stays unchanged with the flag %s', (adoptFrom) =>
  onStore(async ({ store }) => {
    await join(store, FIRST);
    const { id, sequence } = store;
    await expect(ensureStoreOfCluster(store, ALONE, adoptFrom)).rejects.toThrow(/not to copy.*--adopt-store test$/);
    expect([store.id, store.sequence, store.metadataEntry(CLUSTER_ENTRY)]).toEqual([id, sequence, 'test']);
  }),
);

it('a copy cannot rejoin its cluster', () =>
  onStore(async ({ store }) => {
    await join(store, FIRST);
    await ensureStoreOfCluster(store, ALONE, FORMER.cluster);
    await expect(ensureStoreOfCluster(store, FORMER, ALONE.cluster)).rejects.toThrow('cannot rejoin test');
  }));

import type { NodeName } from '@meridian/core/base/ids';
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
import { CLUSTER_ENTRY } from '../cluster/membership.ts';
import { layoutOf, THREE_REGIONS } from '../cluster.testing.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { encodeDefinition, parseDefinition } from '../store/catalog/stored-definition.ts';
import { onStore } from '../store/store.testing.ts';
import { leaveFormerCluster } from './former-cluster.ts';

const KEY = definitionKey(LAYOUT_DEFINITION_NAME);
const NODE = 'us-1' as NodeName;
const FORMER = layoutOf(THREE_REGIONS);
const ALONE = { ...layoutOf({ us: 1 }), cluster: 'copy' };

it.each([
  ['leaves its cluster if it starts alone under another name', [FORMER, ALONE], true],
  ['stays if the name is the same', [FORMER, { ...ALONE, cluster: FORMER.cluster }], false],
  ['stays if the whole cluster was renamed', [FORMER, { ...FORMER, cluster: 'renamed' }], false],
  ['stays if it has never recorded a name, and shows no sign of being a copy', [ALONE], false],
])('a store %s', (_title, files, leaves) =>
  onStore(async ({ store }) => {
    const { id } = store;
    const body = encodeDefinition(withStableLayout(buildLayoutDefinition(FORMER, undefined), FORMER.regions));
    const record = buildChosenValueRow(KEY, ballot(1), value(1, { body })).bytes;
    await store.update([KEY], () => ({ writes: [{ key: KEY, record }], result: undefined }));
    for (const file of files) await leaveFormerCluster(store, NODE, file);
    const stored = parseDefinition<LayoutDefinition>(decodeRowAsRecord((await store.get(KEY)) as Uint8Array));
    expect(stored?.running?.after).toEqual((leaves ? ALONE : FORMER).regions);
    expect(store.id !== id).toBe(leaves);
  }),
);

it('a store keeps the recorded name of its cluster until its peers confirm another', () =>
  onStore(async ({ store }) => {
    for (const file of [FORMER, { ...FORMER, cluster: 'renamed' }]) await leaveFormerCluster(store, NODE, file);
    expect(store.metadataEntry(CLUSTER_ENTRY)).toBe(FORMER.cluster);
  }));

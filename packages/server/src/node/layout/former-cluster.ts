import {
  isSameLayout,
  LAYOUT_DEFINITION_NAME,
  type LayoutDefinition,
  withStableLayout,
} from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Layout } from '@meridian/core/cluster/placement/layout';
import {
  decodeRegister,
  decodeRegisterValue,
  encodeRegisterValue,
} from '@meridian/core/consensus/codec/register-codec';
import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import { type RecordWrite, type Store, StoreOpenError } from '../../ports/store.ts';
import { CLUSTER_ENTRY } from '../cluster/membership.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { encodeDefinition, parseDefinition } from '../store/catalog/stored-definition.ts';
import { isFenced } from '../store/losses/losses.ts';
import { LAST_LAYOUT_ENTRY } from '../store/metadata/last-layout-entry.ts';

const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);
/** The metadata entry with the name of the cluster that a copy has left. */
const LEFT_CLUSTER_ENTRY = 'left-cluster';

/**
 * Ensures that the store belongs to the cluster that `file` names. Call this before the node uses the store.
 *
 * A store of the cluster `adoptFrom` takes the name in the file. If the file has one node, and the store has been
 * part of something else, it is a copy from which an operator wants to read old data. It must not contact the original
 * nodes, so it also takes a new id, and the file replaces its layout.
 * @throws StoreOpenError OTHER_STORE for a store of any other cluster, which stays unchanged
 */
export async function ensureStoreOfCluster(store: Store, file: Layout, adoptFrom: string | undefined): Promise<void> {
  const owner = store.metadataEntry(CLUSTER_ENTRY) ?? adoptFrom ?? file.cluster;
  if (owner === file.cluster) return;
  if (store.metadataEntry(LEFT_CLUSTER_ENTRY) === file.cluster)
    throw new StoreOpenError(
      'OTHER_STORE',
      `the store is a copy that has run as the cluster ${owner}, and cannot rejoin ${file.cluster}: start the node with its own store or an empty one`,
    );
  if (owner !== adoptFrom)
    throw new StoreOpenError(
      'OTHER_STORE',
      `the store belongs to the cluster ${owner}, not to ${file.cluster}: start the node with its own store or an empty one. Only if this store is a copy, or you have renamed the cluster, start once with --adopt-store ${owner}`,
    );
  const layout = decodeLayout(await store.get(LAYOUT_KEY));
  if (!isCopy(store, layout, file)) return store.setMetadataEntry(CLUSTER_ENTRY, file.cluster);
  // Take a new id first. Under the old id, the write below would reuse a sequence number that the original store may
  // have given to another write. `view.record(0)` is the stored row of `LAYOUT_KEY`.
  await store.renewId();
  await store.update([LAYOUT_KEY], (view) => ({
    writes: writesToReplaceLayout(file, view.record(0)),
    metadataEntries: new Map([
      [CLUSTER_ENTRY, file.cluster],
      [LEFT_CLUSTER_ENTRY, owner],
      [LAST_LAYOUT_ENTRY, JSON.stringify(file.regions)],
    ]),
    result: undefined,
  }));
}

/**
 * A fenced disk counts even if it is its cluster's only store, because it may have the last copy of some keys. The new
 * store id lets it serve them.
 */
function isCopy(store: Store, stored: LayoutDefinition | undefined, file: Layout): boolean {
  const [node, ...others] = file.regions.flatMap(({ nodes }) => nodes);
  if (others.length > 0) return false;
  if (isFenced(store) || !stored || !isSameLayout(file, stored)) return true;
  if (!stored.running) return false;
  const { before, after, phase } = stored.running;
  return [...after, ...(phase === 'stable' ? [] : before)].some(({ nodes }) =>
    nodes.some(({ name }) => name !== node?.name),
  );
}

function decodeLayout(bytes: Uint8Array | undefined): LayoutDefinition | undefined {
  return bytes && parseDefinition<LayoutDefinition>(decodeRowAsRecord(bytes));
}

/** Rewrites the layout's Paxos register (`bytes`) so that its chosen value has the cluster file's regions. */
function writesToReplaceLayout({ regions }: Layout, bytes: Uint8Array | undefined): readonly RecordWrite[] {
  const chosenProposal = bytes && decodeRegister(bytes).committed;
  const value = chosenProposal?.value && decodeRegisterValue(encodeRegisterValue(chosenProposal.value));
  const definition = decodeLayout(bytes);
  if (!chosenProposal || !value || !definition) return [];
  const body = encodeDefinition(withStableLayout(definition, regions));
  return [
    { key: LAYOUT_KEY, record: buildChosenValueRow(LAYOUT_KEY, chosenProposal.ballot, { ...value, body }).bytes },
  ];
}

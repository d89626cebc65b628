import type { NodeName } from '@meridian/core/base/ids';
import {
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
import type { RecordWrite, Store } from '../../ports/store.ts';
import { CLUSTER_ENTRY } from '../cluster/membership.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import { encodeDefinition, parseDefinition } from '../store/catalog/stored-definition.ts';
import { isFenced } from '../store/losses/losses.ts';
import { mayBeOlderDiskCopy } from '../store/metadata/disk-metadata.ts';

const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);

/**
 * Lets an operator read old data from a copy of a store, by starting it with a cluster file that has one node and a new
 * cluster name. The layout on the copy's disk still names the original nodes, which this node must not contact. So the
 * store takes a new id, and its layout is replaced by `file`, the layout in the cluster file. A store that is not such
 * a copy keeps both. Call this before the node uses the store.
 */
export async function leaveFormerCluster(store: Store, node: NodeName, file: Layout): Promise<void> {
  // The name of the cluster to which the store last belonged.
  const formerName = store.metadataEntry(CLUSTER_ENTRY);
  if (formerName === file.cluster) return;
  // `running.after` has the regions of the stored layout, or of its target if a layout change was in progress.
  const storedRegions = decodeLayout(await store.get(LAYOUT_KEY))?.running?.after ?? [];
  const storedNodes = storedRegions.flatMap(({ nodes }) => nodes);
  const fileNodes = file.regions.flatMap(({ nodes }) => nodes);
  // A single node has a cluster to leave if the stored layout has other nodes, or if its disk is fenced. A fenced disk
  // may have the last copy of some keys. The new store id lets it serve them, and the new cluster name keeps it out of
  // its former cluster.
  const isStandalone = fileNodes.length === 1 && (storedNodes.some(({ name }) => name !== node) || isFenced(store));
  // Without a recorded name, nothing shows that the name is new: this may be a real member with an outdated cluster
  // file. Such a store counts as a copy only if both the node's address (`peer`) and the store's data file
  // (`mayBeOlderDiskCopy`) have changed since it last ran in the stored layout.
  const isNotAtStoredAddress = storedNodes.every(({ name, peer }) => name !== node || peer !== fileNodes[0]?.peer);
  if (!isStandalone || (formerName === undefined && !(isNotAtStoredAddress && mayBeOlderDiskCopy(store)))) {
    // The store stays in its cluster, so record the name if there is none. A different name means that the cluster is
    // being renamed. `cluster/membership.ts` replaces it once the peers have confirmed that, and also retries if this
    // write fails.
    if (formerName === undefined) await store.setMetadataEntry(CLUSTER_ENTRY, file.cluster).catch(() => undefined);
    return;
  }
  // Take a new id first. Under the old id, the write below would reuse a sequence number that the original store may
  // have given to another write. `view.record(0)` is the stored row of `LAYOUT_KEY`.
  await store.renewId();
  await store.update([LAYOUT_KEY], (view) => ({
    writes: storedNodes.length > 0 ? writesToReplaceLayout(file, view.record(0)) : [],
    // The metadata entries to set in the same write.
    metadataEntries: new Map([[CLUSTER_ENTRY, file.cluster]]),
    result: undefined,
  }));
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

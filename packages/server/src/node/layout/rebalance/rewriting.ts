import type { NamespaceId, RecordKey } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { Deadline } from '../../runtime/deadline.ts';
import type { NodeContext } from '../../store/context.ts';
import { scanNamespacePages } from '../../store/rows/pages.ts';
import type { Strong } from '../../strong/strong.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'hashes' | 'peers' | 'self' | 'store'>;

const PAGE = { rowsMax: 512, bytesMax: 1024 * 1024 };
const REWRITE_TIMEOUT_MS = 5_000;

/**
 * Hands the Paxos registers over to their new replicas, by proposing each moved register's value again. A value may have been chosen by the
 * old replicas only, and a quorum of the new ones must have it before they decide alone.
 *
 * Every old replica does this for all its registers, because a single replica may lack some chosen values. Concurrent proposers of one
 * register delay each other, so each store starts with the registers for which it is the first live replica.
 * @throws QUORUM_UNAVAILABLE; the caller must then retry
 */
export async function rewriteMovedRegisters(context: Dependencies, registers: Strong['proposer']): Promise<void> {
  const { catalog, store, clock } = context;
  const strongNamespaces = catalog.retainedNamespaces().filter(({ mode }) => mode === 'strong');
  const ids = [CATALOG_NAMESPACE, ...strongNamespaces.map(({ id }) => id)];
  for (const isFirst of [true, false])
    for (const id of ids)
      for await (const rows of scanNamespacePages(store, id, PAGE, clock)) {
        const moved = rows
          .filter(({ key, record }) => isRegisterBytes(record) && isMoved(context, id, key))
          .filter(({ key }) => isFirstReplica(context, key) === isFirst);
        await Promise.all(
          moved.map(({ key, record }) => {
            const { promised } = decodeRegister(record);
            return registers.ensureAcceptedByQuorum(key, promised, 'layout', new Deadline(clock, REWRITE_TIMEOUT_MS));
          }),
        );
      }
}

function isFirstReplica({ catalog, peers, self }: Dependencies, key: RecordKey): boolean {
  return (
    catalog.replicas(key).find(({ store }) => store === self.store || peers.isStoreLive(store))?.store === self.store
  );
}

function isMoved({ catalog, hashes }: Dependencies, id: NamespaceId, key: RecordKey): boolean {
  // The running layout change, if any.
  const { layoutChange } = catalog;
  if (!layoutChange) return false;
  if (id === CATALOG_NAMESPACE) return layoutChange.isCatalogMoved;
  const namespace = catalog.byId(id);
  if (!namespace || namespace === 'dropped') return false;
  return layoutChange.isPartitionMoved(namespace, partitionOf(hashes.text, key, namespace.partitionBy));
}

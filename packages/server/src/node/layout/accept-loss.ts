import { MeridianError } from '@meridian/core/base/errors';
import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Loss } from '@meridian/core/cluster/definitions/loss';
import { versionByClock, withVersionsAbove } from '@meridian/core/cluster/definitions/namespace-changes';
import {
  CATALOG_NAMESPACE,
  DEFAULT_DEFINITION,
  namespaceNameOf,
} from '@meridian/core/cluster/definitions/namespace-definition';
import type { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import type { AcceptedLoss } from '../service/layout.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { storesNamedInLosses } from '../store/losses/losses.ts';
import { reinstateOnlyStore } from './fenced-store.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'bootstrap' | 'catalog' | 'clusterClock' | 'log' | 'losses' | 'peers' | 'self' | 'store'
>;

/**
 * Implements `meridian layout accept-loss`. When a majority of a strong key's replicas has lost its data, the nodes
 * record a *loss*, and stop serving the key. The loss is *open* until an operator accepts it.
 *
 * If versions 8 and 9 of a key were lost, its next write must not get version 8 again. So each loss has a `mark`, a
 * number derived from the clock that exceeds all earlier versions. To accept a loss is to make each affected namespace
 * issue only versions above the mark. A node serves the keys again as soon as it sees that change.
 *
 * This function accepts the open losses known to this node. In three cases it also assumes that all stores were rolled
 * back to a snapshot, and so raises the versions of all strong namespaces, which the result lists in `raised`:
 * - No loss is open. Disks that were all rolled back together cannot detect their loss.
 * - An open loss is a rollback, which may have affected more stores than it names.
 * - This node runs on a fenced disk, which lacks the writes made to its replacement. If the cluster has no other store,
 *   `reinstateOnlyStore` lifts the fence. Otherwise it throws.
 *
 * When this resolves, all connected nodes know of the acceptance. If it fails partway, the remaining losses stay open,
 * and are still reported.
 * @throws QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN, LAYOUT_CONFLICT
 */
export async function acceptLoss(
  context: Dependencies,
  agreement: LayoutAgreement,
  definitions: DefinitionRegisters,
  options: RequestOptions,
): Promise<AcceptedLoss> {
  const { losses, clusterClock, log } = context;
  if (losses.isOwnDiskFenced) await reinstateOnlyStore(context, describeRollbackOfAll(context));
  const { unaccepted } = losses;
  const assumedRollbacks =
    unaccepted.length === 0 || unaccepted.some(({ isRollback }) => isRollback) ? [describeRollbackOfAll(context)] : [];
  const lossesToAccept = [...unaccepted, ...assumedRollbacks];
  // Fence the lost disks, by recording each open loss again with their ids in `shutOut`.
  await losses.learn(unaccepted.map((loss) => ({ ...loss, shutOut: replacedIds(context, loss.stores) })));
  const mark = Math.max(...lossesToAccept.map((loss) => loss.mark));
  try {
    await Promise.all(
      namespaceNamesIn(lossesToAccept).map((name) =>
        definitions.change(name, options, (current = DEFAULT_DEFINITION) =>
          withVersionsAbove(current, mark, clusterClock.wallMs()),
        ),
      ),
    );
    // `CATALOG_NAMESPACE`, which stores the definitions, has none itself. The layout records its acceptance.
    if (lossesToAccept.some(({ namespaces }) => namespaces.includes(CATALOG_NAMESPACE))) {
      const agreed = await agreement.ensureAgreedLayout(options);
      await agreement.change(options, (current = agreed) => ({
        ...current,
        version: current.version + 1,
        lossesAcceptedBelow: Math.max(
          current.lossesAcceptedBelow ?? 0,
          mark + 1,
          versionByClock(clusterClock.wallMs()),
        ),
      }));
    }
  } catch (error) {
    throw withAdvice(error);
  }
  // Record the assumed rollback last. A loss blocks strong keys on each node that has not yet seen the raised versions.
  // Recorded earlier, it would have blocked all nodes. Now it blocks only those that were unreachable.
  if (assumedRollbacks.length > 0) await losses.learn(assumedRollbacks);
  const accepted = {
    stores: storesNamedInLosses(unaccepted),
    namespaces: namespaceNamesIn(unaccepted),
    ...(assumedRollbacks.length > 0 && { raised: namespaceNamesIn(assumedRollbacks) }),
  };
  log.warn(
    { event: 'loss.accepted', ...accepted },
    'an operator has accepted that acknowledged writes may be lost; the affected namespaces continue with the remaining data',
  );
  return accepted;
}

/** Replaces the advice to retry later, which does not help if a rolled-back store is waiting for a stopped node. */
function withAdvice(error: unknown): unknown {
  if (!(error instanceof MeridianError) || error.code !== 'QUORUM_UNAVAILABLE') return error;
  const { required, reached, missingRegions } = error.figures;
  if (!Array.isArray(missingRegions) || missingRegions.length === 0) return error;
  return new MeridianError(
    error.code,
    `Accepting the loss needs ${Number(required)} replicas but reached ${Number(reached)}. Missing: ${missingRegions.join(', ')}. A running node does not count while it is starting, or while its store waits for the others. Start all nodes, wait until "meridian status --check" passes or reports the loss, and try again.`,
    error.figures,
  );
}

/** Describes a loss in which all stores were rolled back, which affects the catalog and the strong namespaces. */
function describeRollbackOfAll({ bootstrap, catalog, losses, peers, store }: Dependencies): Loss {
  if (losses.unaccepted.length === 0 && !bootstrap.isBootstrapped())
    throw new MeridianError(
      'QUORUM_UNAVAILABLE',
      'This store is still being bootstrapped, so it cannot tell yet what is lost. Nothing was done. Start all nodes, and try again.',
    );
  const stores = [storeNameOf(store.id), ...peers.otherStores().map(([name]) => name)];
  const strongNamespaces = catalog.retainedNamespaces().filter(({ mode }) => mode === 'strong');
  // `retainedNamespaces` includes dropped namespaces that can still be restored. `true` marks the loss as a rollback.
  return losses.buildLoss(stores, [CATALOG_NAMESPACE, ...strongNamespaces.map(({ id }) => id)], true);
}

function namespaceNamesIn(losses: readonly Loss[]): readonly string[] {
  const ids = losses.flatMap(({ namespaces }) => namespaces).filter((id) => id !== CATALOG_NAMESPACE);
  return [...new Set(ids.map(namespaceNameOf))].sort();
}

/**
 * The former ids of these stores, which are to be fenced.
 * A store that is down is omitted, because its old disk may have been reattached.
 */
function replacedIds(
  { appliedSequences, peers, store }: Dependencies,
  stores: readonly StoreName[],
): readonly StoreId[] {
  const live = [...peers.all()].filter((peer) => peers.isLive(peer));
  const currentIds = [store.id, ...live.flatMap(({ storeId }) => storeId ?? [])];
  const names = currentIds.map(storeNameOf).filter((name) => stores.includes(name));
  const knownIds = new Set(
    [appliedSequences.claimsIncludingOwn(), ...live.map(({ claims: applied }) => applied)].flatMap((claims) => [
      ...claims.keys(),
    ]),
  );
  return [...knownIds].filter((id) => names.includes(storeNameOf(id)) && !currentIds.includes(id));
}

import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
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
import { storesIn } from '../store/losses.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'coverage' | 'log' | 'losses' | 'peers' | 'store'>;

/**
 * Accepts the losses that this node knows of, so that their strong keys are served again, with versions above the lost ones. When this
 * resolves, all connected nodes know. If it fails half-way, the rest stays among the problems.
 * @throws QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN, LAYOUT_CONFLICT
 */
export async function acceptLoss(
  context: Dependencies,
  agreement: LayoutAgreement,
  definitions: DefinitionRegisters,
  options: RequestOptions,
): Promise<AcceptedLoss> {
  const { losses, clusterClock, log } = context;
  const { open } = losses;
  await losses.learn(open.map((loss) => ({ ...loss, shutOut: replacedIds(context, loss.stores) })));
  const ids = new Set(open.flatMap((loss) => loss.namespaces));
  const mark = Math.max(...open.map((loss) => loss.mark));
  const hasDefinitions = ids.delete(CATALOG_NAMESPACE);
  const namespaces = [...new Set([...ids].map(namespaceNameOf))].sort();
  await Promise.all(
    namespaces.map((name) =>
      definitions.change(name, options, (found = DEFAULT_DEFINITION) =>
        withVersionsAbove(found, mark, clusterClock.wallMs()),
      ),
    ),
  );
  if (hasDefinitions) {
    const agreed = await agreement.agreed(options);
    await agreement.change(options, (found = agreed) => ({
      ...found,
      version: found.version + 1,
      lossesAcceptedBelow: Math.max(found.lossesAcceptedBelow ?? 0, mark + 1, versionByClock(clusterClock.wallMs())),
    }));
  }
  const accepted = { stores: storesIn(open), namespaces };
  if (open.length > 0) log.warn(accepted, 'an operator has accepted that acknowledged writes may be lost');
  return accepted;
}

/** The earlier ids of these stores. A store that is down is left out, because it may have got its old disk back. */
function replacedIds({ coverage, peers, store }: Dependencies, stores: readonly StoreName[]): readonly StoreId[] {
  const live = [...peers.all()].filter((peer) => peers.isLive(peer));
  const present = [store.id, ...live.flatMap(({ storeId }) => storeId ?? [])];
  const names = present.map(storeNameOf).filter((name) => stores.includes(name));
  const known = new Set(
    [coverage.allClaims(), ...live.map(({ applied }) => applied)].flatMap((claims) => [...claims.keys()]),
  );
  return [...known].filter((id) => names.includes(storeNameOf(id)) && !present.includes(id));
}

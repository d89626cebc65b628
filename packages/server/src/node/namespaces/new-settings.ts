import { HOME_READS_SINCE } from '@meridian/core/protocol/protocol';
import type { NamespaceChange } from '../service/namespaces.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

/**
 * Keeps settings out of a namespace's definition while a node may still run a release that does not know them.
 * @throws UPGRADE_NOT_READY
 */
export async function ensureAllNodesSupport(
  { localReads }: NamespaceChange,
  { upgrade }: Pick<NodeContext, 'upgrade'>,
  options: RequestOptions,
): Promise<void> {
  // `HOME_READS_SINCE` is the protocol version that introduced this value. `ensureEnabled` throws until it is in
  // effect.
  if (localReads === 'home') await upgrade.ensureEnabled(HOME_READS_SINCE, '"localReads" can be "home"', options);
}

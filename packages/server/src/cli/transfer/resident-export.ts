import type { MeridianClient } from '@meridian/client/client';
import { allowsRegion, residencyText } from '@meridian/core/cluster/placement/residency';
import { type ClientFlags, findNamespace, settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';

/**
 * For a command that copies keys to a file. Returns a check for the region of each node that responds, because a load
 * balancer may choose another later.
 * @throws CommandFailure if the node is outside the namespace's residency
 */
export async function ensureNodeInResidency(
  client: MeridianClient,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<(region: string) => void> {
  const { namespace } = settingsFor(['namespace'], flags, dependencies);
  const residency = (await findNamespace(client, namespace))?.residency;
  const check = (region: string): void => {
    if (allowsRegion(residency, region)) return;
    const detail = `The residency of ${namespace} is ${residencyText(residency)}, and this node is in ${region}, so it cannot be copied to a file here. Run the command there, with the --endpoint of a node there.`;
    throw new CommandFailure(EXIT.conflict, detail, { code: 'OUTSIDE_RESIDENCY' });
  };
  if (residency) check(await client.nodeRegion(namespace));
  return check;
}

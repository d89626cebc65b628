// Decides the residency of a restored namespace, and rejects a restore that would break one.

import { allowsRegion, isWithin, type Residency } from '@meridian/core/cluster/placement/residency';
import { RestoreRejected } from '../contract/restore-errors.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';
import type { PlanContext, WantedRestore } from './restore-plan.ts';

/**
 * The backup's residency holds unless the operator gives another. A live namespace keeps its own in any case. It is also
 * the default for a copy under a new name, because the data may have been confined since the backup.
 * @throws RestoreRejected
 */
export async function planResidency(
  { name: namespace, definition }: BackupNamespace,
  wanted: WantedRestore,
  { cluster, residency: given }: PlanContext,
): Promise<Residency> {
  // A full restore must not confine the namespaces that were never resident.
  const asked = wanted.kind === 'all' && !definition.residency ? undefined : given;
  const required = asked === undefined ? definition.residency : asked;
  if (!cluster) return required;
  const live = (await cluster.settingsOf(namespace))?.residency;
  const residency = wanted.kind === 'keys' ? live : asked === undefined ? (live ?? required) : asked;
  for (const [rule, isLive] of [
    [required, false],
    [wanted.kind === 'copy' ? undefined : live, true],
  ] as const)
    if (!isWithin(residency, rule))
      throw new RestoreRejected({
        kind: 'outside-residency',
        namespace,
        residency: rule,
        by: { wanted: residency, isLive },
      });
  if (!residency) return undefined;
  if (![...(await cluster.regions()).keys()].some((region) => residency.includes(region)))
    throw new RestoreRejected({ kind: 'outside-residency', namespace, residency, by: { placement: undefined } });
  const region = await cluster.region();
  if (!allowsRegion(residency, region))
    throw new RestoreRejected({ kind: 'outside-residency', namespace, residency, by: { region } });
  return residency;
}

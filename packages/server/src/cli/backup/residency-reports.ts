// The messages for restores that fail because of where a target, a node or a replica is.

import { residencyText } from '@meridian/core/cluster/placement/residency';
import type { RestoreRejection } from '../../restore/contract/restore-errors.ts';
import { placementText } from '../input/placement.ts';

type Rejection<Kind> = Extract<RestoreRejection, { readonly kind: Kind }>;

const OVERRIDE = 'give --residency with the regions that may now store it, or --no-residency';

export function neverHeldText(target: string, { namespace, region, residency }: Rejection<'never-held'>): string {
  if (!residency)
    return `${target} backs up only namespaces with replicas in ${region}, so it never held ${namespace}. Use a target in its region.`;
  const where = region === undefined ? 'has no region' : `is in ${region}`;
  return `${target} ${where}, so it does not receive ${namespace}, whose residency is ${residencyText(residency)}. Use a target there.`;
}

export function outsideResidencyText({ namespace, residency, by }: Rejection<'outside-residency'>): string {
  const rule = `Nothing was restored. The residency of ${namespace} is ${residencyText(residency)}`;
  if ('region' in by)
    return `${rule}, and this node is in ${by.region}. Run the restore there, with the --endpoint of a node there.`;
  if ('placement' in by)
    return by.placement === undefined
      ? `${rule}, and this cluster has no such region. To restore it here anyway, ${OVERRIDE}.`
      : `${rule}, which does not allow the placement ${placementText(by.placement)}. Choose a --placement within it, or ${OVERRIDE}.`;
  const wanted = residencyText(by.wanted);
  return by.isLive
    ? `${rule}, and a restore cannot loosen it to ${wanted}. Change it first with "meridian namespace create ${namespace} --update".`
    : `${rule}, but that of the live namespace is ${wanted}. To restore it anyway, ${OVERRIDE}.`;
}

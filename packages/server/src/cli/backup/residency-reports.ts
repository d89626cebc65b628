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
  const allowed = residencyText(residency);
  const rule = `Nothing was restored. The restored data of ${namespace} may be only in ${allowed}`;
  if ('region' in by)
    return `${rule}, and this node is in ${by.region}. Run the restore there, with the --endpoint of a node there.`;
  if ('placement' in by)
    return by.placement === undefined
      ? `${rule}, and this cluster has no such region. To restore it here anyway, ${OVERRIDE}.`
      : `${rule}, which does not allow the placement ${placementText(by.placement)}. Choose a --placement within it, or ${OVERRIDE}.`;
  const flag = by.wanted ? `--residency ${by.wanted.join(',')}` : '--no-residency';
  return by.isLive
    ? `Nothing was restored. The live namespace ${namespace} has the residency ${allowed}, which a restore cannot loosen. Restore it under another name with --as, or first run: meridian namespace create ${namespace} --update ${flag}`
    : `${rule}, but the residency of the live namespace is ${residencyText(by.wanted)}. To restore it anyway, use ${flag}.`;
}

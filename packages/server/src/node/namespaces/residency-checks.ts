// Rejects the changes of namespaces that would break a residency.

import { MeridianError } from '@meridian/core/base/errors';
import type { Definition } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import {
  isBackedUpIn,
  isPlacedWithin,
  isWithin,
  type Residency,
  residencyError,
  residencyText,
} from '@meridian/core/cluster/placement/residency';
import type { BackupSchedule } from '../../ports/backup-target.ts';
import type { NodeContext } from '../store/context.ts';

/**
 * A region that has left the cluster may stay in a residency, so a name that another residency has is accepted too.
 * @throws INVALID_NAMESPACE
 */
export function ensureResidencyRegionsExist(
  residency: readonly string[],
  { catalog, placement }: Pick<NodeContext, 'catalog' | 'placement'>,
): void {
  const regions: readonly string[] = placement.layout.regions.map(({ name }) => name);
  const isKnown = (name: string): boolean =>
    regions.includes(name) || catalog.retainedNamespaces().some((other) => other.residency?.includes(name));
  const unknown = residency.find((name) => !isKnown(name));
  if (unknown === undefined && residency.some((name) => regions.includes(name))) return;
  const detail = `There is no region "${(unknown ?? residency[0] ?? '').slice(0, 63)}" for the residency. The regions are ${regions.join(', ')}.`;
  throw new MeridianError('INVALID_NAMESPACE', detail, { field: 'residency', regions });
}

/** @throws OUTSIDE_RESIDENCY */
export function ensurePlacedWithin(name: string, placement: Placement, residency: Residency): void {
  if (isPlacedWithin(placement, residency)) return;
  const outside =
    placement === 'all'
      ? 'all regions'
      : Object.keys(placement)
          .filter((region) => placement[region] !== 0 && !residency?.includes(region))
          .join(', ');
  const example = residency?.map((region) => `${region}=1`).join(',');
  throw residencyError(
    name,
    residency,
    `it cannot have replicas in ${outside}. Give it a placement within its residency, such as ${example}, or another residency.`,
  );
}

/** @throws OUTSIDE_RESIDENCY if the cluster has backups, but none that a namespace with this residency may go to */
export function ensureWillBeBackedUp(name: string, residency: Residency, schedules: readonly BackupSchedule[]): void {
  if (!residency || schedules.length === 0 || schedules.some(({ region }) => isBackedUpIn(region, { residency })))
    return;
  const targets = schedules.map(
    ({ name: target, region }) => `${target} ${region ? `is in ${region}` : 'has no region'}`,
  );
  throw residencyError(
    name,
    residency,
    `it would have no backup: the target ${targets.join(', ')}. Nothing was changed. In the cluster file, add a backup target there, or set the "region" of one that is there. Then restart the nodes.`,
  );
}

/** @throws OUTSIDE_RESIDENCY if the namespace that is to replace the live one has a looser residency */
export function ensureKeepsResidency(name: string, live: Residency, replacement: Residency): void {
  if (isWithin(replacement, live)) return;
  throw residencyError(
    name,
    live,
    `a namespace whose residency is ${residencyText(replacement)} cannot replace it. Change the residency of the live namespace first.`,
  );
}

/** @throws OUTSIDE_RESIDENCY if the replacement would take over Redis databases that lack its narrower residency */
export function ensureDatabasesKeepResidency(name: string, live: Definition, replacement: Residency): void {
  if (!live.databases || isWithin(live.residency, replacement)) return;
  throw residencyError(
    name,
    live.residency,
    `its Redis databases may be outside ${residencyText(replacement)}. Change the residency of the live namespace first.`,
  );
}

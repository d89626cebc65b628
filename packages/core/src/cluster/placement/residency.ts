// The rules of a namespace's residency, which placements, backups, restores and caches share.

import { MeridianError } from '../../base/errors.ts';
import type { Placement } from './layout.ts';

/**
 * The only regions that may store a namespace's data: in replicas, backups and caches. A namespace that has a residency
 * is *resident*. `undefined` and `null` allow every region.
 */
export type Residency = readonly string[] | null | undefined;

interface PlacedNamespace {
  readonly placement?: Placement | undefined;
  readonly residency?: Residency;
}

export function allowsRegion(residency: Residency, region: string): boolean {
  return !residency || residency.includes(region);
}

/** Whether `outer` allows all that `inner` allows. */
export function isWithin(inner: Residency, outer: Residency): boolean {
  return !outer || (inner?.every((region) => outer.includes(region)) ?? false);
}

export function isSameResidency(one: Residency, other: Residency): boolean {
  return isWithin(one, other) && isWithin(other, one);
}

/** The placement `all` is within no residency, because it includes the regions that are added later. */
export function isPlacedWithin(placement: Placement, residency: Residency): boolean {
  const regions = placement === 'all' ? null : Object.keys(placement).filter((region) => placement[region] !== 0);
  return isWithin(regions, residency);
}

/**
 * Whether a backup target in `region` receives the namespace. A resident namespace goes only to its regions, and never
 * to a target of unknown location. Any other goes to such a target, and to those in the regions of its replicas.
 */
export function isBackedUpIn(region: string | undefined, { placement = 'all', residency }: PlacedNamespace): boolean {
  if (residency) return region !== undefined && residency.includes(region);
  return region === undefined || placement === 'all' || (placement[region] ?? 0) > 0;
}

export function residencyText(residency: Residency): string {
  return residency?.join(', ') ?? 'none';
}

/** `consequence` completes the sentence "The residency of NAME is REGIONS, so", and says what to do. */
export function residencyError(name: string, residency: Residency, consequence: string): MeridianError {
  const detail = `The residency of "${name}" is ${residencyText(residency)}, so ${consequence}`;
  return new MeridianError('OUTSIDE_RESIDENCY', detail, { namespace: name, residency: residency ?? [] });
}

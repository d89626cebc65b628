// The settings that a numbered Redis database takes from its owner. Its residency is never wider than the owner's.

import { parseDatabaseName } from '@meridian/core/base/database-names';
import { MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { changeCopyingSettings, type NamespaceChange } from '@meridian/core/cluster/placement/namespace-settings';
import {
  isPlacedWithin,
  isSameResidency,
  isWithin,
  type Residency,
  residencyError,
  residencyText,
} from '@meridian/core/cluster/placement/residency';

/** @throws INVALID_NAMESPACE unless a database of `owner` can have this name */
export function databaseNumberOf(name: string, owner: string): number {
  const parsed = parseDatabaseName(name);
  if (parsed?.owner === owner) return parsed.number;
  const detail = `"${name}" cannot be a Redis database of that namespace. Those of NAME are called NAME-1 to NAME-15.`;
  throw new MeridianError('INVALID_NAMESPACE', detail, { field: 'databaseOf' });
}

export function nestedDatabaseError(name: string): MeridianError {
  const detail = `The namespace "${name}" cannot both be a numbered Redis database and have such databases. Log in with the name of the namespace that owns the database.`;
  return new MeridianError('NAMESPACE_CONFLICT', detail, { namespace: name });
}

/**
 * Completes the change that makes a namespace a database of `owner`. A new one copies all settings. An existing one
 * changes only as far as the owner's residency requires, and never leaves its own residency unless `given` says so.
 * @throws OUTSIDE_RESIDENCY
 */
export function settingsOfDatabase(
  existing: Namespace | undefined,
  owner: Namespace,
  given: NamespaceChange,
): NamespaceChange {
  const stated: NamespaceChange = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  if (!existing) return { ...changeCopyingSettings(owner), ...stated };
  if (isWithin(existing.residency, owner.residency)) return stated;
  if (given.residency === undefined && !isWithin(owner.residency, existing.residency))
    throw residencyError(
      existing.name,
      existing.residency,
      `it cannot follow "${owner.name}" to ${residencyText(owner.residency)}. To move it there, give it that residency too.`,
    );
  const placement = isPlacedWithin(existing.placement, owner.residency) ? undefined : owner.placement;
  return { residency: owner.residency, placement, ...stated };
}

/** @throws OUTSIDE_RESIDENCY */
export function ensureWithinOwner(name: string, residency: Residency, owner: Namespace): void {
  if (isWithin(residency, owner.residency)) return;
  const consequence = `its Redis database "${name}" cannot have a wider one. Change the residency of "${owner.name}".`;
  throw residencyError(owner.name, owner.residency, consequence);
}

/**
 * What a change of the owner means for a database. One that was given a narrower residency keeps it.
 * @throws OUTSIDE_RESIDENCY
 */
export function changeFollowingOwner(database: Namespace, owner: Namespace, change: NamespaceChange): NamespaceChange {
  const { placement, residency } = change;
  if (residency === undefined || isSameResidency(database.residency, residency)) return { placement };
  if (isWithin(owner.residency, database.residency) || !isWithin(database.residency, owner.residency))
    return { placement, residency };
  if (isWithin(database.residency, residency)) return { placement };
  if (isWithin(residency, database.residency)) return { placement, residency };
  const consequence = `this Redis database cannot follow "${owner.name}" to ${residencyText(residency)}. Change its residency first.`;
  throw residencyError(database.name, database.residency, consequence);
}

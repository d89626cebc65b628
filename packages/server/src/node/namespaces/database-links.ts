// Looks up the links between namespaces and their numbered Redis databases in this node's catalog.

import {
  adoptionCommand,
  namespaceOfDatabase,
  parseDatabaseName,
  unadoptedDatabases,
} from '@meridian/core/base/database-names';
import { MeridianError } from '@meridian/core/base/errors';
import { followsResidency, isLinked } from '@meridian/core/cluster/definitions/databases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { KnownDefinitions } from '../store/catalog/known-definitions.ts';
import { namespaceNotFound } from './namespace-errors.ts';

type Catalog = Pick<KnownDefinitions, 'all' | 'get' | 'restorable'>;

export function linkedDatabases(catalog: Catalog, owner: Namespace): readonly Namespace[] {
  return (owner.databases?.numbers ?? []).flatMap((number) => {
    const database = catalog.get(namespaceOfDatabase(owner.name, number));
    return database && isLinked(database, owner, number) ? database : [];
  });
}

export function linkedOwner(catalog: Catalog, database: Namespace): Namespace | undefined {
  const parsed = database.databaseOf ? parseDatabaseName(database.name) : undefined;
  const owner = parsed && catalog.get(parsed.owner);
  return owner && isLinked(database, owner, parsed.number) ? owner : undefined;
}

/** See `NamespaceService.ownerOf`. */
export function ownerNameOf(catalog: Catalog, name: string): string | null | undefined {
  const database = catalog.get(name);
  if (!database || database.databaseOf === null) return database && null;
  const owner = linkedOwner(catalog, database);
  return owner && followsResidency(database, owner) ? owner.name : undefined;
}

/** Why Redis clients cannot use this namespace as a database. */
export function notDatabaseError(catalog: Catalog, name: string): MeridianError {
  const { owner = name, number } = parseDatabaseName(name) ?? {};
  const figures = { namespace: name.slice(0, 64) };
  if (!catalog.get(owner)) return namespaceNotFound(owner, catalog.restorable());
  if (catalog.get(name))
    return new MeridianError(
      'NAMESPACE_CONFLICT',
      `The namespace "${name}" is not adopted as Redis database ${number} of "${owner}". If it is that database, run: ${adoptionCommand(name)}`,
      figures,
    );
  if (catalog.restorable().some((dropped) => dropped.name === name))
    return namespaceNotFound(name, catalog.restorable());
  const detail = `There is no namespace "${name}". Create this Redis database with: meridian namespace create ${name} --database-of ${owner}`;
  return new MeridianError('NAMESPACE_NOT_FOUND', detail, figures);
}

/** @throws UPGRADE_NOT_READY if finishing the upgrade might lock Redis clients out of a database */
export function ensureDatabasesAreAdopted(catalog: Catalog): void {
  const databases = unadoptedDatabases(
    catalog.all().map(({ name }) => ({ name, databaseOf: ownerNameOf(catalog, name) })),
  );
  if (databases.length === 0) return;
  throw new MeridianError(
    'UPGRADE_NOT_READY',
    `These namespaces are named like numbered Redis databases, but are not adopted: ${databases.join(', ')}. Nothing was changed. For each that is no database, run "meridian namespace create NAME --update --no-database-of". Then adopt the others: meridian upgrade finish --adopt-databases`,
    { databases },
  );
}

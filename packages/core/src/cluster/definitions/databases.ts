// The link between a namespace and its numbered Redis databases. Database 3 of the *owner* `shop` is the namespace
// `shop-3`. Anyone can create a namespace of that name, so both definitions record the link.

import type { Namespace } from '../placement/namespace.ts';
import { isWithin } from '../placement/residency.ts';
import { type Definition, namespaceIdFor } from './namespace-definition.ts';

export const DATABASE_COUNT = 16;

/** Database 0 is the owner itself. */
export function namespaceOfDatabase(owner: string, number: number): string {
  return number === 0 ? owner : `${owner}-${number}`;
}

/** The inverse of `namespaceOfDatabase`. `undefined` if no numbered database can have this name. */
export function parseDatabaseName(name: string): { readonly owner: string; readonly number: number } | undefined {
  const [, owner, digits] = /^(.+)-([1-9]\d?)$/.exec(name) ?? [];
  return owner !== undefined && Number(digits) < DATABASE_COUNT ? { owner, number: Number(digits) } : undefined;
}

/** The definition of an owner, before it gets the database `number`. */
export function withDatabase(name: string, definition: Definition, number: number): Definition {
  const { ownerId = namespaceIdFor(name, definition.generation), numbers = [] } = definition.databases ?? {};
  return { ...definition, databases: { ownerId, numbers: [...new Set([...numbers, number])].sort((a, b) => a - b) } };
}

export function isLinked(
  { databaseOf }: Pick<Namespace, 'databaseOf'>,
  { databases }: Pick<Namespace, 'databases'>,
  number: number,
): boolean {
  return databases !== undefined && databaseOf === databases.ownerId && databases.numbers.includes(number);
}

/**
 * False for a database that missed a change of its owner's residency, because it was dropped or being created. A change
 * reaches the databases first, so one that has changed later than its owner is only ahead of it.
 */
export function followsResidency(database: Namespace, owner: Namespace): boolean {
  return (
    isWithin(database.residency, owner.residency) ||
    (database.residencyChangedAtMs ?? 0) > (owner.residencyChangedAtMs ?? 0)
  );
}

/** The command that makes an existing namespace the database that its name suggests. */
export function adoptionCommand(name: string): string {
  return `meridian namespace create ${name} --update --database-of ${parseDatabaseName(name)?.owner}`;
}

/**
 * The namespaces that are named like a database of another, but are neither adopted nor declared to be no database.
 * `databaseOf` is as in the API.
 */
export function unadoptedDatabases(
  namespaces: readonly { readonly name: string; readonly databaseOf?: string | null | undefined }[],
): readonly string[] {
  const possibleOwners = new Set(namespaces.flatMap(({ name, databaseOf }) => (databaseOf ? [] : name)));
  return namespaces.flatMap(({ name, databaseOf }) =>
    databaseOf === undefined && possibleOwners.has(parseDatabaseName(name)?.owner ?? '') ? name : [],
  );
}

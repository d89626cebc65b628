// The link between a namespace and its numbered Redis databases. Anyone can create a namespace with a database's name
// (`base/database-names.ts`), so both definitions record the link.

import type { Namespace } from '../placement/namespace.ts';
import { isWithin } from '../placement/residency.ts';
import { type Definition, namespaceIdFor } from './namespace-definition.ts';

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

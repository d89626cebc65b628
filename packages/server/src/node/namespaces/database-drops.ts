// What happens to the numbered Redis databases of a namespace that is dropped, purged or restored. Each has a register
// of its own, so a failed request can leave some unchanged. Repeating the request completes it.

import { namespaceOfDatabase } from '@meridian/core/base/database-names';
import {
  definitionAfterDrop,
  definitionAfterPurge,
  definitionAfterRestore,
} from '@meridian/core/cluster/definitions/namespace-changes';
import {
  type Definition,
  type HiddenNamespace,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import type { Databases } from '@meridian/core/cluster/placement/namespace';
import type { AdminOptions } from '../service/namespaces.ts';
import type { DefinitionRegisters } from './definition-registers.ts';
import { nameTakenError } from './namespace-errors.ts';

/** `change` returns the new definition under a database's name, or `undefined` if that is not affected. */
export interface DatabaseChange {
  readonly numbers: readonly number[];
  readonly change: (definition: Definition, name: string) => Definition | undefined;
}

export const NO_CHANGE: DatabaseChange = { numbers: [], change: () => undefined };

export function dropping(databases: Databases | undefined, nowMs: number, keepMs: number): DatabaseChange {
  if (!databases) return NO_CHANGE;
  return {
    numbers: databases.numbers,
    change: (definition) =>
      !definition.isDropped && definition.databaseOf === databases.ownerId
        ? definitionAfterDrop(definition, nowMs, keepMs)
        : undefined,
  };
}

/** A namespace that a restore has replaced has passed its databases on, so purging it spares them. */
export function purging(owner: Definition, generation: number): DatabaseChange {
  const namespaces = [...(owner.kept ?? []), owner];
  const databases = namespaces.findLast((one) => one.generation === generation)?.databases;
  const holder = namespaces.findLast((one) => one.databases?.ownerId === databases?.ownerId);
  if (!databases || holder?.generation !== generation) return NO_CHANGE;
  return {
    numbers: databases.numbers,
    change(definition) {
      const retained = [...(definition.kept ?? []), ...(definition.isDropped ? [] : [definition])];
      const linked = retained.filter(({ databaseOf }) => databaseOf === databases.ownerId);
      if (linked.length === 0) return undefined;
      return linked.reduce<Definition>((rest, one) => definitionAfterPurge(rest, one.generation), definition);
    },
  };
}

/**
 * Restores the databases that were dropped with `owner`, but none that were dropped earlier. `replaced` first drops
 * those of the namespace that has taken the owner's name.
 */
export function restoring(owner: HiddenNamespace, replaced: DatabaseChange, nowMs: number): DatabaseChange {
  const { databases } = owner;
  if (!databases) return replaced;
  return {
    numbers: [...new Set([...databases.numbers, ...replaced.numbers])],
    change(found, name) {
      const dropped = replaced.change(found, name);
      const definition = dropped ?? found;
      const wanted = definition.kept?.findLast(
        ({ databaseOf, droppedAtMs }) => databaseOf === databases.ownerId && droppedAtMs >= owner.droppedAtMs,
      );
      if (!wanted) return dropped;
      if (definition.isDropped) return definitionAfterRestore(definition, wanted, nowMs);
      if (definition.databaseOf === databases.ownerId) return undefined;
      throw nameTakenError(name, namespaceIdFor(name, wanted.generation), true);
    },
  };
}

/** Throws what `changeDatabases` would, but changes nothing. */
export async function checkDatabases(
  definitions: DefinitionRegisters,
  owner: string,
  { numbers, change }: DatabaseChange,
  options: AdminOptions,
): Promise<void> {
  await Promise.all(
    numbers.map(async (number) => {
      const name = namespaceOfDatabase(owner, number);
      const { definition } = await definitions.refresh(name, options);
      if (definition && change(definition, name)) options.checkAdmin?.(name);
    }),
  );
}

export async function changeDatabases(
  definitions: DefinitionRegisters,
  owner: string,
  { numbers, change }: DatabaseChange,
  options: AdminOptions,
): Promise<void> {
  await Promise.all(
    numbers.map(async (number) => {
      const name = namespaceOfDatabase(owner, number);
      const written = await definitions.change(name, options, (definition) => {
        const changed = definition && change(definition, name);
        if (changed) options.checkAdmin?.(name);
        return changed;
      });
      if (written) options.onDatabase?.(name);
    }),
  );
}

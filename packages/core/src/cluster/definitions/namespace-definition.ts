// The catalog (the cluster's metadata namespace), and the namespace definitions stored in it.

import { type NamespaceId, namespaceIdOf, plainKeyOf, type RecordKey, recordKey } from '../../base/ids.ts';
import type { Namespace } from '../placement/namespace.ts';
import { DEFAULT_SETTINGS, settingsOf } from '../placement/namespace-settings.ts';

/**
 * The catalog: an internal namespace that every store holds. Its registers contain the definitions of all
 * namespaces, the tokens and roles, and the layout. Names of user namespaces do not start with "_".
 */
export const CATALOG_NAMESPACE = '_catalog.1' as NamespaceId;

/** The settings of a namespace, and the lower bound on new versions of its strong keys (`versionBase`). */
type NamespaceFields = Omit<Namespace, 'id' | 'name'>;

/**
 * The catalog's entry for one namespace name. Each namespace that is created under the name gets a higher `generation`
 * number, and the entry remains after a drop so that no number is reused.
 */
export interface Definition extends NamespaceFields {
  readonly generation: number;
  readonly isDropped: boolean;
  /**
   * The namespaces of this name that clients cannot see, oldest first: dropped ones that can be made live again
   * (*restored*), and ones into which a backup is being copied.
   */
  readonly kept?: readonly HiddenNamespace[];
  /**
   * The highest generation ever used for this name. If generation 2 is dropped and generation 1 is restored, then
   * `generation` is 1 and this is 2.
   */
  readonly lastGeneration?: number;
}

/** An element of `Definition.kept`: a hidden namespace, whose data the stores keep until `keptUntilMs`. */
export interface HiddenNamespace extends NamespaceFields {
  readonly generation: number;
  /** When the namespace was dropped. Like `keptUntilMs`, it is by the cluster's clock. */
  readonly droppedAtMs: number;
  readonly keptUntilMs: number;
  /** Set if this namespace is hidden because a restore from a backup is still writing into it. Otherwise it is a dropped namespace. */
  readonly isFilling?: boolean;
}

export const DEFAULT_DEFINITION: Definition = { generation: 1, isDropped: false, ...DEFAULT_SETTINGS };

export function isInCatalog(key: RecordKey): boolean {
  return namespaceIdOf(key) === CATALOG_NAMESPACE;
}

/** Whether the key holds a namespace's definition. The catalog's other keys, for access control and the layout, start with "_". */
export function isNamespaceDefinitionKey(key: RecordKey): boolean {
  return isInCatalog(key) && !plainKeyOf(key).startsWith('_');
}

export function definitionKey(name: string): RecordKey {
  return recordKey(CATALOG_NAMESPACE, name);
}

export function namespaceIdFor(name: string, generation: number): NamespaceId {
  return `${name}.${generation.toString(36)}` as NamespaceId;
}

/** The inverse of `namespaceIdFor`. `undefined` if no namespace of this name can have the id. */
export function generationOf(name: string, id: string): number | undefined {
  const generation = Number.parseInt(id.slice(name.length + 1), 36);
  return generation > 0 && namespaceIdFor(name, generation) === id ? generation : undefined;
}

/** Extracts the namespace's name from an id made by `namespaceIdFor`. */
export function namespaceNameOf(id: NamespaceId): string {
  return id.slice(0, id.lastIndexOf('.'));
}

/** Builds the `Namespace` object from the stored settings of a live namespace, or of a dropped one that can still be restored. */
export function namespaceFromDefinition(name: string, definition: Definition | HiddenNamespace): Namespace {
  return { id: namespaceIdFor(name, definition.generation), name, ...pickNamespaceFields(definition) };
}

/** Extracts the namespace's own fields, omitting the bookkeeping fields of the catalog entry. */
export function pickNamespaceFields(entry: NamespaceFields): NamespaceFields {
  const { versionBase, residencyChangedAtMs, databaseOf, databases } = entry;
  return { ...settingsOf(entry), versionBase, residencyChangedAtMs, databaseOf, databases };
}

export function lastGenerationOf({ generation, lastGeneration = 0 }: Definition): number {
  return Math.max(generation, lastGeneration);
}

/** A `HiddenNamespace` as it is listed: with its id and name, and without its settings. */
export interface DroppedNamespace {
  /** The id distinguishes this namespace from others that have had the same name. */
  readonly id: NamespaceId;
  readonly name: string;
  readonly droppedAtMs: number;
  /** The time, by the cluster's clock, after which the namespace's data is removed. */
  readonly keptUntilMs: number;
  /** Set if this namespace is hidden because a restore from a backup is still writing into it. Otherwise it is a dropped namespace. */
  readonly isFilling?: boolean;
}

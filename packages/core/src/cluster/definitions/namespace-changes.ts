// Computes how a namespace's definition changes when the namespace is reconfigured, dropped or restored, or reaches the
// end of its retention. A *definition* is the catalog's entry for one namespace name.
//
// - A *generation* numbers the successive namespaces of that name.
// - `kept` lists the *hidden* namespaces of that name: dropped ones that can still be restored, and ones into which a
//   backup is being restored. Stores keep and replicate their data for as long as they are listed, and consensus orders
//   all changes to the list. No store deletes the data by its own clock, because a restore must find either all of the
//   data or no namespace to restore.
// - The *version base* is a lower bound on the new versions of a namespace's strong keys. It is raised so that versions
//   never go back after a restore or a data loss.

import { MeridianError } from '../../base/errors.ts';
import {
  type NamespaceChange,
  settingsOf,
  settingsStartingWith,
  toStoredSettings,
} from '../placement/namespace-settings.ts';
import {
  DEFAULT_DEFINITION,
  type Definition,
  type DroppedNamespace,
  type HiddenNamespace,
  lastGenerationOf,
  namespaceIdFor,
  pickNamespaceFields,
} from './namespace-definition.ts';

/**
 * The maximum number of dropped namespaces per name that are kept for restoring. Older ones are
 * removed, so that a definition stays small.
 */
const KEPT_MAX = 50;
/**
 * The factor that converts clock time to a version number. No key changes this often in a millisecond, so versions
 * cannot overtake the clock. The products are safe integers until the year 2255.
 */
const VERSIONS_PER_MS = 1_000;
/** If the clock is behind a known version base, the next base is this far above it: a day at ten thousand changes per second. */
const BASE_STEP = 1_000_000_000;
/** All settings, in the order in which a change adds them to a definition. The stored JSON keeps that order. */
const SETTINGS_IN_ORDER = settingsStartingWith('partitionBy', 'keepDeletedSeconds', 'atomicOnly');
/** The settings that can simply be overwritten. The others never change (`mode`), or need a data move (`placement`). */
const REPLACEABLE = SETTINGS_IN_ORDER.filter(({ changes }) => changes === undefined);

/** A backup's metadata about the namespace that it contains. */
export interface BackedUpNamespace {
  /** The highest generation that the namespace's name had. */
  readonly generation: number;
  readonly versionBase?: number | undefined;
}

/** A number above every version that was issued before this time. */
export function versionByClock(nowMs: number): number {
  return Math.floor(nowMs) * VERSIONS_PER_MS;
}

/**
 * A number above all versions that keys under this namespace name have had. Versions must not go back, because lock
 * holders use them as fencing tokens. The number is derived from the clock, because the cluster that knew the newest
 * versions may be gone.
 */
function nextVersionBase(others: readonly Pick<BackedUpNamespace, 'versionBase'>[], nowMs: number): number {
  const highest = Math.max(...others.map(({ versionBase = 0 }) => versionBase));
  const byClock = versionByClock(nowMs);
  return byClock > highest ? byClock : highest + BASE_STEP;
}

/**
 * The definition after an operator has accepted a data loss. When the loss was detected, the version base was at most
 * `mark`. The new base is higher. Dropped namespaces get the new base too, because they can be restored.
 */
export function withVersionsAbove(definition: Definition, mark: number, nowMs: number): Definition {
  const { kept = [] } = definition;
  const versionBase = nextVersionBase([{ versionBase: mark }, definition, ...kept], nowMs);
  return { ...definition, versionBase, kept: kept.map((drop) => ({ ...drop, versionBase })) };
}

/**
 * The definition after a settings change, or the definition of a new namespace if `oldDefinition` is missing or
 * dropped. An existing namespace keeps the settings that cannot simply be replaced.
 * @throws INVALID_NAMESPACE for a setting that the namespace's mode does not support
 */
export function withSettings(oldDefinition: Definition | undefined, change: NamespaceChange): Definition {
  const isNew = !oldDefinition || oldDefinition.isDropped;
  const isStrong = (isNew ? change.mode : oldDefinition.mode) === 'strong';
  if (isStrong && change.conflict === 'lww')
    throw new MeridianError(
      'INVALID_NAMESPACE',
      'A strong namespace has no concurrent writes, so "conflict" cannot be set. Leave it out.',
    );
  if (!isStrong && change.localReads !== undefined && change.localReads !== 'none')
    throw new MeridianError(
      'INVALID_NAMESPACE',
      '"localReads" is for namespaces of mode strong. Eventual namespaces are always read locally.',
      { field: 'localReads' },
    );
  const baseDefinition = oldDefinition?.isDropped
    ? definitionAfterRecreate(oldDefinition)
    : (oldDefinition ?? DEFAULT_DEFINITION);
  return { ...baseDefinition, ...toStoredSettings(change, isNew ? SETTINGS_IN_ORDER : REPLACEABLE) };
}

/** The definition after its namespace is dropped. The data can be restored for `keepMs`; with 0 it is removed immediately. */
export function definitionAfterDrop(definition: Definition, nowMs: number, keepMs: number): Definition {
  if (keepMs <= 0) return { ...definition, isDropped: true };
  const { generation } = definition;
  const drop: HiddenNamespace = {
    generation,
    ...pickNamespaceFields(definition),
    droppedAtMs: nowMs,
    keptUntilMs: nowMs + keepMs,
  };
  return { ...definition, isDropped: true, kept: [...(definition.kept ?? []), drop].slice(-KEPT_MAX) };
}

/** The definition after one of its namespaces, live or hidden, is removed with its data. */
export function definitionAfterPurge(definition: Definition, generation: number): Definition {
  const kept = definition.kept?.filter((hidden) => hidden.generation !== generation) ?? [];
  return generation === definition.generation ? { ...definition, isDropped: true, kept } : { ...definition, kept };
}

/**
 * Prepares a restore from a backup, by adding a hidden namespace of this name for the restore to write into. It is
 * listed in `kept`, as dropped namespaces are, so stores hold its data but no client sees it.
 * It gets a higher generation and higher versions than the namespace in the backup, so that no ETag
 * from the backed-up namespace satisfies an `If-Match`.
 */
export function withRestoreTarget(
  definition: Definition | undefined,
  change: NamespaceChange,
  inBackup: BackedUpNamespace,
  nowMs: number,
  keepMs: number,
): Definition {
  const oldDefinition = definition ?? { ...DEFAULT_DEFINITION, generation: 0, isDropped: true };
  // The residency of a dropped namespace does not bind the next one of its name.
  const inherited = { ...settingsOf(oldDefinition), ...(oldDefinition.isDropped && { residency: undefined }) };
  const { localReads, ...settings } = { ...inherited, ...toStoredSettings(change) };
  const isStrong = settings.mode === 'strong';
  const generation = Math.max(lastGenerationOf(oldDefinition), inBackup.generation) + 1;
  const restoreTarget: HiddenNamespace = {
    generation,
    ...settings,
    droppedAtMs: nowMs,
    keptUntilMs: nowMs + keepMs,
    // Distinguishes the target of a running restore from a dropped namespace.
    isFilling: true,
    // Only strong namespaces have `localReads` (the regions with read leases).
    localReads: isStrong ? localReads : undefined,
    versionBase: nextVersionBase([inBackup, oldDefinition, ...(oldDefinition.kept ?? [])], nowMs),
  };
  return { ...oldDefinition, kept: [...(oldDefinition.kept ?? []), restoreTarget], lastGeneration: generation };
}

/**
 * The definition after a hidden namespace becomes live: a dropped one, or the target of a finished restore from a
 * backup. `drop` is that namespace, and must be an element of `definition.kept`.
 */
export function definitionAfterRestore(definition: Definition, drop: HiddenNamespace, nowMs: number): Definition {
  const { droppedAtMs: _, keptUntilMs: __, isFilling: ___, ...live } = drop;
  const kept = definition.kept?.filter((other) => other !== drop) ?? [];
  // If another namespace has had the name meanwhile, the version base must rise above that other one's versions.
  const versionBase =
    drop.generation === definition.generation
      ? drop.versionBase
      : Math.max(drop.versionBase ?? 0, nextVersionBase([definition, ...kept], nowMs));
  return { ...live, versionBase, isDropped: false, kept, lastGeneration: lastGenerationOf(definition) };
}

/** The definition of a new namespace with the name of a dropped one. */
export function definitionAfterRecreate(oldDefinition: Definition): Definition {
  return { ...DEFAULT_DEFINITION, generation: lastGenerationOf(oldDefinition) + 1, kept: oldDefinition.kept ?? [] };
}

/** Removes the dropped namespaces whose retention has ended from a definition. Returns `undefined` if there are none. */
export function withoutExpiredDrops(definition: Definition, nowMs: number): Definition | undefined {
  const kept = definition.kept?.filter(({ keptUntilMs }) => keptUntilMs > nowMs) ?? [];
  return kept.length === (definition.kept?.length ?? 0) ? undefined : { ...definition, kept };
}

export function listDroppedNamespaces(name: string, { kept = [] }: Definition): readonly DroppedNamespace[] {
  return kept.map(({ generation, droppedAtMs, keptUntilMs, isFilling }) => ({
    id: namespaceIdFor(name, generation),
    name,
    droppedAtMs,
    keptUntilMs,
    ...(isFilling ? { isFilling } : {}),
  }));
}

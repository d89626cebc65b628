import type { ClusterCondition, RestoreCluster, Warning } from '../contract/dependencies.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';

/*
 * Warns of a restore's effects on clients that keep running. No restore can prevent them, so the
 * operator is warned before the first change.
 */

/**
 * What is restored: no keys, all namespaces, one namespace, a `copy` under a new name, or `keys` into a live namespace.
 */
type RestoreMode =
  | { readonly kind: 'none' | 'all' | 'namespace' | 'copy' }
  | { readonly kind: 'keys'; readonly prefix: string; readonly replace: boolean };
/** `from` is the namespace as the backup has it. */
type Namespaces = readonly { readonly from: BackupNamespace }[];

/** Without a `condition`, the result has only the warnings that follow from the backup alone. */
export function clusterConditionWarnings(
  mode: RestoreMode,
  namespaces: Namespaces,
  condition: ClusterCondition | undefined,
): readonly Warning[] {
  const warnings = [...unreachableWarnings(mode, namespaces, condition?.unreachable ?? [])];
  // These nodes run an older release, which restores values without their metadata, such as idempotency keys.
  const nodes = condition?.olderReleaseNodes ?? [];
  if (nodes.length > 0 && (namespaces.some(isStrong) || mode.kind === 'keys'))
    warnings.push({ kind: 'earlier-nodes', nodes });
  return warnings;
}

/**
 * Warns that a restore replaces the locks that clients hold now (`held`), and brings back the locks in the backup
 * (`former`). Any key with a TTL in a strong namespace counts as a lock.
 */
export async function lockWarnings(
  mode: RestoreMode,
  namespaces: readonly (Namespaces[number] & { readonly expiring: number })[],
  cluster: Pick<RestoreCluster, 'settingsOf' | 'hasKeysWithTtl'> | undefined,
): Promise<readonly Warning[]> {
  if (mode.kind === 'copy') return [];
  const withLiveLocks: string[] = [];
  for (const name of mode.kind !== 'keys' || mode.replace ? namesOf(namespaces) : []) {
    if ((await cluster?.settingsOf(name))?.mode !== 'strong') continue;
    // A namespace that cannot be listed may be the very reason for the restore.
    if (await cluster?.hasKeysWithTtl(name, mode.kind === 'keys' ? mode.prefix : '').catch(() => true))
      withLiveLocks.push(name);
  }
  // `expiring` counts the backup's keys whose TTL is still running.
  const withBackedUpLocks = namesOf(namespaces.filter((one) => isStrong(one) && one.expiring > 0));
  const warnings = [
    { kind: 'locks', which: 'held', namespaces: withLiveLocks },
    { kind: 'locks', which: 'former', namespaces: withBackedUpLocks },
  ] as const;
  return warnings.filter((warning) => warning.namespaces.length > 0);
}

/**
 * Warns that unreachable regions or nodes (`away`) keep their current data until they return. A restore into a new
 * namespace (`copy`) needs no warning, because their clients do not use that namespace.
 */
export function unreachableWarnings(
  mode: RestoreMode,
  namespaces: Namespaces,
  away: readonly string[],
): readonly Warning[] {
  if (away.length === 0 || namespaces.length === 0 || mode.kind === 'copy') return [];
  return [{ kind: 'away', away, namespaces: namesOf(namespaces), isReplaced: mode.kind !== 'keys' }];
}

const isStrong = ({ from }: Namespaces[number]): boolean => from.definition.mode === 'strong';
const namesOf = (namespaces: Namespaces): readonly string[] => namespaces.map(({ from }) => from.name);

import type { RestoreCluster, Warning } from '../contract/dependencies.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';

/*
 * Warnings about a restore's effects on clients that keep running: they may lose locks, or go on using the old data in
 * an unreachable region. No restore can prevent that, so the operator is warned before the first change.
 */

/**
 * What is restored: no keys, all namespaces, one namespace, a `copy` under a new name, or `keys` into a live namespace.
 */
type RestoreMode =
  | { readonly kind: 'none' | 'all' | 'namespace' | 'copy' }
  | { readonly kind: 'keys'; readonly prefix: string; readonly replace: boolean };
/** `from` is the namespace as the backup has it. */
type Namespaces = readonly { readonly from: BackupNamespace }[];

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
    // If the listing fails, assume that there are locks, and go on: the failure may be the reason for the restore.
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
 * Warns that unreachable regions or nodes (`away`) keep serving their current data until they return. The mode `copy`
 * needs no warning, because no client there uses the new namespace. `isReplaced` means that whole namespaces are
 * replaced, rather than single keys.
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

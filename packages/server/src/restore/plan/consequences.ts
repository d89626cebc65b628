import type { ClusterCondition, RestoreCluster, Warning } from '../contract/dependencies.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';

/*
 * Warns of a restore's effects on clients that keep running. No restore can prevent them, so the
 * operator is warned before the first change.
 */

type RestoreMode =
  | { readonly kind: 'none' | 'all' | 'namespace' | 'copy' }
  | { readonly kind: 'keys'; readonly prefix: string; readonly replace: boolean };
type Namespaces = readonly { readonly from: BackupNamespace }[];

/** Without a `condition`, the result has only the warnings that follow from the backup alone. */
export function consequencesOf(
  mode: RestoreMode,
  namespaces: Namespaces,
  condition: ClusterCondition | undefined,
): readonly Warning[] {
  const warnings = [...awayWarnings(mode, namespaces, condition?.away ?? [])];
  const nodes = condition?.earlierNodes ?? [];
  if (nodes.length > 0 && (namespaces.some(isStrong) || mode.kind === 'keys'))
    warnings.push({ kind: 'earlier-nodes', nodes });
  return warnings;
}

/** A lock is a key with a TTL in a strong namespace. Without such keys, there is no warning. */
export async function lockWarnings(
  mode: RestoreMode,
  namespaces: readonly (Namespaces[number] & { readonly expiring: number })[],
  cluster: Pick<RestoreCluster, 'settingsOf' | 'hasKeysWithTtl'> | undefined,
): Promise<readonly Warning[]> {
  if (mode.kind === 'copy') return [];
  const held: string[] = [];
  for (const name of mode.kind !== 'keys' || mode.replace ? namesOf(namespaces) : []) {
    if ((await cluster?.settingsOf(name))?.mode !== 'strong') continue;
    // A namespace that cannot be listed may be the very reason for the restore.
    if (await cluster?.hasKeysWithTtl(name, mode.kind === 'keys' ? mode.prefix : '').catch(() => true)) held.push(name);
  }
  const former = namesOf(namespaces.filter((one) => isStrong(one) && one.expiring > 0));
  const warnings = [
    { kind: 'locks', which: 'held', namespaces: held },
    { kind: 'locks', which: 'former', namespaces: former },
  ] as const;
  return warnings.filter((warning) => warning.namespaces.length > 0);
}

/** A new namespace does not affect unreachable regions or nodes: their clients do not use it. */
export function awayWarnings(mode: RestoreMode, namespaces: Namespaces, away: readonly string[]): readonly Warning[] {
  if (away.length === 0 || namespaces.length === 0 || mode.kind === 'copy') return [];
  return [{ kind: 'away', away, namespaces: namesOf(namespaces), isReplaced: mode.kind !== 'keys' }];
}

const isStrong = ({ from }: Namespaces[number]): boolean => from.definition.mode === 'strong';
const namesOf = (namespaces: Namespaces): readonly string[] => namespaces.map(({ from }) => from.name);

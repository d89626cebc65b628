import type { BackupNamespace } from './merged-rows.ts';
import type { ClusterCondition, Warning } from './surroundings.ts';

/* What a restore does to clients that go on working. No restore can prevent it, so the operator learns of it before the first change. */

type Way =
  { readonly kind: 'none' | 'all' | 'namespace' | 'copy' } | { readonly kind: 'keys'; readonly replace: boolean };
type Namespaces = readonly { readonly from: BackupNamespace }[];

/** Without a `condition`, the result has only what the backup can tell. */
export function consequencesOf(
  way: Way,
  namespaces: Namespaces,
  condition: ClusterCondition | undefined,
): readonly Warning[] {
  const warnings = [...awayWarnings(way, namespaces, condition?.away ?? [])];
  const strong = namesOf(namespaces.filter(({ from }) => from.definition.mode === 'strong'));
  if (strong.length > 0 && way.kind !== 'copy')
    warnings.push({ kind: 'locks', namespaces: strong, takesHeld: way.kind !== 'keys' || way.replace });
  const nodes = condition?.earlierNodes ?? [];
  if (nodes.length > 0 && (strong.length > 0 || way.kind === 'keys')) warnings.push({ kind: 'earlier-nodes', nodes });
  return warnings;
}

/** A new namespace means nothing to those who are away: their clients do not use it. */
export function awayWarnings(way: Way, namespaces: Namespaces, away: readonly string[]): readonly Warning[] {
  if (away.length === 0 || namespaces.length === 0 || way.kind === 'copy') return [];
  return [{ kind: 'away', away, namespaces: namesOf(namespaces), isReplaced: way.kind !== 'keys' }];
}

const namesOf = (namespaces: Namespaces): readonly string[] => namespaces.map(({ from }) => from.name);

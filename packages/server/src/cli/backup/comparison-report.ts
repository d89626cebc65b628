import { plural } from '@meridian/client/reports/figures';
import type { DifferenceFinding } from '../../restore/compare/classify-differences.ts';
import type { ComparedNamespace, LiveComparison } from '../../restore/compare/compare-live.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';

const FINDINGS: readonly (readonly [DifferenceFinding, string])[] = [
  ['missing', 'missing in the backup'],
  ['extra', 'only in the backup'],
  ['different', 'with another value in the backup'],
  ['undecided', 'with a difference whose cause could not be determined'],
  ['perhapsDeleted', 'only in the backup, and perhaps deleted since'],
];

/**
 * Builds the output of `backup drill --compare`, which compares a backup with the running cluster, and the failure that
 * the command then ends with, if any.
 * @param recoveredNamespaces the namespaces for which the backup has writes that the cluster lost when disks failed
 * @param clusterNumber whose backup was read, if several clusters have used the backup target one after another.
 * The first cluster is 1.
 */
export function buildComparisonReport(
  { namespaces, notCompared }: LiveComparison,
  recoveredNamespaces: readonly string[] = [],
  clusterNumber = 1,
): {
  readonly lines: readonly string[];
  readonly failure: CommandFailure | undefined;
} {
  const sum = (finding: DifferenceFinding): number =>
    namespaces.reduce((keys, { counts }) => keys + counts[finding], 0);
  const lines = [
    `Compared with the running cluster: ${plural(sum('equal'), 'key')} equal, ${plural(sum('changed'), 'key')} changed since.`,
    ...namespaces.flatMap(formatFindings),
  ];
  if (sum('perhapsDeleted') > 0)
    lines.push(
      'The nodes no longer have a record of the keys deleted since this backup. For a definite result, compare soon after a backup.',
    );
  if (notCompared.length > 0)
    lines.push(
      `These namespaces were not compared, because they were dropped or replaced since the backup, or are not backed up to this target: ${notCompared.join(', ')}.`,
    );
  if (clusterNumber > 1)
    lines.push(
      `Several clusters have used this backup target in turn, and only the backup of cluster ${clusterNumber} was compared. That does not show whether all of cluster ${clusterNumber - 1} was restored.`,
    );
  // If some namespaces were not compared, at least one key must be equal. A shared namespace alone proves nothing,
  // because even an unrelated cluster has the namespace `default`.
  const hasEqualKeys = sum('equal') > 0;
  const hasCompared = hasEqualKeys || (namespaces.length > 0 && notCompared.length === 0);
  const differingNamespaces = namespaces.filter(
    ({ counts }) => counts.missing + counts.extra + counts.different + counts.undecided > 0,
  );
  const namespacesWithLostWrites = differingNamespaces
    .map(({ namespace }) => namespace)
    .filter((name) => recoveredNamespaces.includes(name));
  const problem =
    namespacesWithLostWrites.length > 0
      ? `The backup differs from the cluster, and has writes to ${namespacesWithLostWrites.join(', ')} that the cluster lost with its disks. Keep the backup, restore those writes with "meridian backup restore", and compare again.`
      : describeProblem(sum('missing') + sum('extra') + sum('different'), sum('undecided'), hasCompared);
  return { lines, failure: problem === undefined ? undefined : new CommandFailure(EXIT.failed, problem) };
}

function formatFindings({ namespace, counts, examples }: ComparedNamespace): readonly string[] {
  return FINDINGS.flatMap(([finding, text]) => {
    const keys = examples[finding]?.map((key) => JSON.stringify(key)).join(', ');
    return keys ? `${namespace}: ${plural(counts[finding], 'key')} ${text}, such as ${keys}.` : [];
  });
}

function describeProblem(wrongKeys: number, undecided: number, hasCompared: boolean): string | undefined {
  if (wrongKeys > 0)
    return `The backup differs from the cluster in ${plural(wrongKeys, 'key')} that no client has changed since. Keep this backup, create another in an empty location, and compare the new one.`;
  if (undecided > 0)
    return `It is not known whether the backup is correct for ${plural(undecided, 'key')}. A node does not respond at its own address, or stores were replaced or moved since. If the cluster was rebuilt, restore it first. Otherwise run "meridian backup create" when all nodes are up, and compare again.`;
  return hasCompared
    ? undefined
    : 'Nothing was compared, because no key of the backup is unchanged in the cluster. The namespaces were dropped or replaced since the backup, or the backup is of another cluster. Check --endpoint, or compare a newer backup.';
}

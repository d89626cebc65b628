import { bytesText, countText, durationText, plural } from '@meridian/client/reports/figures';
import { isSamePlacement } from '@meridian/core/cluster/placement/layout';
import { ALL_SETTINGS } from '@meridian/core/cluster/placement/namespace-settings';
import { isSameResidency, type Residency, residencyText } from '@meridian/core/cluster/placement/residency';
import type { KeyChanges } from '../../restore/plan/key-changes.ts';
import type { PlannedNamespace, RestorePlan, SkippedNamespace } from '../../restore/plan/restore-plan.ts';
import type { SettingChange } from '../../restore/plan/restored-settings.ts';
import type { Output } from '../dependencies.ts';
import { type Placement, placementText } from '../input/placement.ts';
import { printLine } from '../output/print.ts';
import { formatUtcTime } from './backup-target.ts';
import { GAP_TEXTS } from './unrepaired-report.ts';

/* Formats a restore plan: what the restore writes, what else it changes, and what it omits. */

const SKIP_REASON_TEXTS: Readonly<Record<SkippedNamespace['reason'], string>> = {
  restored: 'skipped, because it has all keys of this restore point already. Its settings stay as they are.',
  'never-held': 'left out, because this target does not receive it. Restore it from a target in its region.',
  'not-in-backup': 'not in the backup, so it stays as it is.',
};

const NOT_COUNTED_REASON_TEXTS = { slow: 'counting them takes too long', unreadable: 'they cannot be read' };

/**
 * `liveKeys` counts, per namespace, how the restore would change the keys that the cluster has now. It is absent if the
 * plan was made without a cluster.
 */
export interface PlanWithKeyChanges extends RestorePlan {
  readonly liveKeys?: ReadonlyMap<string, KeyChanges> | undefined;
}

export async function printPlan(output: Output, plan: PlanWithKeyChanges): Promise<void> {
  for (const line of formatPlan(plan)) await printLine(output, line);
}

function* formatPlan({
  atMs,
  namespaces,
  skipped,
  access,
  revokedTokens,
  withAccess,
  rows,
  liveKeys,
  uncertainty,
}: PlanWithKeyChanges): Generator<string> {
  const { keys: uncertainKeys = [], gap } = uncertainty ?? {};
  // Stores are backed up at different times. All are covered up to `atMs`, and some up to `rows.atMs`.
  const [earliest, latest] = [formatUtcTime(atMs), formatUtcTime(rows.atMs)];
  yield `As of ${earliest}${latest === earliest ? '' : `, with later writes up to ${latest}`}:`;
  for (const planned of namespaces) {
    // `from` is the namespace in the backup, and `into` is the name that it gets in the cluster.
    const { from, into, keys, bytes } = planned;
    yield `  ${from.name}${into === from.name ? '' : ` into ${into}`}: ${plural(keys, 'key')}, ${bytesText(bytes)}`;
    const changes = liveKeys?.get(into);
    if (changes) yield `    ${keyChangesText(changes)}`;
    for (const remark of remarksOn(planned)) yield `    ${remark}`;
  }
  if (uncertainKeys.length > 0)
    yield `    The state of ${plural(uncertainKeys.length, 'key')} at --at is uncertain, because the next restore point has later changes.`;
  if (gap) yield `    ${GAP_TEXTS[gap]}${gap === 'not-reached' ? ' Run "meridian backup create" first.' : ''}`;
  for (const one of skipped) yield `  ${skippedNamespaceText(one)}`;
  // `withAccess`: roles and tokens are restored too.
  if (!withAccess) return;
  yield `  ${rolesAndTokensText(access.roles.length, access.tokens.length)}`;
  if (access.tokens.length > 0)
    yield `    The tokens are ${access.tokens.map(({ name }) => name).join(', ')}. Any that this cluster has revoked stay revoked.`;
  if (revokedTokens.length > 0) yield `    Revoked since, and left out: ${revokedTokens.join(', ')}.`;
  if (access.roles.length > 0) yield '    Roles that exist keep their permissions.';
}

function keyChangesText(changes: KeyChanges): string {
  if ('notCounted' in changes)
    return `Live keys: not counted, because ${NOT_COUNTED_REASON_TEXTS[changes.notCounted]}.`;
  const counts = Object.entries(changes).map(([change, keys]) => `${countText(keys)} ${change}`);
  return `Live keys: ${counts.join(', ')}.`;
}

function* remarksOn(planned: PlannedNamespace): Generator<string> {
  const { from, hasEveryKey, placement, keepsPlacement, newRegions, changes, expired, withLedger } = planned;
  const backupPlacement = from.definition.placement;
  if (planned.replacesKeys) yield 'It replaces the keys that the namespace has now.';
  if (!hasEveryKey)
    yield 'Keys may be missing or outdated, and deleted keys may reappear, because the backup of this namespace is incomplete.';
  if (expired > 0) yield `Left out: ${plural(expired, 'key')} whose TTL has expired since the backup.`;
  if (withLedger > 0) yield omittedLedgerText(withLedger);
  if (!isSamePlacement(backupPlacement, placement))
    yield keepsPlacement
      ? `The namespace keeps its current replica placement, ${placementText(placement)}. The backup has ${placementText(backupPlacement)}. To choose another, use --placement.`
      : `The namespace's replica placement was ${placementText(backupPlacement)}, and will be ${placementText(placement)}. To choose another, use --placement.`;
  if (!isSameResidency(from.definition.residency, planned.residency))
    yield `Its residency in the backup is ${residencyText(from.definition.residency)}, and will be ${residencyText(planned.residency)}.`;
  if (newRegions.length > 0)
    yield `The namespace's data will be stored in regions that its placement had excluded: ${newRegions.join(', ')}.`;
  if (changes.length > 0) yield `Its settings change: ${settingChangesText(changes)}.`;
}

export function skippedNamespaceText({ namespace, reason, otherKeys }: SkippedNamespace): string {
  const others = otherKeys ? ` It also keeps ${plural(otherKeys, 'other key')}, unless you add --replace.` : '';
  return `${namespace}: ${SKIP_REASON_TEXTS[reason]}${others}`;
}

export const omittedLedgerText = (keys: number): string =>
  `Left out: the ledger of ${plural(keys, 'key')} (the history of values that lost a write conflict).`;

export const rolesAndTokensText = (roles: number, tokens: number): string =>
  `${plural(roles, 'role')} and ${plural(tokens, 'token')}`;

export function settingChangesText(changes: readonly SettingChange[]): string {
  return changes
    .map(({ setting, from, to }) => `${setting} from ${valueText(setting, from)} to ${valueText(setting, to)}`)
    .join(', ');
}

function valueText(setting: SettingChange['setting'], value: unknown): string {
  if (value === null) return 'none';
  if (setting === 'placement') return placementText(value as Placement);
  if (setting === 'residency') return residencyText(value as Residency);
  if (setting === 'ledger') return durationText((value as { keepSeconds: number }).keepSeconds * 1_000);
  const unit = ALL_SETTINGS.find(({ apiName }) => apiName === setting)?.check?.unit;
  if (unit === 'bytes') return bytesText(value as number);
  if (unit === 'seconds') return durationText((value as number) * 1_000);
  return typeof value === 'string' ? value : JSON.stringify(value);
}

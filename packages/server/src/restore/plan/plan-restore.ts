// Plans a restore without writing anything: checks the cluster, reads the backup, and decides which namespaces are
// restored, under which names, and with which placement. restore-plan.ts describes the request and the resulting plan.
//
// *Live* means in the running cluster, as opposed to in the backup. A *full restore* (kind `all`) expects an empty
// cluster. A live namespace that has keys is *occupied*, and the operator must say whether to resume or to replace.

import type { AccessDefinition } from '@meridian/core/cluster/definitions/access-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { isPlacedWithin, type Residency } from '@meridian/core/cluster/placement/residency';
import {
  IDEMPOTENCY_RECORD_PREFIX,
  OVERFLOW_RECORD_PREFIX,
} from '@meridian/core/consensus/transactions/idempotency-records';
import type { RestoreCluster } from '../contract/dependencies.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';
import { type BackupContents, type BackupSource, ensureRestorePointExists, readBackup } from '../read/read-backup.ts';
import { lockWarnings, unreachableWarnings } from './consequences.ts';
import { checkAlreadyRestored, findOccupiedNamespaces, type OccupiedPolicy } from './occupied-namespaces.ts';
import type { PlanContext, PlannedNamespace, RestorePlan, SkippedNamespace, WantedRestore } from './restore-plan.ts';
import { planResidency } from './restored-residency.ts';
import {
  fitPlacementToCluster,
  newRegions,
  restoredSettings,
  type StoreCountByRegion,
  settingChanges,
} from './restored-settings.ts';
import { findRevokedTokens } from './revoked-tokens.ts';
import { warnOfPartialTransactions } from './split-transactions.ts';
import { advanceToWantedTime, type Uncertainty } from './state-at-time.ts';

/**
 * Builds the plan, and passes warnings to `context.observer`. `wanted.kind` selects `all` namespaces, one `namespace`,
 * a `copy` of one under a new name, some `keys` of a live namespace, or `none` (only roles and tokens). Without
 * `context.cluster`, the plan is based on the backup alone. The caller must close the plan's `rows`.
 * @throws RestoreRejected, and the errors of `readBackup` and of the cluster
 */
export async function planRestore(
  source: BackupSource,
  wanted: WantedRestore,
  context: PlanContext,
): Promise<RestorePlan> {
  const { cluster, observer, placement: asked, withAccess = false } = context;
  // The error for occupied namespaces suggests replacing their keys. That is bad advice if the backup does not have the
  // requested restore point, so a missing restore point is reported first.
  const checkRestorePointThenRethrow = async (error: unknown): Promise<never> => {
    if (error instanceof RestoreRejected) await ensureRestorePointExists(source, observer);
    throw error;
  };
  // The cluster is checked first, because a large backup takes a long time to read.
  if (cluster) await ensureDestination(wanted, cluster);
  // The ids of the occupied namespaces, by name.
  const occupied =
    cluster && wanted.kind === 'all'
      ? await findOccupiedNamespaces(cluster, wanted).catch(checkRestorePointThenRethrow)
      : new Map<string, string>();
  const roleNames = withAccess ? await cluster?.roleNames() : [];
  // A cluster without access control has no list of roles, so none can be added.
  if (cluster && !roleNames) throw new RestoreRejected({ kind: 'cluster-open' });
  const regions = wanted.kind === 'keys' ? undefined : await cluster?.regions();
  if (regions && asked) ensurePlacementFits(asked, regions);
  const wants = (namespace: string, key: string): boolean => isWanted(wanted, namespace, key);
  const read = await readBackup(source, wants, observer);
  const { rows } = read;
  try {
    const namespaces: PlannedNamespace[] = [];
    const { chosen, skipped } =
      wanted.kind === 'all'
        ? await chooseNamespacesForFullRestore(wanted, read, occupied, cluster, source.nowMs)
        : { chosen: wanted.kind === 'none' ? [] : [await read.findNamespace(wanted.namespace)], skipped: [] };
    const { atMs } = source;
    let uncertainty: Uncertainty | undefined;
    for (const from of chosen) {
      await warnOfPartialTransactions(wanted, from, rows, context);
      const hasEveryKey = await read.checkNamespace(from);
      const residency = await planResidency(from, wanted, context);
      if (wanted.kind === 'keys' && atMs !== undefined)
        uncertainty = await advanceToWantedTime({ ...source, atMs }, read, from, wants, observer);
      const into = wanted.kind === 'copy' ? wanted.as : from.name;
      namespaces.push({
        from,
        into,
        hasEveryKey,
        ...(await rows.sizeOf(from, source.nowMs)),
        residency,
        ...(await planPlacement(from, residency, wanted, regions, context)),
        replacesKeys: occupied.has(from.name),
        // Whether the destination is known to have no keys. `settingsOf` is `undefined` if it does not exist.
        isIntoEmpty:
          cluster !== undefined && !(wanted.kind === 'all' ? occupied.has(into) : await cluster.settingsOf(into)),
      });
    }
    if ('prefix' in wanted && wanted.prefix !== '' && namespaces.every(({ keys }) => keys === 0))
      await observer.warn({ kind: 'no-match', namespace: wanted.namespace, prefix: wanted.prefix });
    if (withAccess) read.checkRolesAndTokens();
    const { roles, tokens } = await rows.readRolesAndTokens();
    const unexpired = tokens.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > source.nowMs);
    const revoked = withAccess ? await findRevokedTokens(source, read, unexpired, observer) : [];
    const access = { roles, tokens: unexpired.filter((token) => !revoked.includes(token)) };
    if (withAccess && roleNames) ensureTokenRolesExist(access, roleNames);
    const unreachable = (await cluster?.unreachable()) ?? [];
    const locks = await lockWarnings(wanted, namespaces, cluster);
    for (const warning of [...unreachableWarnings(wanted, namespaces, unreachable), ...locks])
      await observer.warn(warning);
    return {
      wanted,
      atMs: rows.earliestAtMs,
      namespaces,
      skipped,
      access,
      revokedTokens: revoked.map(({ name }) => name),
      withAccess,
      unreachable,
      uncertainty,
      rows,
    };
  } catch (error) {
    await rows.close();
    throw error;
  }
}

async function ensureDestination(wanted: WantedRestore, cluster: RestoreCluster): Promise<void> {
  if (wanted.kind === 'copy' && (await cluster.settingsOf(wanted.as)))
    throw new RestoreRejected({ kind: 'name-taken', namespace: wanted.as });
  if (wanted.kind === 'keys' && !(await cluster.settingsOf(wanted.namespace)))
    throw new RestoreRejected({ kind: 'no-live-namespace', namespace: wanted.namespace });
}

/**
 * Chooses a restored namespace's placement. In order of precedence:
 * 1. `asked`: the placement that the operator has specified.
 * 2. `kept`: the placement of the live namespace. It beats the backup's even for a restore under a new name, because
 *    the data may have been moved out of a region for legal reasons since the backup.
 * 3. `fitted`: the backup's placement, reduced to the stores that this cluster has within the residency.
 * Also lists the regions that newly receive the data, and the settings of the live namespace that change.
 */
async function planPlacement(
  from: BackupNamespace,
  residency: Residency,
  wanted: WantedRestore,
  regions: StoreCountByRegion | undefined,
  { cluster, placement: asked }: PlanContext,
): Promise<Pick<PlannedNamespace, 'placement' | 'newRegions' | 'keepsPlacement' | 'changes'>> {
  const backupPlacement = from.definition.placement;
  if (!cluster || !regions)
    return { placement: asked ?? backupPlacement, newRegions: [], keepsPlacement: false, changes: [] };
  const live = await cluster.settingsOf(from.name);
  const fitted = fitPlacementToCluster(backupPlacement, regions, residency);
  const livePlacement = live?.placement;
  // An exception to `kept`: even a new cluster has the namespace `default`, with a placement that nobody chose for this
  // data. So a full restore gives it the backup's placement, unless that would add a region to the live one.
  const isBuiltInDefault = wanted.kind === 'all' && from.name === DEFAULT_NAMESPACE;
  const kept =
    livePlacement && isBuiltInDefault && newRegions(livePlacement, fitted, regions).length === 0
      ? undefined
      : livePlacement;
  const placement = asked ?? kept ?? fitted;
  if (!isPlacedWithin(placement, residency))
    throw new RestoreRejected({ kind: 'outside-residency', namespace: from.name, residency, by: { placement } });
  return {
    placement,
    newRegions: newRegions(
      wanted.kind === 'all' ? backupPlacement : (livePlacement ?? backupPlacement),
      placement,
      regions,
    ),
    keepsPlacement: placement === kept && !asked,
    changes:
      live && wanted.kind !== 'copy'
        ? settingChanges(live, restoredSettings({ from, placement, residency }, regions))
        : [],
  };
}

function ensureTokenRolesExist({ roles, tokens }: AccessDefinition, inCluster: readonly string[]): void {
  const known = new Set([...inCluster, ...roles.map(({ name }) => name)]);
  for (const token of tokens) {
    const role = token.roles.find((name) => !known.has(name));
    if (role !== undefined) throw new RestoreRejected({ kind: 'no-such-role', token: token.name, role });
  }
}

function isWanted(wanted: WantedRestore, namespace: string, key: string): boolean {
  if (wanted.kind === 'all' || wanted.kind === 'none') return wanted.kind === 'all';
  if (namespace !== wanted.namespace) return false;
  if (wanted.kind === 'namespace' || key.startsWith(wanted.prefix)) return true;
  // Overflow records hold idempotency data that did not fit in a key's register. All are read, and
  // `overflowed-records.ts` later selects the ones that belong to the restored keys.
  if (key.startsWith(OVERFLOW_RECORD_PREFIX)) return true;
  // A transaction's idempotency record does not list the transaction's keys, so a `copy` gets all such records. A
  // restore of `keys` needs none, because the live namespace still has them.
  return wanted.kind === 'copy' && key.startsWith(IDEMPOTENCY_RECORD_PREFIX);
}

function ensurePlacementFits(placement: Placement, regions: StoreCountByRegion): void {
  for (const [region, replicas] of placement === 'all' ? [] : Object.entries(placement)) {
    const stores = regions.get(region) ?? 0;
    if (stores === 0 || replicas > stores) throw new RestoreRejected({ kind: 'no-such-placement', region, stores });
  }
}

/**
 * Chooses the namespaces that a full restore writes, and those that it skips. With `policy.resumes`, it skips an
 * occupied namespace that an earlier run has already restored. Any other occupied namespace that the backup covers is
 * overwritten with `policy.replaces`, and otherwise makes the restore fail.
 */
async function chooseNamespacesForFullRestore(
  policy: OccupiedPolicy,
  { rows, isCoveredByTarget }: BackupContents,
  occupied: ReadonlyMap<string, string>,
  cluster: RestoreCluster | undefined,
  nowMs: number,
): Promise<{ readonly chosen: readonly BackupNamespace[]; readonly skipped: readonly SkippedNamespace[] }> {
  const all = await rows.namespaces();
  const [chosen, skipped]: [BackupNamespace[], SkippedNamespace[]] = [[], []];
  for (const from of all) {
    if (!isCoveredByTarget(from)) {
      skipped.push({ namespace: from.name, reason: 'never-held' });
      continue;
    }
    const liveId = occupied.get(from.name);
    const restored =
      policy.resumes &&
      cluster &&
      liveId &&
      (await checkAlreadyRestored(from, liveId, policy, { rows, cluster, nowMs }));
    if (restored) skipped.push({ namespace: from.name, reason: 'restored', ...restored });
    else chosen.push(from);
  }
  for (const namespace of occupied.keys())
    if (!all.some(({ name }) => name === namespace)) skipped.push({ namespace, reason: 'not-in-backup' });
  const names = chosen.map(({ name }) => name);
  const namespaces = names.filter((name) => occupied.has(name));
  if (namespaces.length === 0 || policy.replaces) return { chosen, skipped };
  throw new RestoreRejected({ kind: 'not-restored', namespaces, empty: names.filter((name) => !occupied.has(name)) });
}

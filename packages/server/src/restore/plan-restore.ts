import type { AccessDefinition } from '@meridian/core/cluster/definitions/access-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import {
  IDEMPOTENCY_RECORD_PREFIX,
  OVERFLOW_RECORD_PREFIX,
} from '@meridian/core/consensus/transactions/idempotency-records';
import { consequencesOf } from './consequences.ts';
import type { BackupNamespace, MergedRows } from './merged-rows.ts';
import { type BackupSource, type ReadBackup, readBackup } from './read-backup.ts';
import { RestoreRefused } from './restore-errors.ts';
import { fittedPlacement, newRegions, type Regions } from './restored-settings.ts';
import { checkSplit } from './split-transactions.ts';
import type { Observer, RestoreCluster } from './surroundings.ts';

/** What is to be restored, and where to. */
export type Wanted =
  /** No keys, because only roles and tokens are wanted. */
  | { readonly kind: 'none' }
  /** All namespaces, into a cluster without keys. With `resumes`, those that have keys are left as they are. */
  | { readonly kind: 'all'; readonly resumes?: boolean }
  /** One namespace, in the place of the live one if there is one. */
  | { readonly kind: 'namespace'; readonly namespace: string }
  /** The keys with this prefix, into a new namespace with the name `as`. */
  | { readonly kind: 'copy'; readonly namespace: string; readonly prefix: string; readonly as: string }
  /** The keys with this prefix, into the live namespace. A key that has a value keeps it, unless `replace` is set. */
  | { readonly kind: 'keys'; readonly namespace: string; readonly prefix: string; readonly replace: boolean };

export interface PlannedNamespace {
  readonly from: BackupNamespace;
  /** The name that it has in the cluster. */
  readonly into: string;
  readonly keys: number;
  readonly bytes: number;
  /** Whether each of its keys was in a store that could be read whole, and none is in doubt. */
  readonly hasEveryKey: boolean;
  /** The placement that it gets, which may differ from the one in its definition. Keys for a live namespace change none. */
  readonly placement: Placement;
  /** The regions that get its data now, although its placement had kept it out of them. */
  readonly newRegions: readonly string[];
}

export interface RestorePlan {
  readonly wanted: Wanted;
  /** Every store that was read is covered up to this time. */
  readonly atMs: number;
  readonly namespaces: readonly PlannedNamespace[];
  /** The roles, and the tokens that have not expired. They are restored only if `withAccess` is set. */
  readonly access: AccessDefinition;
  readonly withAccess: boolean;
  /** The regions and nodes that could not be reached. */
  readonly away: readonly string[];
  /** What was read. It no longer changes when nodes copy more to the backup. Whoever asked for the plan closes it. */
  readonly rows: MergedRows;
}

export interface PlanContext {
  /** Without a cluster, the plan has only what the backup can tell. */
  readonly cluster: RestoreCluster | undefined;
  readonly observer: Observer;
  /** Replaces the placement of each namespace that is restored. */
  readonly placement?: Placement | undefined;
  /** Whether roles and tokens are restored too. */
  readonly withAccess?: boolean | undefined;
}

/**
 * Finds out what a restore would write, and changes nothing.
 * @throws RestoreRefused, and the errors of `readBackup` and of the cluster
 */
export async function planRestore(source: BackupSource, wanted: Wanted, context: PlanContext): Promise<RestorePlan> {
  const { cluster, observer, placement: asked, withAccess = false } = context;
  // The cluster is checked first, because a large backup takes long to read.
  const filled = cluster ? await ensurePlace(wanted, cluster) : [];
  for (const namespace of filled) await observer.warn({ kind: 'has-keys', namespace });
  const roleNames = withAccess ? await cluster?.roleNames() : [];
  if (cluster && !roleNames) throw new RestoreRefused({ kind: 'cluster-open' });
  const regions = wanted.kind === 'keys' ? undefined : await cluster?.regions();
  if (regions && asked) ensureFits(asked, regions);
  const read = await readBackup(
    source,
    (namespace, key) => isWanted(wanted, namespace, key) && !filled.includes(namespace),
    observer,
  );
  const { rows } = read;
  try {
    const namespaces: PlannedNamespace[] = [];
    for (const from of await chosenNamespaces(wanted, read, observer)) {
      if (filled.includes(from.name)) continue;
      await checkSplit(wanted, from, rows, context, source.allowsMissing);
      const before = from.definition.placement;
      const placement = asked ?? (regions ? fittedPlacement(before, regions) : before);
      namespaces.push({
        from,
        into: wanted.kind === 'copy' ? wanted.as : from.name,
        hasEveryKey: await read.check(from),
        ...(await rows.sizeOf(from)),
        placement,
        newRegions: regions ? newRegions(before, placement, regions) : [],
      });
    }
    if ('prefix' in wanted && wanted.prefix !== '' && namespaces.every(({ keys }) => keys === 0))
      await observer.warn({ kind: 'no-match', namespace: wanted.namespace, prefix: wanted.prefix });
    if (withAccess) read.checkAccess();
    const { roles, tokens } = await rows.access();
    const access = {
      roles,
      tokens: tokens.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > source.nowMs),
    };
    if (withAccess && roleNames) ensureRoles(access, roleNames);
    const condition = await cluster?.condition();
    for (const warning of consequencesOf(wanted, namespaces, condition)) await observer.warn(warning);
    return { wanted, atMs: rows.earliestAtMs, namespaces, access, withAccess, away: condition?.away ?? [], rows };
  } catch (error) {
    await rows.close();
    throw error;
  }
}

/** Returns the namespaces that a resumed restore leaves out. */
async function ensurePlace(wanted: Wanted, cluster: RestoreCluster): Promise<readonly string[]> {
  if (wanted.kind === 'copy' && (await cluster.hasNamespace(wanted.as)))
    throw new RestoreRefused({ kind: 'name-taken', namespace: wanted.as });
  if (wanted.kind === 'keys' && !(await cluster.hasNamespace(wanted.namespace)))
    throw new RestoreRefused({ kind: 'no-live-namespace', namespace: wanted.namespace });
  if (wanted.kind !== 'all') return [];
  const filled: string[] = [];
  for (const namespace of await cluster.namespaceNames()) {
    if (!(await cluster.hasKeys(namespace))) continue;
    if (!wanted.resumes) throw new RestoreRefused({ kind: 'cluster-not-empty', namespace });
    filled.push(namespace);
  }
  return filled;
}

function ensureRoles({ roles, tokens }: AccessDefinition, inCluster: readonly string[]): void {
  const known = new Set([...inCluster, ...roles.map(({ name }) => name)]);
  for (const token of tokens) {
    const role = token.roles.find((name) => !known.has(name));
    if (role !== undefined) throw new RestoreRefused({ kind: 'no-such-role', token: token.name, role });
  }
}

function isWanted(wanted: Wanted, namespace: string, key: string): boolean {
  if (wanted.kind === 'all' || wanted.kind === 'none') return wanted.kind === 'all';
  if (namespace !== wanted.namespace) return false;
  if (wanted.kind === 'namespace' || key.startsWith(wanted.prefix)) return true;
  // `overflowed-records.ts` chooses among these, once the keys are known.
  if (key.startsWith(OVERFLOW_RECORD_PREFIX)) return true;
  // A receipt does not say which keys its transaction had, so a new namespace gets all. The live one has kept its own.
  return wanted.kind === 'copy' && key.startsWith(IDEMPOTENCY_RECORD_PREFIX);
}

function ensureFits(placement: Placement, regions: Regions): void {
  for (const [region, replicas] of placement === 'all' ? [] : Object.entries(placement)) {
    const stores = regions.get(region) ?? 0;
    if (stores === 0 || replicas > stores) throw new RestoreRefused({ kind: 'no-such-placement', region, stores });
  }
}

async function chosenNamespaces(
  wanted: Wanted,
  { rows, isHeld }: ReadBackup,
  observer: Observer,
): Promise<readonly BackupNamespace[]> {
  if (wanted.kind === 'none') return [];
  const all = await rows.namespaces();
  if (wanted.kind === 'all') {
    for (const { name } of all.filter((one) => !isHeld(one)))
      await observer.warn({ kind: 'never-held', namespace: name });
    return all.filter(isHeld);
  }
  const { namespace } = wanted;
  const chosen = all.filter(({ name }) => name === namespace);
  if (chosen.length > 0) return chosen;
  throw new RestoreRefused({ kind: 'not-in-backup', namespace, found: all.map(({ name }) => name) });
}

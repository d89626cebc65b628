import { tmpdir } from 'node:os';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { fromApi } from '@meridian/core/cluster/placement/namespace-settings';
import { decodeRestoredMetadata } from '@meridian/core/consensus/codec/past-codec';
import { renderNamespace } from '@meridian/server/http/routes/namespaces/render-namespace';
import type { Observer, RestoreCluster, Time, Warning } from '@meridian/server/restore/contract/dependencies';
import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import type { WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import { type BackupSource, readBackup } from '@meridian/server/restore/read/read-backup';
import { type RestoredNamespace, restore } from '@meridian/server/restore/write/restore';
import type { Member } from '../cluster/member.ts';
import type { Requests } from '../cluster/requests.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { EPOCH_MS } from '../ports/virtual-time.ts';

/*
 * Runs the code of `meridian backup` on a simulated cluster. It merges rows in a real directory, so virtual time runs only during a call.
 */

export const SILENT: Observer = { warn: async () => {}, progress: () => ({ update: () => {}, stop: () => {} }) };

/** The time that most clocks show. */
export function wallMsOf({ members, time }: SimulatedCluster): number {
  const offsets = members.map(({ clockOffsetMs }) => clockOffsetMs).sort((a, b) => a - b);
  return Math.floor(EPOCH_MS + time.nowMs + (offsets[offsets.length >> 1] ?? 0));
}

export function sourceOf(cluster: SimulatedCluster, atMs?: number): BackupSource {
  return { backup: cluster.backups, nowMs: wallMsOf(cluster), atMs, scratchDirectory: tmpdir() };
}

export function readSimulated(cluster: SimulatedCluster, atMs: number): ReturnType<typeof readBackup> {
  return readBackup(sourceOf(cluster, atMs), () => true, SILENT);
}

/** Lets virtual time run until `work` has ended. */
export async function inVirtualTime<Result>({ time }: SimulatedCluster, work: Promise<Result>): Promise<Result> {
  let hasEnded = false;
  const end = (): void => {
    hasEnded = true;
  };
  work.then(end, end);
  await time.run(() => hasEnded);
  return work;
}

/** Puts each namespace of the backup in the place of the live one. Without `atMs`, it is the latest backup. */
export async function restoreSimulated(
  cluster: SimulatedCluster,
  requests: Requests,
  names: readonly string[],
  atMs?: number,
): Promise<void> {
  for (const namespace of names)
    await restoreAt(cluster.members[0]!, cluster, requests, { kind: 'namespace', namespace }, atMs);
}

export interface SimulatedRestore {
  /** The warnings that came before the first change. */
  readonly warnings: readonly Warning[];
  readonly afterwards: readonly Warning[];
  readonly postponed: number;
}

/** Runs one restore through the node of `member`. */
export async function restoreAt(
  member: Member,
  cluster: SimulatedCluster,
  requests: Requests,
  wanted: WantedRestore,
  atMs?: number,
  allowsMissing = false,
): Promise<SimulatedRestore> {
  const calls = callsOf(member, cluster, requests);
  const time = timeOf(cluster);
  const warnings: Warning[] = [];
  const observer = { ...SILENT, warn: async (warning: Warning) => void warnings.push(warning) };
  const plan = await planRestore({ ...sourceOf(cluster, atMs), allowsMissing }, wanted, { cluster: calls, observer });
  const planned = warnings.splice(0);
  let postponed = 0;
  const onRestored = async ({ counts }: RestoredNamespace): Promise<void> => {
    postponed += counts.postponed ?? 0;
  };
  try {
    await restore(plan, { cluster: calls, observer, time, confirm: async () => {}, onRestored });
  } finally {
    await plan.rows.close();
  }
  return { warnings: planned, afterwards: warnings, postponed };
}

export function timeOf(cluster: SimulatedCluster): Time {
  return { monotonicMs: () => cluster.time.nowMs, pause: (ms) => inVirtualTime(cluster, cluster.time.sleep(ms)) };
}

export function callsOf(member: Member, cluster: SimulatedCluster, requests: Requests): RestoreCluster {
  const { service } = member.process!.node;
  const options = () => requests.options('quorum');
  const regions = Map.groupBy(cluster.onePerStore(), ({ region }) => region);
  const unused = () => Promise.reject(new Error('only a restore of roles and tokens asks this'));
  const live = (name: string) => service.namespaces.all().find((one) => one.name === name);
  const itemsOf = async (name: string, prefix = '') =>
    (await inVirtualTime(cluster, service.listing.list(name, { prefix, limit: 1_000 }, options()))).items;
  return {
    namespaceNames: async () => service.namespaces.all().map(({ name }) => name),
    async settingsOf(name) {
      const namespace = live(name);
      return namespace && JSON.parse(JSON.stringify(renderNamespace(namespace, service)));
    },
    namespaceId: async (name) => live(name)!.id,
    hasKeys: async (name) => (await itemsOf(name)).length > 0,
    // No simulated operator reads the warning about locks.
    hasKeysWithTtl: async () => true,
    async *list(name, quickly) {
      for (const { key, values } of await itemsOf(name, quickly?.prefix))
        yield {
          key,
          writtenMs: Math.max(...values.map(({ timeMs }) => timeMs)),
          values: values.map(({ body, contentType, expiresAtMs }) => ({
            value: Buffer.from(body).toString('base64'),
            encoding: 'base64' as const,
            contentType,
            expiresAtMs,
          })),
        };
    },
    roleNames: unused,
    addAccess: unused,
    checkForSecondWriters: async () => void (await inVirtualTime(cluster, service.backups.status(options()))),
    resumeBackups: async () => [],
    async unreachable() {
      const away = cluster.members.filter(
        ({ name }) => name !== member.name && !cluster.network.link(member.name, name).isUp,
      );
      return away.map(({ name }) => name);
    },
    regions: async () => new Map([...regions].map(([name, stores]) => [name, stores.length])),
    region: async () => member.region,
    store: async () => ({ name: 'simulated', bytesFree: undefined }),
    prepareNamespace(name, { formerGeneration: generation, formerVersionBase: versionBase, ...settings }) {
      return inVirtualTime(
        cluster,
        service.backupRestore.prepare(name, fromApi(settings), { generation, versionBase }, options()),
      );
    },
    async setDatabaseOf(name, databaseOf) {
      await inVirtualTime(cluster, service.namespaces.put(name, { databaseOf }, options()));
    },
    write(into, records, how) {
      const decoded = records.map(({ key, values, past, includes }) => ({
        key,
        past: past === undefined ? undefined : decodeRestoredMetadata(Buffer.from(past, 'base64')),
        includes: includes && new Map(Object.entries(includes) as [StoreId, Sequence][]),
        values: values.map((value) => ({ ...value, body: Buffer.from(value.body, 'base64') })),
      }));
      return inVirtualTime(cluster, service.backupRestore.write(into, decoded, how, requests.options('eventual')));
    },
    swapInNamespace: async (name, id) =>
      void (await inVirtualTime(cluster, service.drops.replace(name, id, options()))),
    droppedNamespaces: async () => [],
  };
}

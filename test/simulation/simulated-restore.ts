import { tmpdir } from 'node:os';
import { planRestore } from '@meridian/server/backup/plan-restore';
import { type BackupSource, readBackup } from '@meridian/server/backup/read-backup';
import { restore } from '@meridian/server/backup/restore';
import type { Observer, RestoreCluster } from '@meridian/server/backup/surroundings';
import type { Requests } from './requests.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';
import { EPOCH_MS } from './virtual-time.ts';

/* Runs the code of `meridian backup` on a simulated cluster. It merges rows in a real folder, so virtual time runs only during a call. */

const SILENT: Observer = { warn: async () => {}, progress: () => ({ update: () => {}, stop: () => {} }) };

/** The time that most clocks show. */
export function wallMsOf({ members, time }: SimulatedCluster): number {
  const offsets = members.map(({ clockOffsetMs }) => clockOffsetMs).sort((a, b) => a - b);
  return Math.floor(EPOCH_MS + time.nowMs + (offsets[offsets.length >> 1] ?? 0));
}

function sourceOf(cluster: SimulatedCluster, atMs?: number): BackupSource {
  return { backup: cluster.backups, nowMs: wallMsOf(cluster), atMs, scratchFolder: tmpdir() };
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
  const calls = callsOf(cluster, requests);
  const time = {
    monotonicMs: () => cluster.time.nowMs,
    pause: (ms: number) => inVirtualTime(cluster, cluster.time.sleep(ms)),
  };
  const source = sourceOf(cluster, atMs);
  for (const namespace of names) {
    const plan = await planRestore(source, { kind: 'namespace', namespace }, { cluster: calls, observer: SILENT });
    const context = { cluster: calls, observer: SILENT, time, confirm: async () => {}, onRestored: async () => {} };
    try {
      await restore(plan, context);
    } finally {
      await plan.rows.close();
    }
  }
}

function callsOf(cluster: SimulatedCluster, requests: Requests): RestoreCluster {
  const { service } = cluster.members[0]!.process!.node;
  const options = () => requests.options('quorum');
  const regions = Map.groupBy(cluster.onePerStore(), ({ region }) => region);
  const unused = () => Promise.reject(new Error('only a restore of everything asks this'));
  return {
    namespaceNames: unused,
    hasKeys: unused,
    roleNames: unused,
    addAccess: unused,
    continueBackups: unused,
    hasNamespace: async () => true,
    regions: async () => new Map([...regions].map(([name, stores]) => [name, stores.length])),
    store: async () => ({ name: 'simulated', bytesFree: undefined }),
    prepare(name, { mode, conflict, placement, formerGeneration: generation, formerVersionBase: versionBase }) {
      const settings = { ...(mode && { mode }), ...(conflict && { conflict }), ...(placement && { placement }) };
      return inVirtualTime(
        cluster,
        service.backupRestore.prepare(name, settings, { generation, versionBase }, options()),
      );
    },
    write(into, records, how) {
      const decoded = records.map(({ key, values }) => ({
        key,
        values: values.map((value) => ({ ...value, body: Buffer.from(value.body, 'base64') })),
      }));
      return inVirtualTime(cluster, service.backupRestore.write(into, decoded, how, options()));
    },
    swap: async (name, id) => void (await inVirtualTime(cluster, service.drops.replace(name, id, options()))),
    droppedNamespaces: async () => [],
  };
}

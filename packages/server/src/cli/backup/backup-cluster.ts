// Gives restores and restore drills access to a running cluster, through the HTTP client.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ReadingCluster } from '../../restore/compare/compare-reads.ts';
import type { RestoreCluster, Time } from '../../restore/contract/dependencies.ts';
import { type ClientFlags, clientOf, findNamespace } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { errorLine } from '../failure-text.ts';
import { listValues, readValues } from './running-cluster.ts';

export const REAL_TIME: Time = { monotonicMs: () => performance.now(), pause: sleep };

/** Makes a restore's calls over HTTP, to the node specified by the flags and settings. Only listings are retried here. */
export function createRestoreCluster(flags: ClientFlags, dependencies: Dependencies): RestoreCluster {
  const client = clientOf(flags, dependencies);
  return {
    namespaceNames: async () => (await client.namespaces()).map(({ name }) => name),
    settingsOf: (name) => findNamespace(client, name),
    namespaceId: (name) => client.namespaceId(name),
    async hasKeys(namespace) {
      for await (const _key of clientOf(flags, dependencies, namespace).list({ pageSize: 1 })) return true;
      return false;
    },
    async hasKeysWithTtl(namespace, prefix) {
      const keys = clientOf(flags, dependencies, namespace).list({ prefix, values: false, pageSize: 1_000 });
      for await (const { expiresAt } of keys) if (expiresAt) return true;
      return false;
    },
    list: (namespace, options) => listValues(client, namespace, options),
    // The number of stores per region.
    regions: async () =>
      new Map((await client.regions()).map(({ name, nodes }) => [name, new Set(nodes.map(({ store }) => store)).size])),
    unreachable: async () =>
      (await client.regions()).flatMap(({ name, nodes }) => {
        const unreachable = nodes.filter(({ reachable }) => !reachable);
        return unreachable.length === nodes.length ? name : unreachable.map((node) => node.name);
      }),
    region: async () => (await client.health()).region,
    async store() {
      const { name, bytesFree } = (await client.health()).store;
      return { name: String(name), bytesFree: typeof bytesFree === 'number' ? bytesFree : undefined };
    },
    prepareNamespace: (name, settings) => client.prepareRestore(name, settings),
    write: (namespace, records, options) => client.restoreRecords(namespace, records, options),
    async swapInNamespace(name, id) {
      await client.restoreNamespace(name, id, { replace: true });
    },
    async setDatabaseOf(name, databaseOf) {
      await client.putNamespace(name, { databaseOf });
    },
    droppedNamespaces: () => client.droppedNamespaces(),
    // `undefined` if the cluster has no access control.
    roleNames: async () =>
      (await client.health()).access === 'open' ? undefined : (await client.roles()).map(({ name }) => name),
    addAccess: (access) => client.restoreAccess(access),
    // Requesting the backup status makes each store check whether a second machine, such as a clone, writes its backup.
    checkForSecondWriters: async () => void (await client.backups().catch(() => undefined)),
    /** After a restore, resumes the backups in the cluster file, taking their targets over from the former cluster. */
    async resumeBackups() {
      const problems: string[] = [];
      const recordProblem = (error: unknown): undefined => void problems.push(errorLine(error));
      const status = await client.backups().catch(recordProblem);
      const stores = status?.stores ?? [];
      // A node that has just started has not tried any target yet (state `none`), and lists its targets only in its
      // health report.
      const health = stores.some(({ state }) => state === 'none')
        ? await client.health().catch(recordProblem)
        : undefined;
      const backupsNotDone = [...stores.filter(({ state }) => state !== 'done'), ...(health?.backups ?? [])];
      // Only targets from the cluster file have names. Other targets are URLs.
      const names = new Set(backupsNotDone.flatMap(({ target }) => (target && !/[:/]/.test(target) ? target : [])));
      for (const name of names) await client.startBackup(name, { takeOver: true }).catch(recordProblem);
      return problems;
    },
  };
}

/** Reads the data restored by a drill, over HTTP. */
export function createReadingCluster(flags: ClientFlags, dependencies: Dependencies): ReadingCluster {
  const client = clientOf(flags, dependencies);
  return { nowMs: Date.now, read: (namespace, keys) => readValues(client, namespace, keys) };
}

import { isBackedUpIn } from '@meridian/core/cluster/placement/residency';
import type { Call } from '@meridian/core/protocol/calls';
import type { ReportedBackup } from '@meridian/core/protocol/calls/operations';
import type { BackupDestination, BackupSchedule } from '../../ports/backup-target.ts';
import type { BackupStatus, StoreBackup, TargetBackup } from '../service/backups.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { namespacesWithoutSchedule } from './backup-checks.ts';
import { NO_CUT_PROBLEM } from './copy-state.ts';
import { storesCoverNamespaces } from './enough-stores.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls'> & Parameters<typeof storesCoverNamespaces>[2];

/** Without a target, the call starts no backup. */
const REPORT_ONLY: Call<'backup'> = { kind: 'backup', target: null, publicKey: null };

/** The backups of this node. */
interface OwnBackups {
  /** Like a peer, it returns one result per target. */
  onCall(call: Call<'backup'>): readonly ReportedBackup[];
  regionOf(target: string): string | undefined;
}

/**
 * Starts a backup of the whole cluster to a *target* (directory or bucket), or reports the status of all backups. Each
 * store is copied by one of its own nodes, so this class calls all nodes and combines their responses.
 */
export class AllStores {
  readonly #context: Dependencies;
  readonly #schedules: readonly BackupSchedule[];
  readonly #own: OwnBackups;

  constructor(context: Dependencies, schedules: readonly BackupSchedule[], own: OwnBackups) {
    this.#context = context;
    this.#schedules = schedules;
    this.#own = own;
  }

  start({ target, publicKey, region }: BackupDestination, options: RequestOptions): Promise<BackupStatus> {
    return this.#callAllNodes({ kind: 'backup', target, publicKey: publicKey ?? null, region }, options);
  }

  async status(options: RequestOptions): Promise<BackupStatus> {
    const status = await this.#callAllNodes(REPORT_ONLY, options);
    // Query again if a store lacks a cut (a snapshot that is consistent across stores): it may have
    // responded just before the last store reported its part of the cut.
    const targetsWithoutCut = new Set(
      status.stores.flatMap(({ target, problem }) => (problem === NO_CUT_PROBLEM ? [target] : [])),
    );
    for (const { target, state } of status.stores) if (state === 'running') targetsWithoutCut.delete(target);
    return targetsWithoutCut.size > 0 ? this.#callAllNodes(REPORT_ONLY, options) : status;
  }

  /** Sends `call` to every live node. With a target, it starts a backup. With `null`, it only asks for the status. */
  async #callAllNodes(call: Call<'backup'>, { requestId, timeoutMs }: RequestOptions): Promise<BackupStatus> {
    const { peers, calls, self } = this.#context;
    const stores: StoreBackup[] = [];
    const add = (
      { node, region, store }: Pick<StoreBackup, 'node' | 'region' | 'store'>,
      results: readonly ReportedBackup[],
    ): void => {
      for (const { progressThousandths, problem, ...copy } of results)
        stores.push({ store, region, node, ...copy, share: progressThousandths / 1_000, problem });
    };
    add(self, this.#own.onCall(call));
    await Promise.all(
      [...peers.all()].map(async (peer) => {
        const { node, region, storeName } = peer;
        if (!peers.isLive(peer)) return;
        const results = await calls.call(node, requestId, timeoutMs, call).catch(() => []);
        add({ node, region, store: storeName }, results);
      }),
    );
    const respondingStores = new Set(stores.map(({ store }) => store));
    // `missing` are the stores that did not respond. `uncovered` are the namespaces that no scheduled backup includes.
    const missing = peers.otherStores().flatMap(([store]) => (respondingStores.has(store) ? [] : [store]));
    const uncovered = namespacesWithoutSchedule(this.#context, this.#schedules);
    const targets = [...new Set(stores.flatMap(({ target }) => target ?? []))].map((one) =>
      this.#targetStatus(one, stores),
    );
    return { stores: stores.sort((a, b) => (a.store < b.store ? -1 : 1)), missing, uncovered, targets };
  }

  /**
   * The status of a target over all stores. Its restore point is the oldest of the stores' own (`completeAtMs`).
   * Retired or unresponsive stores are ignored if the other stores *cover* all keys: one replica of each eventual key,
   * and a majority of each strong key's. If there is no restore point, `lacking` lists the namespaces that the stores
   * with a finished copy do not cover.
   */
  #targetStatus(target: string, all: readonly StoreBackup[]): TargetBackup {
    const { catalog, peers } = this.#context;
    const retired = new Set([...peers.all()].flatMap((peer) => (peers.isRetired(peer) ? peer.node : [])));
    const stores = new Set(all.flatMap(({ node, store }) => (retired.has(node) ? [] : store)));
    const completeAtMsOf = (store: string) =>
      all.find((one) => one.store === store && one.target === target)?.completeAtMs;
    const region = this.#own.regionOf(target);
    const namespaces = catalog.all().filter((namespace) => isBackedUpIn(region, namespace));
    const omitted = catalog.all().flatMap((namespace) => (isBackedUpIn(region, namespace) ? [] : namespace.name));
    // 0 or `false` means that there is no restore point: a store has no finished copy, or too few stores responded.
    const atMs =
      storesCoverNamespaces(namespaces, stores, this.#context) &&
      Math.min(...[...stores].map((one) => completeAtMsOf(one) ?? 0));
    const backedUpStores = new Set([...stores].filter(completeAtMsOf));
    const lacking = atMs
      ? []
      : namespaces.filter((one) => !storesCoverNamespaces([one], backedUpStores, this.#context));
    return { target, region, restorableAtMs: atMs || null, lacking: lacking.map(({ name }) => name), omitted };
  }
}

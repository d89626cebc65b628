import { SALVAGE_METADATA, type Salvage } from '../../ports/store.ts';
import { Job } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'bootstrap' | 'log' | 'lostKeys' | 'metrics' | 'peers' | 'store'
>;

/**
 * Recovers a store whose files are corrupt. The store stops serving, and the node restarts with whatever data could be salvaged.
 * The salvaged store gets a new id and has no claims, so it bootstraps again from its peers. It counts in no quorum
 * until it has recovered what it lost. The peers in turn receive any salvaged writes that they lack.
 * The recovery's stage is kept on disk, and read through `lostKeys.salvage`: `salvaged`, then `filling` during the
 * bootstrap, and `filled` once that is complete.
 */
export class CorruptStore {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #restart: () => void;
  #isReported = false;
  #lastUnrepairedAtMs = 0;

  /**
   * `restart` restarts the node with a salvaged store. See `NodeOptions.onStoreCorrupt`. `reportForMs` is how long the
   * metrics still show the corruption after its repair.
   */
  constructor(context: Dependencies, restart: () => void, reportForMs: number) {
    this.#context = context;
    this.#restart = restart;
    const { store, lostKeys, bootstrap } = context;
    this.job = new Job(context, {
      name: 'damaged-files',
      onCheck: () =>
        store.corruptFiles ? this.#onCorruption(store.corruptFiles) : this.#resetMetricIfRepaired(reportForMs),
      isDue: () => !store.corruptFiles && lostKeys.salvage?.stage === 'filling' && bootstrap.isBootstrapped(),
      pass: () => this.#finishRecovery(),
    });
  }

  /**
   * Makes a store that was just salvaged from corrupt files bootstrap again. Call this before the node contacts its
   * peers, because the salvaged metadata may still indicate that the store has all its data.
   * @throws StoreFailedError, StoreFullError
   */
  async beginBootstrap(): Promise<void> {
    const { lostKeys, bootstrap, metrics } = this.#context;
    const { salvage } = lostKeys;
    if (salvage && this.#isUnrepaired) metrics.filesCorrupt = corruptFileCount(salvage.files);
    if (salvage?.stage !== 'salvaged') return;
    await bootstrap.restart('some files of this store were corrupt');
    await this.#recordSalvage({ ...salvage, stage: 'filling' });
  }

  /** Whether the recovery is unfinished, or keys that were lost with the files are still missing (`hasAny`). */
  get #isUnrepaired(): boolean {
    const { bootstrap, lostKeys } = this.#context;
    const stage = lostKeys.salvage?.stage;
    // The node may have stopped between the end of the bootstrap and the tick that records it.
    return !(stage === 'filled' || (stage === 'filling' && bootstrap.isBootstrapped())) || lostKeys.hasAny;
  }

  /** Resets the metric of corrupt files once the store has been repaired for `reportForMs`. */
  #resetMetricIfRepaired(reportForMs: number): void {
    const { clock, metrics } = this.#context;
    if (metrics.filesCorrupt === 0) return;
    if (this.#isUnrepaired) this.#lastUnrepairedAtMs = clock.monotonicMs();
    else if (clock.monotonicMs() - this.#lastUnrepairedAtMs > reportForMs) metrics.filesCorrupt = 0;
  }

  #onCorruption(files: readonly string[]): void {
    const { metrics, peers, log } = this.#context;
    metrics.filesCorrupt = corruptFileCount(files);
    if (this.#isReported) return;
    this.#isReported = true;
    if (peers.otherStores().length === 0) {
      log.error(
        { event: 'store.corrupt_without_replica', files },
        'store files are corrupt and no other replica exists; requests are rejected until you restore a backup, or accept the loss as the runbook "Corruption of the only replica" describes',
      );
      return;
    }
    log.error({ event: 'store.corrupt', files }, 'store files are corrupt; restarting to repair them');
    this.#restart();
  }

  /**
   * Records that the recovery from corrupt files is complete, and which keys are permanently lost
   * because they had no other replica. That is known only after the bootstrap: the namespace definitions
   * determine where the replicas are, and they may have been lost too.
   */
  async #finishRecovery(): Promise<void> {
    const { lostKeys, catalog, log } = this.#context;
    const { salvage } = lostKeys;
    if (!salvage) return;
    // Include dropped namespaces, because they may still be restored.
    const lost = lostKeys.unrecoverableRanges(catalog.retainedNamespaces());
    await this.#recordSalvage({ ...salvage, stage: 'filled', lost });
    const { files } = salvage;
    if (lost.length === 0) log.info({ event: 'store.repaired', files }, 'the other replicas have mended this store');
    else
      log.error(
        { event: 'store.keys_lost', files },
        'corrupt store files held the only replica of some keys; requests for those keys are rejected until you restore a backup, or accept the loss as the runbook "Corruption of the only replica" describes',
      );
  }

  #recordSalvage(salvage: Salvage): Promise<void> {
    return this.#context.store.setMetadataEntry(SALVAGE_METADATA, JSON.stringify(salvage));
  }
}

/** The number of corrupt files, for the metrics. It is at least 1, because a store may detect corruption before it knows in which file. */
function corruptFileCount(files: readonly string[]): number {
  return Math.max(1, files.length);
}

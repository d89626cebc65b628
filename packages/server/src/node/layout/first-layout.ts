import { NO_SEQUENCE } from '@meridian/core/base/ids';
import type { PlacedRegion } from '@meridian/core/cluster/placement/layout';
import type { CurrentPlacement } from '../cluster/current-placement.ts';
import { Job } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';
import { readLastLayout, recordLastLayout } from '../store/metadata/last-layout-entry.ts';
import { forgetOfflineChange, rejectUnfinishedOfflineChange } from './unfinished-offline-change.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'clock' | 'log' | 'self' | 'store'>;

/**
 * Chooses the layout that is in force until the first online change. In order of precedence, it is:
 * 1. the agreed layout, from this store or from a peer;
 * 2. the layout under which this store got its first rows;
 * 3. the layout in the cluster file.
 * So no edit of the file moves a key. See "The agreed layout" in docs/internals/placement.md.
 */
export class FirstLayout {
  /** Saves the layout in the store. A full disk must not keep the node from starting, so this is a job that retries. */
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #placement: CurrentPlacement;
  /** Called when the placement has got other stores than before. */
  readonly #onSwitch: () => void;
  #isSaved = false;

  constructor(context: Dependencies, placement: CurrentPlacement, onSwitch: () => void) {
    this.#context = context;
    this.#placement = placement;
    this.#onSwitch = onSwitch;
    this.job = new Job(context, {
      name: 'layout-saving',
      isDue: () => !this.#isSaved,
      pass: () => this.save(),
    });
  }

  /**
   * Call this once the catalog is loaded, and before anything is written to the store.
   * @throws StoreOpenError if an earlier release has left the store in the middle of an offline change
   */
  start(): void {
    const { catalog, log, store } = this.#context;
    const kept = catalog.layout.latest || store.sequence === NO_SEQUENCE ? undefined : readLastLayout(store);
    if (kept) this.adopt(kept);
    rejectUnfinishedOfflineChange(this.#context, this.#placement);
    if (kept && this.#placement.isFileDifferent)
      log.warn(
        { event: 'layout.first_file_kept' },
        'this store has data, so it keeps the layout of its first cluster file; start all nodes of that file, if necessary on other machines with empty stores, and then run meridian layout apply',
      );
  }

  /** Places keys by these regions from now on. */
  adopt(regions: readonly PlacedRegion[]): void {
    if (!this.#placement.adoptFirstLayout(regions)) return;
    this.#isSaved = false;
    this.#onSwitch();
  }

  async save(): Promise<void> {
    const { bootstrap, store } = this.#context;
    const { layout } = this.#placement;
    await Promise.all([
      recordLastLayout(store, layout.regions),
      bootstrap.isBootstrapped() ? forgetOfflineChange(store) : undefined,
    ]);
    this.#isSaved = this.#placement.layout === layout;
  }
}

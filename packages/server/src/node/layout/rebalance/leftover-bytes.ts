import { FULL_SCAN_BEHIND_AFTER_MS, Job, type PassResult } from '../../runtime/job.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'lifecycle' | 'log' | 'store'>;

/**
 * The key of a flag in the store's metadata. It is set while the store's files may still contain deleted data that must not stay in this
 * region.
 */
const METADATA_NAME = 'leftover-bytes';
const ERASURE_DUE = 'due';
/** The pauses after failures are long, because each attempt may rewrite the whole store. */
const RETRY_MS = { min: 600_000, max: 6 * 3_600_000 };

/**
 * Physically erases data that has moved out of this region. Deleting a record leaves its bytes in the store's files until a compaction, so
 * this class forces a compaction. A flag on disk makes sure that the erasure happens even if the node restarts.
 * `store.eraseRemoved` does the erasing. Stores without files of their own lack that method, and nothing is done there.
 */
export class LeftoverBytes {
  readonly job: Job;
  readonly #context: Dependencies;
  /**
   * Whether more records may have been deleted since the latest erasure started. If so, the flag on disk
   * that requests an erasure must stay set when that erasure ends.
   */
  #mayHaveNewDeletes = false;
  #lastErasure: Promise<void> = Promise.resolve();

  constructor(context: Dependencies) {
    this.#context = context;
    this.job = new Job(context, {
      name: 'leftover-bytes',
      // The `cleaning` phase of a layout change calls `eraseIfDue` itself, once it has deleted all moved records.
      isDue: () => this.#isErasureDue && context.catalog.layout.latest?.running?.phase !== 'cleaning',
      pass: () => this.#pass(),
      retryMs: RETRY_MS,
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  /**
   * Call this before deleting records whose bytes must be erased. If the node stops before `eraseIfDue` is done, its
   * next start erases them.
   */
  async markErasureDue(): Promise<void> {
    const { store } = this.#context;
    this.#mayHaveNewDeletes = true;
    if (store.eraseRemoved && !this.#isErasureDue) await store.setMetadataEntry(METADATA_NAME, ERASURE_DUE);
  }

  get #isErasureDue(): boolean {
    return this.#context.store.metadataEntry(METADATA_NAME) === ERASURE_DUE;
  }

  async #pass(): Promise<PassResult> {
    await this.eraseIfDue();
    // If the flag is still set although nothing new was deleted, the erasure has failed.
    return this.#isErasureDue && !this.#mayHaveNewDeletes
      ? {
          problem:
            "the store's files could not be rewritten to erase removed data; see layout.erase_failed in the node's log",
        }
      : {};
  }

  /**
   * Erases the bytes of deleted records, if `markErasureDue` was called. A failure is logged, and the job retries
   * later.
   */
  eraseIfDue(): Promise<void> {
    // Run erasures sequentially: the erasure from startup may still be running when a layout change requests the next.
    const erasure = this.#lastErasure.then(() => this.#erase());
    this.#lastErasure = erasure.catch(() => undefined);
    return erasure;
  }

  /**
   * Erases the bytes of all records deleted so far. Unlike `eraseIfDue`, it ignores the flag, and rejects on failure.
   * @throws StoreFailedError
   */
  eraseNow(): Promise<void> {
    const erased = this.#lastErasure.then(() => this.#context.store.eraseRemoved?.());
    this.#lastErasure = erased.catch(() => undefined);
    return erased;
  }

  async #erase(): Promise<void> {
    const { store, log } = this.#context;
    if (!store.eraseRemoved || !this.#isErasureDue) return;
    this.#mayHaveNewDeletes = false;
    try {
      await store.eraseRemoved();
    } catch (error) {
      if (this.#context.lifecycle.isStopping) throw error;
      const { message: reason } = error as Error;
      log.warn(
        { event: 'layout.erase_failed', reason },
        'failed to erase data that has moved out of this region; it stays on disk until a retry succeeds',
      );
      return;
    }
    if (!this.#mayHaveNewDeletes) await store.setMetadataEntry(METADATA_NAME, '');
  }
}

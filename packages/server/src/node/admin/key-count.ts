import type { StoreMetrics } from '../../ports/store.ts';
import { withTimeout } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'storeChunks'>;

/** A store with more records is counted only by the background scan, so that polling its status adds no load. */
const RECOUNTED_RECORDS_MAX = 10_000;
/** A recount starts no further chunk after this time. */
const RECOUNT_FOR_MS = 50;
/** How long a status request waits for a recount. Far shorter than the timeout of a peer that asks for the status. */
const RECOUNT_WAIT_MS = 250;

/**
 * Counts the user keys in this node's store: the keys that have a value. The store's own record count
 * also includes deleted keys, idempotency records and the catalog (the cluster's own definitions). So the keys are
 * summed over *chunks*: key ranges whose sizes a background scan keeps up to date.
 */
export class KeyCount {
  readonly #context: Dependencies;
  /** The number of records that were not user keys at the last complete count. */
  #nonUserRecords = 0;
  #recounting: Promise<void> | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** The number of records. It excludes the catalog's rows for the layout and `default`, so that an empty cluster reports zero. */
  countRecords({ records }: StoreMetrics): number {
    const { layout, defaultDefinitionRowCount } = this.#context.catalog;
    return records - layout.storedRowCount - defaultDefinitionRowCount;
  }

  /**
   * The number of keys. Until every namespace has been scanned, such as during a layout change, it is
   * estimated from the number of records.
   */
  countKeys(metrics: StoreMetrics): number {
    const { catalog, storeChunks } = this.#context;
    const records = this.countRecords(metrics);
    // `retainedNamespaces` lists the namespaces whose data is kept, including dropped ones that can still be restored.
    const sizes = catalog.retainedNamespaces().map(({ id }) => storeChunks.usage(id));
    if (sizes.some(({ isComplete }) => !isComplete)) return Math.max(0, records - this.#nonUserRecords);
    const keys = sizes.reduce((sum, size) => sum + size.keys, 0);
    this.#nonUserRecords = Math.max(0, records - keys);
    return keys;
  }

  /** Rescans the changed chunks of a small store, where a user would notice that the count misses the last write. Never rejects. */
  async refresh({ records }: StoreMetrics): Promise<void> {
    if (records > RECOUNTED_RECORDS_MAX) return;
    this.#recounting ??= this.#recount().finally(() => {
      this.#recounting = undefined;
    });
    await withTimeout(this.#context.clock, RECOUNT_WAIT_MS, this.#recounting, () => new Error('late')).catch(
      () => undefined,
    );
  }

  async #recount(): Promise<void> {
    const { catalog, clock, storeChunks } = this.#context;
    const untilMs = clock.monotonicMs() + RECOUNT_FOR_MS;
    for (const { id } of catalog.retainedNamespaces()) await storeChunks.chunksOf(id)?.scanStale(untilMs);
  }
}

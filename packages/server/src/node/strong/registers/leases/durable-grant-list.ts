import type { NamespaceId, StoreId } from '@meridian/core/base/ids';
import { inBackground } from '../../../runtime/timing.ts';
import type { NodeContext } from '../../../store/context.ts';

const LEASES_ENTRY = 'leases';
/**
 * How long a store stays in the on-disk list of possible lease holders after its last request for a read lease. This is much longer
 * than a lease lasts, so that the list is seldom rewritten.
 */
const LISTED_AFTER_REQUEST_MS = 60_000;

/**
 * The durable list of the stores (*readers*) that may hold a read lease from this store, as (namespace, reader) pairs.
 * A lease lets its reader serve strong reads locally, so writes must wait for that reader.
 * Invariant: a lease is granted only if its pair is on disk. So after a restart the store knows which
 * readers may still hold a lease, even if the namespace's settings have changed meanwhile.
 */
export class DurableGrantList {
  readonly #context: Pick<NodeContext, 'store' | 'clock' | 'log'>;
  /** When a lease was last requested for each (namespace, reader) pair. */
  readonly #wanted = new Map<string, number>();
  /** The (namespace, reader) pairs that are known to be on disk. Only these may be granted a lease. */
  #durable: ReadonlySet<string>;
  #isWriting = false;

  constructor(context: Pick<NodeContext, 'store' | 'clock' | 'log'>) {
    this.#context = context;
    this.#durable = new Set(JSON.parse(context.store.metadataEntry(LEASES_ENTRY) ?? '[]') as readonly string[]);
    for (const pair of this.#durable) this.#wanted.set(pair, context.clock.monotonicMs());
  }

  pairs(): readonly (readonly [NamespaceId, StoreId])[] {
    return [...this.#durable].map((pair) => pair.split(' ') as [NamespaceId, StoreId]);
  }

  /**
   * Records that the store `reader` requests a read lease in the namespace. Returns whether the pair is already in the list
   * on disk, which it must be before the lease is granted. If it is not, a later `pruneAndSave` writes it.
   */
  requestListing(namespace: NamespaceId, reader: StoreId): boolean {
    const pair = `${namespace} ${reader}`;
    this.#wanted.set(pair, this.#context.clock.monotonicMs());
    return this.#durable.has(pair);
  }

  /** Drops the pairs without a recent request, and writes the list to disk in the background if it has changed. */
  pruneAndSave(): void {
    const { store, clock, log } = this.#context;
    for (const [pair, atMs] of this.#wanted)
      if (clock.monotonicMs() - atMs > LISTED_AFTER_REQUEST_MS) this.#wanted.delete(pair);
    const pairs = [...this.#wanted.keys()];
    const pairsAlreadyOnDisk = pairs.filter((pair) => this.#durable.has(pair));
    if (
      this.#isWriting ||
      (pairsAlreadyOnDisk.length === pairs.length && pairsAlreadyOnDisk.length === this.#durable.size)
    )
      return;
    this.#durable = new Set(pairsAlreadyOnDisk);
    this.#isWriting = true;
    const written = store.setMetadataEntry(LEASES_ENTRY, JSON.stringify(pairs)).then(() => {
      this.#durable = new Set(pairs);
    });
    inBackground(
      log,
      'recording leases',
      written.finally(() => {
        this.#isWriting = false;
      }),
    );
  }
}

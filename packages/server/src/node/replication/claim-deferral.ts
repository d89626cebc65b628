import { type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'clock' | 'localStore' | 'peers' | 'store'>;

/**
 * A deferred claim is saved with the store's next commit, or after this time if there is none. The delay is harmless,
 * because only background work of other stores waits for it.
 */
export const DEFERRED_MS_MAX = 5_000;

/**
 * Saves disk syncs by deferring claims (replication watermarks). A replication batch without rows only advances this
 * store's claim about the sender, so the new claim can stay in memory until a later commit. This class decides which
 * batches are treated that way, and when their claims must be saved (`DeferredClaims`).
 */
export class ClaimDeferral {
  readonly #context: Dependencies;
  #isSaving = false;
  #failedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Defers the claim of a batch without rows that directly follows `mergedTo`, the sequence up to which its stream has
   * been merged. Returns false if the batch must be committed. `origin` is the sending store. A batch `isWhole` if it
   * reaches that store's latest write, and only then does it advance the claim.
   */
  tryDefer({ origin, from, upTo, isWhole, rows }: Message<'replicationBatch'>, mergedTo: Sequence): boolean {
    if (rows.length > 0 || !isWhole || from !== mergedTo) return false;
    const { bootstrap, catalog, clock, localStore, peers, store } = this.#context;
    // Do not defer with one store per region, where empty batches are too few to matter. Nor during a layout change,
    // which waits for the claims in each phase.
    if (!catalog.hasRegionOfSeveralStores || catalog.layout.isChanging || !bootstrap.isBootstrapped()) return false;
    // Do not defer if several nodes share either store. The nodes of this store learn its claims only from the
    // database, and the nodes of the sending store measure replication lag by the claims that this store announces.
    if (store.shared || peers.nodesOf(storeNameOf(origin)).length > 1) return false;
    return localStore.deferredClaims.defer(origin, from, upTo, clock.monotonicMs());
  }

  /**
   * A store that comes back with an older disk detects that from its peers' claims about it. So those
   * claims are saved as soon as the store goes down.
   */
  onDown({ storeId }: Peer): void {
    if (this.#context.localStore.deferredClaims.deferredOrigins().some(([origin]) => origin === storeId)) this.save();
  }

  onTick(): void {
    const { clock, localStore, peers } = this.#context;
    const dueMs = clock.monotonicMs() - DEFERRED_MS_MAX;
    if (this.#isSaving || this.#failedAtMs > dueMs) return;
    const isAway = (origin: StoreId): boolean => {
      const peer = peers.bestNodeOfStore(storeNameOf(origin));
      return peer?.storeId !== origin || peers.isPingOverdue(peer);
    };
    if (localStore.deferredClaims.deferredOrigins().some(([origin, sinceMs]) => sinceMs <= dueMs || isAway(origin)))
      this.save();
  }

  /** Commits all deferred claims. `LocalStore` reports a failure, and a later tick retries. */
  save(): void {
    const { clock, localStore } = this.#context;
    const { deferredClaims } = localStore;
    if (deferredClaims.deferredOrigins().length === 0) return;
    this.#isSaving = true;
    void localStore
      .update([], (view) => deferredClaims.addTo({ writes: [], result: undefined }, view))
      .catch(() => {
        this.#failedAtMs = clock.monotonicMs();
      })
      .finally(() => {
        this.#isSaving = false;
      });
  }
}

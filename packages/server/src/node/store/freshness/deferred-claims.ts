import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { Store, UpdateDecision, UpdateView } from '../../../ports/store.ts';

/**
 * A report from an *origin* (a store that replicates to this one) that none of its writes above `from` and up to `to`
 * concerns this store.
 */
interface DeferredClaim {
  readonly from: Sequence;
  readonly to: Sequence;
  /** The monotonic time of the first such report that is not yet on disk. */
  readonly sinceMs: number;
}

/**
 * A claim (replication watermark) also advances over writes to keys that this store does not hold. Such an advance
 * brings no row, so it is *deferred*: kept in memory until the store's next commit. In a large cluster most writes
 * concern only a few stores, and syncing every advance would make each write cost a sync on every disk.
 * For example, the claim on disk is 100, and the origin's writes 101 to 120 were all to other stores' keys. The
 * deferred claim is then 120.
 *
 * In a `StreamPosition`, `applied` is the claim, `cursor` is how far the origin's stream has been read, and `isFilled`
 * says that the stream has been read to its end at least once.
 *
 * Invariants:
 * - A deferred claim is true of the data on disk, so this node's requests may rely on it. A crash loses only the claim, and no data.
 * - Peers, backups and garbage collection see only `Store.positions`, which is durable.
 */
export class DeferredClaims {
  readonly #store: Pick<Store, 'positions'>;
  readonly #deferred = new Map<StoreId, DeferredClaim>();

  constructor(store: Pick<Store, 'positions'>) {
    this.#store = store;
  }

  /** How far this store has merged the changes of `origin`, including any deferred claim. */
  positionOf(origin: StoreId): StreamPosition | undefined {
    return this.withDeferredClaim(origin, this.#store.positions.get(origin));
  }

  /** Adds the deferred claim to a stored position, unless that position has been reset or is already past the claim. */
  withDeferredClaim(origin: StoreId, storedPosition: StreamPosition | undefined): StreamPosition | undefined {
    const deferred = this.#deferred.get(origin);
    if (
      !deferred ||
      !hasReadToEnd(storedPosition) ||
      storedPosition.applied < deferred.from ||
      storedPosition.applied >= deferred.to
    )
      return storedPosition;
    return { cursor: deferred.to, applied: deferred.to, isFilled: true };
  }

  /** Raises the claim about `origin` over a range without rows. Returns false if the range does not directly follow the claim. */
  defer(origin: StoreId, from: Sequence, to: Sequence, nowMs: number): boolean {
    const storedPosition = this.#store.positions.get(origin);
    const extendedPosition = this.withDeferredClaim(origin, storedPosition);
    if (!hasReadToEnd(storedPosition) || extendedPosition?.applied !== from || to <= from) return false;
    const sinceMs = extendedPosition === storedPosition ? nowMs : (this.#deferred.get(origin) as DeferredClaim).sinceMs;
    this.#deferred.set(origin, { from: storedPosition.applied, to, sinceMs });
    return true;
  }

  /** The origins with a deferred claim, each with the monotonic time since which the claim has been deferred. */
  deferredOrigins(): readonly (readonly [origin: StoreId, sinceMs: number])[] {
    this.forgetSaved();
    return [...this.#deferred].map(([origin, { sinceMs }]) => [origin, sinceMs]);
  }

  /** Adds the deferred claims to an update decision, so that they become durable with its commit. */
  addTo<Result>(decision: UpdateDecision<Result>, view: UpdateView): UpdateDecision<Result> {
    let positions: Map<StoreId, StreamPosition> | undefined;
    for (const origin of this.#deferred.keys()) {
      const storedPosition = view.position(origin);
      const extendedPosition = this.withDeferredClaim(origin, storedPosition);
      if (!extendedPosition || extendedPosition === storedPosition || decision.positions?.has(origin)) continue;
      positions ??= new Map(decision.positions);
      positions.set(origin, extendedPosition);
    }
    if (!positions) return decision;
    // A decision may be an instance of a class, so its fields are copied by name instead of spread.
    const { writes, metadataEntries, leadsToRemoval, workBytes, result } = decision;
    return { writes, positions, metadataEntries, leadsToRemoval, workBytes, result } as UpdateDecision<Result>;
  }

  /** Drops the deferred claims that no longer add anything to the stored positions. */
  forgetSaved(): void {
    for (const origin of this.#deferred.keys())
      if (this.positionOf(origin) === this.#store.positions.get(origin)) this.#deferred.delete(origin);
  }
}

/** Whether the stream has reached the end of the origin's index. Otherwise some merged rows may not be covered by a claim yet. */
function hasReadToEnd(position: StreamPosition | undefined): position is StreamPosition {
  return position?.isFilled === true && position.cursor === position.applied;
}

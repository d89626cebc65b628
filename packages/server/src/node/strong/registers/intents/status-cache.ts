import type { AttemptStatus, AttemptStatusLookup } from '@meridian/core/consensus/transactions/markers';
import { ATTEMPT_STATUSES } from '@meridian/core/consensus/transactions/markers';
import { CACHE_LIMITS } from '../../../runtime/limits.ts';

/**
 * Caches the outcomes that this node has learned of *attempts* (tries to commit a transaction), by attempt id. Entries
 * may be evicted, because the registers are authoritative.
 */
export class StatusCache {
  #newer = new Map<string, AttemptStatus>();
  #older = new Map<string, AttemptStatus>();
  /** When the newer map reaches this size, it replaces the older map, and a new map is started. */
  readonly #statusesMax: number;

  constructor(statusesMax = CACHE_LIMITS.statusesMax) {
    this.#statusesMax = statusesMax;
  }

  readonly statusOf: AttemptStatusLookup = (id) => this.#newer.get(id) ?? this.#older.get(id);

  /**
   * Records a status, unless a more definite one is known. A status only advances, in this order: `dropped` (found not
   * to have committed), `committed`, `resolved` (committed, and all its intents are applied).
   */
  recordStatus(id: string, status: AttemptStatus): void {
    const cachedStatus = this.statusOf(id);
    if (cachedStatus && ATTEMPT_STATUSES.indexOf(cachedStatus) >= ATTEMPT_STATUSES.indexOf(status)) return;
    this.#newer.set(id, status);
    if (this.#newer.size < this.#statusesMax) return;
    this.#older = this.#newer;
    this.#newer = new Map();
  }
}

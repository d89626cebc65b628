import type { AttemptStatus, StatusOf } from '@meridian/core/consensus/transactions/traces';
import { STATUSES } from '@meridian/core/consensus/transactions/traces';

/** Bounds the cache, which has two generations. When the newer map reaches this size, it replaces the older map, and a new one begins. */
const STATUSES_MAX = 32_768;

/** Caches the outcomes of transaction attempts that this node has learned. Entries may be lost, because the registers are authoritative. */
export class StatusCache {
  #newer = new Map<string, AttemptStatus>();
  #older = new Map<string, AttemptStatus>();

  readonly of: StatusOf = (id) => this.#newer.get(id) ?? this.#older.get(id);

  /** Records a status, unless a more definite one is known. A status only advances, in the order `dropped`, `committed`, `resolved`. */
  learn(id: string, status: AttemptStatus): void {
    const known = this.of(id);
    if (known && STATUSES.indexOf(known) >= STATUSES.indexOf(status)) return;
    this.#newer.set(id, status);
    if (this.#newer.size < STATUSES_MAX) return;
    this.#older = this.#newer;
    this.#newer = new Map();
  }
}

import type { Fate, FateOf } from '@meridian/core/consensus/transactions/traces';
import { FATES } from '@meridian/core/consensus/transactions/traces';

/** Bounds the cache, which has two generations. When the newer map reaches this size, it replaces the older map, and a new one begins. */
const FATES_MAX = 32_768;

/** Caches the outcomes of transaction attempts that this node has learned. Entries may be lost, because the registers are authoritative. */
export class Fates {
  #newer = new Map<string, Fate>();
  #older = new Map<string, Fate>();

  readonly of: FateOf = (id) => this.#newer.get(id) ?? this.#older.get(id);

  /** Records a fate, unless a more definite one is known. A fate only advances, in the order `dropped`, `committed`, `resolved`. */
  learn(id: string, fate: Fate): void {
    const known = this.of(id);
    if (known && FATES.indexOf(known) >= FATES.indexOf(fate)) return;
    this.#newer.set(id, fate);
    if (this.#newer.size < FATES_MAX) return;
    this.#older = this.#newer;
    this.#newer = new Map();
  }
}

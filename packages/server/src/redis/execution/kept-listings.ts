import { LARGE_STEP_KEYS_MAX } from '../../node/service/several-keys.ts';

/**
 * What a script has listed in earlier attempts. If each attempt listed anew, a script that uses all matching keys would never finish while
 * others create such keys.
 */
export class KeptListings {
  readonly #kept = new Map<string, readonly string[]>();
  /** A listing counts as one more than its keys. */
  #room = 2 * LARGE_STEP_KEYS_MAX;

  async of(query: string, list: () => Promise<readonly string[]>): Promise<readonly string[]> {
    const kept = this.#kept.get(query);
    if (kept) return kept;
    const keys = await list();
    if (keys.length >= this.#room) return keys;
    this.#room -= keys.length + 1;
    this.#kept.set(query, keys);
    return keys;
  }
}

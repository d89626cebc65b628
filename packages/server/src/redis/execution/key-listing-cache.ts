import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';

/**
 * Caches the results of `KEYS` and `SCAN` across the attempts of one Redis Lua script. A script is rerun whenever it
 * uses a key that was not read in advance. If each attempt listed `user:*` again, a script that reads all those keys
 * would never finish while other clients create more of them.
 */
export class KeyListingCache {
  readonly #keysByQuery = new Map<string, readonly string[]>();
  /** The remaining capacity. A listing costs its number of keys plus one. */
  #capacityLeft = 2 * STEP_KEYS_MAX;

  async getOrList(query: string, list: () => Promise<readonly string[]>): Promise<readonly string[]> {
    const cachedKeys = this.#keysByQuery.get(query);
    if (cachedKeys) return cachedKeys;
    const keys = await list();
    if (keys.length >= this.#capacityLeft) return keys;
    this.#capacityLeft -= keys.length + 1;
    this.#keysByQuery.set(query, keys);
    return keys;
  }
}

import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import type { KeyAccess } from './next-record.ts';

const KEYS_MAX = 10_000;

/**
 * The keys that a client's `update` has lately changed by a merge. The `update` of release 0.5.0 asks only that no put has come in between,
 * so it would lose these updates. A record does not tell them from other merges, which that client does not want to wait for.
 */
export class RecentlyUpdatedKeys {
  readonly #keys = new BoundedMap<RecordKey, true>(KEYS_MAX);

  /** Notes such a merge, and returns the write with the check that it needs. */
  checked(write: KeyAccess): KeyAccess {
    const { key, mutation, rejectsOverlap } = write;
    if (!rejectsOverlap) return write;
    if (mutation?.kind === 'edit') this.#keys.set(key, true);
    return rejectsOverlap === true && this.#keys.get(key) ? { ...write, rejectsOverlap: 'region' } : write;
  }
}

import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import type { KeyAccess } from './next-record.ts';

const KEYS_MAX = 10_000;

/**
 * The keys that a client's `update` has recently changed by a merge. The `update` of release 0.5.0 only
 * requires that no put has intervened, so it would overwrite these updates. A record does not
 * distinguish them from other merges, which should not block that client.
 */
export class RecentlyUpdatedKeys {
  readonly #keys = new BoundedMap<RecordKey, true>(KEYS_MAX);

  /** Records such a merge, and returns the write with the overlap check that it needs. */
  checked(write: KeyAccess): KeyAccess {
    const { key, mutation, rejectsOverlap } = write;
    if (!rejectsOverlap) return write;
    if (mutation?.kind === 'edit') this.#keys.set(key, true);
    return rejectsOverlap === true && this.#keys.get(key) ? { ...write, rejectsOverlap: 'region' } : write;
  }
}

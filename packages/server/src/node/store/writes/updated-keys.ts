import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import type { KeyAccess } from './next-record.ts';

const KEYS_MAX = 10_000;

/**
 * Keeps clients of release 0.5.0 from overwriting the read-modify-writes (`update`) of newer clients. For example, an
 * old client reads a key, a new client's `update` merges a field into it, and the old client then puts its own value.
 * The old client's conflict check (`rejectsOverlap: true`) detects only puts and deletes, so the field would be lost.
 *
 * This class remembers the keys that an `update` has recently merged into. On those keys, the old client gets the
 * stricter check `region`, which detects merges too. Merges made outside an `update` should not fail the old client's
 * write, and a record does not show where a merge came from, hence this list.
 */
export class RecentlyUpdatedKeys {
  readonly #keys = new BoundedMap<RecordKey, true>(KEYS_MAX);

  /** Remembers the key if the write is the merge of an `update`. Returns the write with the check that it needs. */
  trackAndTightenCheck(write: KeyAccess): KeyAccess {
    const { key, mutation, rejectsOverlap } = write;
    if (!rejectsOverlap) return write;
    if (mutation?.kind === 'edit') this.#keys.set(key, true);
    return rejectsOverlap === true && this.#keys.get(key) ? { ...write, rejectsOverlap: 'region' } : write;
  }
}

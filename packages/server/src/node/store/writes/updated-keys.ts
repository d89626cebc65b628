import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { RecordKey } from '@meridian/core/base/ids';
import type { KeyAccess } from './next-record.ts';

const KEYS_MAX = 10_000;

/**
 * Keeps clients of release 0.5.0 from overwriting the read-modify-writes (`update`) of newer clients, which may write a
 * merge of fields. An old client's write (`rejectsOverlap: true`) fails only if a put or delete came after its read.
 * On keys that an `update` has recently changed by a merge, it gets the stricter check `region`, which counts merges
 * too. Other merges should not block the old client, and a record does not tell the two kinds apart, hence this list.
 */
export class RecentlyUpdatedKeys {
  readonly #keys = new BoundedMap<RecordKey, true>(KEYS_MAX);

  /** Remembers the key if the write is the merge of an `update`. Returns the write with the check that it needs. */
  checked(write: KeyAccess): KeyAccess {
    const { key, mutation, rejectsOverlap } = write;
    if (!rejectsOverlap) return write;
    if (mutation?.kind === 'edit') this.#keys.set(key, true);
    return rejectsOverlap === true && this.#keys.get(key) ? { ...write, rejectsOverlap: 'region' } : write;
  }
}

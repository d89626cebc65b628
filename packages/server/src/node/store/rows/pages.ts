import { endOfNamespace, type NamespaceId, type RecordKey, recordKey } from '@meridian/core/base/ids';
import type { Clock } from '../../../ports/clock.ts';
import type { PageLimits, Store, StoredRow } from '../../../ports/store.ts';
import { pauseForElapsedTime } from '../../runtime/timing.ts';

/** The smallest key above this one. */
export function smallestKeyAfter(key: RecordKey): RecordKey {
  return `${key}\0` as RecordKey;
}

/**
 * Iterates over all rows of a namespace, page by page. With a `clock`, it pauses after each page for as long as the page took to read and
 * process, which leaves time for client requests.
 */
export async function* scanNamespacePages(
  store: Store,
  id: NamespaceId,
  limits: PageLimits,
  clock?: Clock,
): AsyncGenerator<readonly StoredRow[]> {
  for (let from = recordKey(id, ''); ;) {
    const startedAtMs = clock?.monotonicMs() ?? 0;
    const { rows, isComplete } = await store.scan(from, endOfNamespace(id), limits);
    yield rows;
    const last = rows.at(-1);
    if (isComplete || !last) return;
    if (clock) await pauseForElapsedTime(clock, startedAtMs);
    from = smallestKeyAfter(last.key);
  }
}

import type { NodeStatus } from '@meridian/client/api/types';
import { hitRateText, plural } from '@meridian/client/reports/figures';

/** If there are more stores than this and all have the same engine, they are counted instead of named. */
const STORES_NAMED_MAX = 3;

type Storage = Pick<NodeStatus, 'store' | 'engine' | 'cache'>;

/**
 * Formats each store's engine and each cache's hit rate for `meridian status`. Nodes that are down report neither.
 */
export function storageLines(nodes: readonly Storage[]): string[] {
  const stores = [...Map.groupBy(nodes, ({ store }) => store)].map(([name, members]) => ({
    name,
    engine: members.find(({ engine }) => engine)?.engine ?? 'unknown',
    caches: members.flatMap(({ cache }) => cache ?? []),
  }));
  if (stores.every(({ engine }) => engine === 'unknown')) return [];
  const engineLines = [...Map.groupBy(stores, ({ engine }) => engine)].map(([engine, group]) => {
    const isCounted = group.length === stores.length && group.length > STORES_NAMED_MAX;
    return `engine ${engine}: ${isCounted ? `all ${group.length} stores` : group.map(({ name }) => name).join(', ')}`;
  });
  const cacheLines = stores.flatMap(({ name, caches }) => {
    if (caches.length === 0) return [];
    const reads = caches.reduce((sum, cache) => sum + cache.reads, 0);
    const hits = caches.reduce((sum, cache) => sum + cache.hits, 0);
    const use = reads === 0 ? 'no reads' : `hit rate ${hitRateText({ reads, hits })} of ${plural(reads, 'read')}`;
    return [`cache of ${name}: ${use} in the last minute`];
  });
  return [...engineLines, ...cacheLines];
}

import type { PageLimits, Store } from '@meridian/server/ports/store';

/**
 * Ends the pages of a store early, as they end when rows are large. So listings, copies, repair and removal need many pages for a few
 * keys. Streams and watchers, which read the index of changes, have small limits of their own.
 */
export function shortenPages(store: Store, bytesMax: number): void {
  const [scan, deadRows] = [store.scan.bind(store), store.deadRows.bind(store)];
  const lowered = (limits: PageLimits): PageLimits => ({ ...limits, bytesMax: Math.min(limits.bytesMax, bytesMax) });
  store.scan = (from, to, limits, mayLeaveOut) => scan(from, to, lowered(limits), mayLeaveOut);
  store.deadRows = (atMs, after, limits) => deadRows(atMs, after, lowered(limits));
}

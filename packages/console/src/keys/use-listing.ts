// A hook that lists keys page by page, and keeps the list up to date.

import type { MeridianClient } from '@meridian/client/client';
import { useCallback, useEffect, useMemo, useRef } from 'preact/hooks';
import { type Polled, usePolling } from '../use-polling.ts';
import { fetchMatchingKeys, fetchTreePage, type ResumePosition, type TreePage } from './branches.ts';
import type { Search } from './search.ts';
import { type Changes, WATCHED_POLL_INTERVAL_MS } from './use-changes.ts';

/**
 * `everyMs` is the polling interval without a watch, and `pauseMs` the minimum pause before a refresh after a change.
 * Both are multiplied by the number of pages shown, because each refresh reloads all pages.
 */
const LIST = { pageSize: 200, everyMs: 3_000, pauseMs: 1_000 };
/** A search by pattern or for conflicts is refreshed less often, because it reads far more keys than it shows. */
const SEARCH = { pageSize: 200, everyMs: 10_000, pauseMs: 10_000 };

export interface Listing extends Polled<TreePage> {
  /** The region that served the listing. */
  readonly region: string | undefined;
  /** Whether keys are filtered, so that a short list may still be incomplete. */
  readonly isSearch: boolean;
  /** Shows one more page. */
  readonly loadMore: () => Promise<void>;
}

export interface ListingQuery extends Search {
  readonly isOnlyConflicts?: boolean;
  /** Requires the read permission. */
  readonly withSizes?: boolean;
}

/**
 * Lists the keys and folders directly below `prefix`, or all keys below it that match or are in conflict.
 * All pages are reloaded after a change, because keys move from one page to the next.
 */
export function useListing(client: MeridianClient, query: ListingQuery, changes: Changes): Listing {
  const { prefix, matches, isOnlyConflicts: conflicts, withSizes: sizes } = query;
  const isSearch = Boolean(conflicts || matches);
  const { pageSize, everyMs, pauseMs } = isSearch ? SEARCH : LIST;
  const listState = useMemo<{ pages: number; region?: string | undefined }>(
    () => ({ pages: 1 }),
    [client, prefix, matches, conflicts],
  );
  const load = useCallback(() => {
    const list = async ({ start, cursor }: ResumePosition) => {
      const page = await client.listPage({ prefix, start, pageSize, values: false, conflicts, sizes }, cursor);
      listState.region = page.region;
      // In a search for conflicts, every result gets the conflict badge. The node flags only keys with siblings, but
      // also returns keys whose delete lost to a concurrent write.
      return conflicts ? { ...page, items: page.items.map((item) => ({ ...item, conflict: true })) } : page;
    };
    return loadFirstPages(
      (from) => (isSearch ? fetchMatchingKeys(list, matches, from) : fetchTreePage(list, prefix, from)),
      listState.pages,
    );
  }, [listState, sizes]);
  const isLive = changes.watchState === 'live';
  const listing = usePolling(load, Math.max(isLive ? WATCHED_POLL_INTERVAL_MS : 0, everyMs * listState.pages));
  const { refresh, refreshSoon } = listing;
  const changedAtMs = useRef(0);
  for (const [key, atMs] of changes.changedAtMsByKey)
    if (key.startsWith(prefix)) changedAtMs.current = Math.max(changedAtMs.current, atMs);
  // Also refreshes when the watch starts, since it does not report earlier changes.
  useEffect(() => {
    if (isLive) refreshSoon(pauseMs * listState.pages);
  }, [isLive, changedAtMs.current]);
  const loadMore = (): Promise<void> => {
    listState.pages++;
    return refresh();
  };
  return { ...listing, loadMore, isSearch, region: listState.region };
}

async function loadFirstPages(load: (from?: ResumePosition) => Promise<TreePage>, count: number): Promise<TreePage> {
  let all = await load();
  for (let pages = 1; pages < count && all.next !== undefined; pages++) {
    const page = await load(all.next);
    all = { ...page, items: [...all.items, ...page.items] };
  }
  return all;
}

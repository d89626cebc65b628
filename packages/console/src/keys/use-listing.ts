import type { MeridianClient } from '@meridian/client/client';
import type { ListPage } from '@meridian/client/types';
import { useCallback, useEffect, useMemo } from 'preact/hooks';
import { type Repeated, useRepeated } from '../use-repeated.ts';
import { conflictsPage } from './conflicts-page.ts';
import { type Changes, WATCHED_EVERY_MS } from './use-changes.ts';

/** The pauses are for each page that is shown: without a watch, and at least after a change. */
const LIST = { pageSize: 200, everyMs: 3_000, pauseMs: 1_000 };
/** A search for conflicts reads more. */
const SEARCH = { pageSize: 1_000, everyMs: 10_000, pauseMs: 10_000 };

export interface Listing extends Repeated<ListPage> {
  /** Shows one more page. */
  readonly more: () => Promise<void>;
}

/** The keys to show, as one page. All of them are listed again after a change, because keys move from one page to the next. */
export function useListing(client: MeridianClient, prefix: string, isSearch: boolean, changes: Changes): Listing {
  const { pageSize, everyMs, pauseMs } = isSearch ? SEARCH : LIST;
  const shown = useMemo(() => ({ pages: 1 }), [client, prefix, isSearch]);
  const ask = useCallback(() => {
    const list = (from?: string) => client.listPage({ prefix, pageSize, values: false }, from);
    return firstPages(isSearch ? (from) => conflictsPage(list, from) : list, shown.pages);
  }, [client, prefix, isSearch, pageSize, shown]);
  const isLive = changes.liveness === 'live';
  const listing = useRepeated(ask, Math.max(isLive ? WATCHED_EVERY_MS : 0, everyMs * shown.pages));
  const { refresh, refreshSoon } = listing;
  // Also when the watch begins: it does not tell what has changed before.
  useEffect(() => {
    if (isLive) refreshSoon(pauseMs * shown.pages);
  }, [isLive, changes.lastAtMs]);
  const more = (): Promise<void> => {
    shown.pages++;
    return refresh();
  };
  return { ...listing, more };
}

async function firstPages(ask: (cursor?: string) => Promise<ListPage>, count: number): Promise<ListPage> {
  let all = await ask();
  for (let pages = 1; pages < count && all.cursor !== undefined; pages++) {
    const next = await ask(all.cursor);
    all = { ...next, items: [...all.items, ...next.items] };
  }
  return all;
}

import type { MeridianClient } from '@meridian/client/client';
import type { ListPage } from '@meridian/client/types';
import { useCallback, useEffect, useMemo, useRef } from 'preact/hooks';
import { type Repeated, useRepeated } from '../use-repeated.ts';
import { type Branches, branchesPage, type Position } from './branches.ts';
import { type Changes, WATCHED_EVERY_MS } from './use-changes.ts';

/** The pauses are for each page that is shown: without a watch, and at least after a change. */
const LIST = { pageSize: 200, everyMs: 3_000, pauseMs: 1_000 };
/** A search for conflicts makes the node read far more keys than it lists. */
const SEARCH = { pageSize: 200, everyMs: 10_000, pauseMs: 10_000 };

export interface Listing extends Repeated<Branches> {
  /** Shows one more page. */
  readonly more: () => Promise<void>;
}

/**
 * The keys and folders directly below `prefix`, or with `isSearch` all keys in conflict below it. All pages are listed again after a
 * change, because keys move from one page to the next.
 */
export function useListing(client: MeridianClient, prefix: string, isSearch: boolean, changes: Changes): Listing {
  const { pageSize, everyMs, pauseMs } = isSearch ? SEARCH : LIST;
  const shown = useMemo(() => ({ pages: 1 }), [client, prefix, isSearch]);
  const ask = useCallback(() => {
    const list = ({ start, cursor }: Position) =>
      client.listPage({ prefix, start, pageSize, values: false, conflicts: isSearch }, cursor);
    return firstPages((from) => (isSearch ? conflictsIn(list, from) : branchesPage(list, prefix, from)), shown.pages);
  }, [client, prefix, isSearch, pageSize, shown]);
  const isLive = changes.liveness === 'live';
  const listing = useRepeated(ask, Math.max(isLive ? WATCHED_EVERY_MS : 0, everyMs * shown.pages));
  const { refresh, refreshSoon } = listing;
  const changedAtMs = useRef(0);
  for (const [key, atMs] of changes.recent)
    if (key.startsWith(prefix)) changedAtMs.current = Math.max(changedAtMs.current, atMs);
  // Also when the watch begins: it does not tell what has changed before.
  useEffect(() => {
    if (isLive) refreshSoon(pauseMs * shown.pages);
  }, [isLive, changedAtMs.current]);
  const more = (): Promise<void> => {
    shown.pages++;
    return refresh();
  };
  return { ...listing, more };
}

async function conflictsIn(list: (position: Position) => Promise<ListPage>, from?: Position): Promise<Branches> {
  const { items, cursor } = await list({ cursor: from?.cursor });
  return {
    items: items.map(({ key }) => ({ path: key, conflict: true })),
    next: cursor === undefined ? undefined : { cursor },
  };
}

async function firstPages(ask: (from?: Position) => Promise<Branches>, count: number): Promise<Branches> {
  let all = await ask();
  for (let pages = 1; pages < count && all.next !== undefined; pages++) {
    const page = await ask(all.next);
    all = { ...page, items: [...all.items, ...page.items] };
  }
  return all;
}

// A hook that watches a key prefix, and tracks the recently changed keys.

import type { MeridianClient } from '@meridian/client/client';
import { useEffect, useState } from 'preact/hooks';
import { followChanges, type WatchState } from './follow-changes.ts';

/** Changes are collected for this long, and then rendered together. */
const BATCH_MS = 200;
/** How long a changed key is highlighted: long enough for a new key to appear in the list and be noticed. */
const RECENT_MS = 2_500;

/** A watched key is still polled at this interval, because no event is sent when only one of its siblings expires. */
export const WATCHED_POLL_INTERVAL_MS = 60_000;

export interface Changes {
  readonly watchState: WatchState;
  /** The keys that have just changed, each with the time of its last change. */
  readonly changedAtMsByKey: ReadonlyMap<string, number>;
}

const NO_CHANGES: Omit<Changes, 'watchState'> = { changedAtMsByKey: new Map() };

/**
 * Watches a prefix while the page is visible. Use it only once per page: each watch occupies a connection, and a
 * browser allows only six per host.
 */
export function useChanges(client: MeridianClient, prefix: string, isAllowed: boolean): Changes {
  const [liveness, setLiveness] = useState<WatchState>('connecting');
  const [changes, setChanges] = useState(NO_CHANGES);
  const isVisible = useIsVisible();
  useEffect(() => {
    if (!isAllowed || !isVisible) return;
    const closing = new AbortController();
    const recent = new Map<string, number>();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const publish = (): void => {
      const cutoffMs = performance.now() - RECENT_MS;
      const keysToHighlight = new Map(recent);
      for (const [key, atMs] of recent) if (atMs < cutoffMs) recent.delete(key);
      setChanges({ changedAtMsByKey: keysToHighlight });
      timer = keysToHighlight.size > 0 ? setTimeout(publish, BATCH_MS) : undefined;
    };
    const onChange = (key: string): void => {
      recent.set(key, performance.now());
      timer ??= setTimeout(publish);
    };
    void followChanges(client, prefix, { onWatchState: setLiveness, onChange }, closing.signal);
    return () => {
      closing.abort();
      clearTimeout(timer);
      setLiveness('connecting');
      setChanges(NO_CHANGES);
    };
  }, [client, prefix, isAllowed, isVisible]);
  return { watchState: isAllowed ? liveness : 'unavailable', ...changes };
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const updateVisibility = (): void => setIsVisible(!document.hidden);
    updateVisibility();
    document.addEventListener('visibilitychange', updateVisibility);
    return () => document.removeEventListener('visibilitychange', updateVisibility);
  }, []);
  return isVisible;
}

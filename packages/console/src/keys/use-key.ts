import type { Finding } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { useCallback, useEffect, useRef } from 'preact/hooks';
import { type Polled, usePolling } from '../use-polling.ts';
import { WATCHED_POLL_INTERVAL_MS } from './use-changes.ts';
import { SHOWN_LENGTH_MAX, toShownValue } from './value-text.ts';

/** `everyMs` is the polling interval without a watch, and `pauseMs` the minimum pause between reads of a key that keeps changing. */
const NORMAL_PACE = { everyMs: 3_000, pauseMs: 500 };
const LARGE_VALUE_PACE = { everyMs: 30_000, pauseMs: 10_000 };

/** Reads a key, and rereads it when it changes. */
export function useKey(
  client: MeridianClient,
  name: string,
  isWatched: boolean,
  changedAtMs: number | undefined,
): Polled<Finding> {
  const pace = useRef(NORMAL_PACE);
  const readKey = useCallback(async () => {
    const found = await client.read(name);
    pace.current = found.entry && toShownValue(found.entry).bytes > SHOWN_LENGTH_MAX ? LARGE_VALUE_PACE : NORMAL_PACE;
    return found;
  }, [client, name]);
  const polled = usePolling(readKey, isWatched ? WATCHED_POLL_INTERVAL_MS : pace.current.everyMs);
  // Rereads when the watch starts, since it does not report earlier changes. If the watch was already running when
  // this view opened, the first read is enough.
  const wasWatched = useRef(isWatched);
  useEffect(() => {
    if (isWatched && !wasWatched.current) polled.refreshSoon(pace.current.pauseMs);
    wasWatched.current = isWatched;
  }, [isWatched]);
  useEffect(() => {
    if (changedAtMs !== undefined) polled.refreshSoon(pace.current.pauseMs);
  }, [changedAtMs]);
  return polled;
}

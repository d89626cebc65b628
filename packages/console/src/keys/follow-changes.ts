// Watches a key prefix for the console, backing off when the watch is rejected or changes arrive too fast.

import { MeridianRequestError } from '@meridian/client/api/errors';
import type { MeridianClient } from '@meridian/client/client';
import { isLeftBehind } from '@meridian/client/watch/better-node';

/** A debounce delay, so that typing a prefix does not open a stream per letter. */
const START_AFTER_MS = 250;
/** The pause after a rejection, or after too many changes. */
const RETRY_MS = 30_000;
/** The interval of `progress` events. While no key changes, only they show that the client has reconnected. */
const PROGRESS_MS = 5_000;
/** Above this rate, polling costs the node and the page less than the stream. Keys resent after a reset count too. */
const CHANGES_PER_SECOND_MAX = 1_000;
/** A node that reaches all replicas normally reports a staleness of 1 to 3 seconds. */
const STALENESS_MS_MAX = 10_000;

/**
 * The state of the watch. Unless it is `live`, changes may be missed. `behind`: the stream is open, but its node lacks
 * changes that other nodes may have. `flooded`: paused after too many changes.
 */
export type WatchState = 'connecting' | 'live' | 'behind' | 'flooded' | 'unavailable';

export interface WatchListener {
  readonly onWatchState: (liveness: WatchState) => void;
  /** The key was written or deleted, or has expired. */
  readonly onChange: (key: string) => void;
}

/** Reports changes below `prefix`, from one stream at a time, until `signal` aborts. Never fails: it retries later. */
export async function followChanges(
  client: MeridianClient,
  prefix: string,
  follower: WatchListener,
  signal: AbortSignal,
): Promise<void> {
  follower.onWatchState('connecting');
  await pause(START_AFTER_MS, signal);
  while (!signal.aborted) {
    const stateAfterWatch = await watchUntilFlooded(client, prefix, follower, signal).then<WatchState, WatchState>(
      () => 'flooded',
      () => 'unavailable',
    );
    if (signal.aborted) return;
    follower.onWatchState(stateAfterWatch);
    await pause(RETRY_MS, signal);
  }
}

async function watchUntilFlooded(
  client: MeridianClient,
  prefix: string,
  { onWatchState, onChange }: WatchListener,
  signal: AbortSignal,
): Promise<void> {
  const onError = (error: Error): void => {
    // An error with the detail `reach` only repeats what a `progress` event has said. Any other error means a reconnect.
    if (!(error instanceof MeridianRequestError && 'reach' in error.figures)) onWatchState('connecting');
  };
  let isResetting = false;
  const onReset = (): void => {
    isResetting = true;
  };
  const options = { cursor: 'now', values: false, progressMs: PROGRESS_MS, signal, onError, onReset };
  const events = client.watch({ prefix }, options);
  let currentSecond = { endsAtMs: 0, changes: 0 };
  for await (const event of events) {
    if (event.key === undefined) {
      if (event.type === 'ready') isResetting = false;
      if (event.type === 'ready' || event.type === 'progress') {
        const isBehind = isLeftBehind(event) || (event.stalenessMs ?? 0) > STALENESS_MS_MAX;
        onWatchState(isResetting ? 'connecting' : isBehind ? 'behind' : 'live');
      } else if (event.type === 'reset') onWatchState('connecting');
      continue;
    }
    if (performance.now() > currentSecond.endsAtMs) currentSecond = { endsAtMs: performance.now() + 1_000, changes: 0 };
    currentSecond.changes++;
    if (currentSecond.changes > CHANGES_PER_SECOND_MAX) return;
    // A reset resends all keys, changed or not.
    if (!isResetting) onChange(event.key);
  }
}

/** Resolves early if `signal` aborts. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener('abort', end);
  });
}

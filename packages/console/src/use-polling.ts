// A hook that polls a request while the page is visible.

import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import { needsToken } from './failure.ts';

/** After a failure, the pause is never longer than this. */
const RETRY_MS = 10_000;

export interface Polled<Value> {
  /** The last result. It is kept when a later request fails. */
  readonly value: Value | undefined;
  /** Why the last request failed. */
  readonly error: unknown;
  /** Polls immediately. Resolves when the response has arrived. */
  readonly refresh: () => Promise<void>;
  /**
   * Shortens the current or next pause to at most `pauseMs`. A request that is already in flight does not count as
   * the refresh. Several calls may be served by the same later request.
   */
  readonly refreshSoon: (pauseMs: number) => void;
}

/**
 * Polls `load` while the page is visible, pausing `everyMs` after each response. Restarts if `load`
 * changes. Stops when the node requires another token.
 */
export function usePolling<Value>(load: () => Promise<Value>, everyMs: number): Polled<Value> {
  const [state, setState] = useState<Outcome<Value>>({});
  const current = useRef<Poller<Value>>(undefined);
  useEffect(() => {
    const poller = new Poller(load, (outcome) => setState((previousState) => ({ ...previousState, ...outcome })));
    const onVisibility = (): void => {
      if (!document.hidden) void poller.run();
    };
    current.current = poller;
    setState({});
    void poller.run();
    document.addEventListener('visibilitychange', onVisibility);
    return () => {
      poller.stop();
      document.removeEventListener('visibilitychange', onVisibility);
    };
  }, [load]);
  useEffect(() => current.current?.repeatEvery(everyMs), [load, everyMs]);
  const refresh = useCallback(async () => current.current?.run(), []);
  const refreshSoon = useCallback((pauseMs: number) => current.current?.shortenPause(pauseMs), []);
  return { value: state.value, error: state.error, refresh, refreshSoon };
}

interface Outcome<Value> {
  readonly value?: Value;
  readonly error?: unknown;
}

class Poller<Value> {
  readonly #load: () => Promise<Value>;
  readonly #onOutcome: (outcome: Outcome<Value>) => void;
  #everyMs = RETRY_MS;
  /** An upper limit on the current or next pause, set by `shortenPause`. Each request resets it. */
  #pauseMsMax = Number.POSITIVE_INFINITY;
  /** When the current pause began. `undefined` while a request is in flight, or once polling has stopped. */
  #pausedAtMs: number | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #requestCount = 0;
  #isStopped = false;

  constructor(load: () => Promise<Value>, onOutcome: (outcome: Outcome<Value>) => void) {
    this.#load = load;
    this.#onOutcome = onOutcome;
  }

  async run(): Promise<void> {
    if (this.#isStopped) return;
    clearTimeout(this.#timer);
    this.#pausedAtMs = undefined;
    this.#pauseMsMax = Number.POSITIVE_INFINITY;
    this.#requestCount++;
    const requestNumber = this.#requestCount;
    const outcome = await this.#load().then(
      (value) => ({ value, error: undefined }),
      (error: unknown) => ({ error }),
    );
    // Discards the outcome if a later request has started.
    if (this.#isStopped || requestNumber !== this.#requestCount) return;
    this.#onOutcome(outcome);
    if (needsToken(outcome.error)) return;
    this.#pausedAtMs = performance.now();
    this.shortenPause(outcome.error === undefined ? Number.POSITIVE_INFINITY : RETRY_MS);
  }

  repeatEvery(everyMs: number): void {
    this.#everyMs = everyMs;
    this.#schedule();
  }

  shortenPause(pauseMs: number): void {
    this.#pauseMsMax = Math.min(this.#pauseMsMax, pauseMs);
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#pausedAtMs === undefined || document.hidden) return;
    const dueAtMs = this.#pausedAtMs + Math.min(this.#everyMs, this.#pauseMsMax);
    this.#timer = setTimeout(() => void this.run(), Math.max(0, dueAtMs - performance.now()));
  }
}

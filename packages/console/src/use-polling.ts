// A hook that polls a request while the page is visible.

import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import { needsToken } from './failure.ts';

/** After a failure, the pause is never longer than this. */
const RETRY_MS = 10_000;
/** A refresh that takes longer is reported as an error while it goes on, because the value on the page is getting old. */
const OVERDUE_MS = 5_000;

export interface Polled<Value> {
  /** The last result. It is kept when a later request fails. */
  readonly value: Value | undefined;
  /** Why the last request failed, or that the current one is overdue. */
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
  #overdueTimer: ReturnType<typeof setTimeout> | undefined;
  /** Whether the last request succeeded. */
  #isCurrent = false;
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
    if (this.#isCurrent)
      this.#overdueTimer ??= setTimeout(
        () => this.#onOutcome({ error: new Error('The node is slow to respond.') }),
        OVERDUE_MS,
      );
    const outcome = await this.#load().then(
      (value) => ({ value, error: undefined }),
      (error: unknown) => ({ error }),
    );
    // Discards the outcome if a later request has started.
    if (this.#isStopped || requestNumber !== this.#requestCount) return;
    clearTimeout(this.#overdueTimer);
    this.#overdueTimer = undefined;
    this.#isCurrent = outcome.error === undefined;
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
    clearTimeout(this.#overdueTimer);
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#pausedAtMs === undefined || document.hidden) return;
    const dueAtMs = this.#pausedAtMs + Math.min(this.#everyMs, this.#pauseMsMax);
    this.#timer = setTimeout(() => void this.run(), Math.max(0, dueAtMs - performance.now()));
  }
}

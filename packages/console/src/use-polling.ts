import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import { needsToken } from './failure.ts';

/** After a failure, the pause is never longer than this. */
const RETRY_MS = 10_000;

export interface Polled<Value> {
  /** The last answer. It stays when a later request fails. */
  readonly value: Value | undefined;
  /** Why the last request failed. */
  readonly error: unknown;
  /** Asks again at once. Resolves when the answer is there. */
  readonly refresh: () => Promise<void>;
  /** Shortens the next pause to `pauseMs`. Many calls make one request, which begins after the last of them. */
  readonly refreshSoon: (pauseMs: number) => void;
}

/**
 * Asks again and again while the page is visible: `everyMs` after each answer. Starts anew if `ask` changes. Stops when the node wants
 * another token.
 */
export function usePolling<Value>(ask: () => Promise<Value>, everyMs: number): Polled<Value> {
  const [state, setState] = useState<Outcome<Value>>({});
  const current = useRef<Poller<Value>>(undefined);
  useEffect(() => {
    const poller = new Poller(ask, (outcome) => setState((before) => ({ ...before, ...outcome })));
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
  }, [ask]);
  useEffect(() => current.current?.repeatEvery(everyMs), [ask, everyMs]);
  const refresh = useCallback(async () => current.current?.run(), []);
  const refreshSoon = useCallback((pauseMs: number) => current.current?.shortenPause(pauseMs), []);
  return { value: state.value, error: state.error, refresh, refreshSoon };
}

interface Outcome<Value> {
  readonly value?: Value;
  readonly error?: unknown;
}

class Poller<Value> {
  readonly #ask: () => Promise<Value>;
  readonly #onOutcome: (outcome: Outcome<Value>) => void;
  #everyMs = RETRY_MS;
  /** Holds for the next pause only. */
  #pauseMsMax = Number.POSITIVE_INFINITY;
  /** Not while a request is under way, or once the repetition has stopped. */
  #pausedAtMs: number | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #requests = 0;
  #isOver = false;

  constructor(ask: () => Promise<Value>, onOutcome: (outcome: Outcome<Value>) => void) {
    this.#ask = ask;
    this.#onOutcome = onOutcome;
  }

  async run(): Promise<void> {
    if (this.#isOver) return;
    clearTimeout(this.#timer);
    this.#pausedAtMs = undefined;
    this.#pauseMsMax = Number.POSITIVE_INFINITY;
    this.#requests++;
    const number = this.#requests;
    const outcome = await this.#ask().then(
      (value) => ({ value, error: undefined }),
      (error: unknown) => ({ error }),
    );
    // A later request has begun.
    if (this.#isOver || number !== this.#requests) return;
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
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#pausedAtMs === undefined || document.hidden) return;
    const dueAtMs = this.#pausedAtMs + Math.min(this.#everyMs, this.#pauseMsMax);
    this.#timer = setTimeout(() => void this.run(), Math.max(0, dueAtMs - performance.now()));
  }
}

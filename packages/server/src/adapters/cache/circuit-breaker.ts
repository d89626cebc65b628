import { backoffMs } from '@meridian/core/base/backoff';
import type { CancelTimer, Clock } from '../../ports/clock.ts';

/** The breaker opens after this many failures within the window, or in a row. One lost response is not an outage. */
export const FAILURES_TO_OPEN = 5;
/** The failures must also make up this fraction of all calls, so that a busy cache stays in use despite occasional slow responses. */
const FAILED_SHARE_TO_OPEN = 0.2;
const WINDOW_MS = 1_000;
/** The pause before the first probe. It doubles with each probe that fails, up to the maximum. */
export const PROBE_AFTER_MS = 500;
const PROBE_AFTER_MS_MAX = 5_000;

export interface CircuitBreakerOptions {
  readonly clock: Clock;
  /** Checks whether the service responds again. Must finish quickly. */
  readonly probe: () => Promise<boolean>;
  readonly onOpen: () => void;
  readonly onClosed: () => void;
}

/** Stops calls to an unresponsive service. While the breaker is open, callers do not wait, and only the breaker's probes are sent. */
export class CircuitBreaker {
  readonly #options: CircuitBreakerOptions;
  #state: 'closed' | 'open' | 'half-open' = 'closed';
  #openedCount = 0;
  #windowFromMs: number;
  #calls = 0;
  #failures = 0;
  /** Needed at low traffic, where no window would ever collect enough failures. */
  #failuresInRow = 0;
  #failedProbes = 0;
  #cancelProbe: CancelTimer = () => {};
  #isStopped = false;

  constructor(options: CircuitBreakerOptions) {
    this.#options = options;
    this.#windowFromMs = options.clock.monotonicMs();
  }

  get state(): 'closed' | 'open' | 'half-open' {
    return this.#state;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** Whether a probe has confirmed the outage. A short overload can open the breaker too. */
  get isOutage(): boolean {
    return !this.isClosed && this.#failedProbes > 0;
  }

  /** How often the breaker has opened. */
  get openedCount(): number {
    return this.#openedCount;
  }

  recordSuccess(): void {
    this.#countCall();
    this.#failuresInRow = 0;
  }

  recordFailure(): void {
    this.#countCall();
    this.#failures += 1;
    this.#failuresInRow += 1;
    const isFrequent = this.#failures >= FAILURES_TO_OPEN && this.#failures >= this.#calls * FAILED_SHARE_TO_OPEN;
    // In a busy window, a few consecutive failures are just the calls affected by one short stall.
    const isUnresponsive = this.#failuresInRow >= FAILURES_TO_OPEN && this.#failures === this.#calls;
    if (isFrequent || isUnresponsive) this.trip();
  }

  /** Opens the breaker without waiting for further failures. */
  trip(): void {
    if (this.#state !== 'closed' || this.#isStopped) return;
    this.#openedCount += 1;
    this.#failedProbes = 0;
    this.#open();
    this.#options.onOpen();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelProbe();
  }

  #countCall(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#windowFromMs > WINDOW_MS) this.#startWindow(nowMs);
    this.#calls += 1;
  }

  #startWindow(nowMs: number): void {
    this.#windowFromMs = nowMs;
    this.#calls = 0;
    this.#failures = 0;
  }

  #open(): void {
    this.#state = 'open';
    this.#cancelProbe = this.#options.clock.timer(
      backoffMs(this.#failedProbes, PROBE_AFTER_MS, PROBE_AFTER_MS_MAX),
      () => {
        this.#state = 'half-open';
        this.#options.probe().then(
          (isResponding) => this.#onProbed(isResponding),
          () => this.#onProbed(false),
        );
      },
    );
  }

  #onProbed(isResponding: boolean): void {
    if (this.#isStopped) return;
    if (isResponding) {
      this.#state = 'closed';
      this.#failuresInRow = 0;
      this.#startWindow(this.#options.clock.monotonicMs());
      this.#options.onClosed();
      return;
    }
    this.#failedProbes += 1;
    this.#open();
  }
}

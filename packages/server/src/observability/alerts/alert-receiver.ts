import { backoffMs } from '@meridian/core/base/backoff';
import type { SendToAlertReceiver } from '../../ports/alerts.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';

/** The bounds of the exponential backoff after failures. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [10_000, 300_000];
/** How long a failure is still reported after its backoff. By then this node has retried, or another sends alerts. */
const FAILURE_REPORTED_MS = 30_000;

/**
 * Calls an alert receiver (the webhook or heartbeat URL in the cluster file), one call at a time, and backs off after a
 * failure. Nothing blocks on these calls.
 */
export class AlertReceiver {
  /** The setting's name in the cluster file. It is shown instead of the URL, which may contain a secret. */
  readonly #name: string;
  readonly #call: SendToAlertReceiver;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #stopping = new AbortController();
  #isCallRunning = false;
  #failures = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #lastFailureReason = '';

  constructor(name: string, call: SendToAlertReceiver, { clock, log }: { readonly clock: Clock; readonly log: Log }) {
    this.#name = name;
    this.#call = call;
    this.#clock = clock;
    this.#log = log;
  }

  /** Whether the receiver is in backoff after a failure. */
  get isFailing(): boolean {
    return this.#clock.monotonicMs() < this.#pausedUntilMs;
  }

  /** Problem descriptions for operators. */
  get problems(): readonly string[] {
    if (this.#clock.monotonicMs() >= this.#pausedUntilMs + FAILURE_REPORTED_MS) return [];
    return [`it cannot reach ${this.#name} of the cluster file: ${this.#lastFailureReason}`];
  }

  /** Aborts a call in progress. */
  stop(): void {
    this.#stopping.abort();
  }

  /** Resolves with whether the call succeeded. A heartbeat has no `message`. Never rejects. */
  async send(message?: object): Promise<boolean> {
    if (this.#isCallRunning || this.isFailing) return false;
    this.#isCallRunning = true;
    try {
      await this.#call(this.#stopping.signal, message);
      if (this.#failures > 0)
        this.#log.info(
          { event: 'alerts.receiver_recovered', receiver: this.#name },
          'alerts are being delivered again',
        );
      this.#failures = 0;
      this.#pausedUntilMs = Number.NEGATIVE_INFINITY;
      return true;
    } catch (error) {
      if (this.#stopping.signal.aborted) return false;
      this.#lastFailureReason = (error as Error).message;
      if (this.#failures === 0)
        this.#log.warn(
          { event: 'alerts.receiver_failed', receiver: this.#name, reason: this.#lastFailureReason },
          'cannot deliver alerts to a receiver; retrying',
        );
      const pauseMs = backoffMs(this.#failures, PAUSE_MS_MIN, PAUSE_MS_MAX);
      this.#pausedUntilMs = this.#clock.monotonicMs() + pauseMs;
      this.#failures += 1;
      return false;
    } finally {
      this.#isCallRunning = false;
    }
  }
}

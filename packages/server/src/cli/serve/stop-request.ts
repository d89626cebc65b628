import type { SignalSource } from '../dependencies.ts';
import { onParentGone, onStopSignals } from '../input/stop-signals.ts';

/**
 * Detects that a node has to stop: on a signal, or when its parent process exits. After SIGTERM, which supervisors
 * send, the node keeps serving for a while, so that load balancers can drain it. Other signals come from a terminal,
 * where the user is waiting, so they skip this delay, as does a second signal. Any further signal terminates the
 * process immediately, which is safe because acknowledged writes are on disk.
 */
export class StopRequest {
  readonly #delay = new AbortController();
  /** Resolves with the reason when a stop is requested. */
  readonly requested: Promise<string>;
  isRequested = false;

  /** If `onHangUp` is given, SIGHUP calls it instead of stopping the node. */
  constructor(signals: SignalSource, onHangUp?: () => void) {
    if (onHangUp) signals.on('SIGHUP', onHangUp);
    this.requested = new Promise((resolve) => {
      const stop = (signal: string): void => {
        if (signal !== 'SIGTERM') this.skipDelay();
        this.isRequested = true;
        resolve('signal');
      };
      const force = (): void => {
        if (this.delayEndSignal.aborted) process.exit(130);
        this.skipDelay();
      };
      onStopSignals(signals, stop, force, onHangUp && ['SIGINT', 'SIGTERM']);
      onParentGone(signals, () => {
        this.skipDelay();
        resolve('parent gone');
      });
    });
  }

  /** Aborts when the stop delay has elapsed or is skipped. */
  get delayEndSignal(): AbortSignal {
    return this.#delay.signal;
  }

  /**
   * Ends the stop delay. From then on, another signal terminates the process, so also call this when the delay has
   * elapsed by itself.
   */
  skipDelay(): void {
    this.#delay.abort();
  }
}

import type { SignalSource } from '../dependencies.ts';
import { onParentGone, onStopSignals } from '../input/stop-signals.ts';

/**
 * Resolves when a node has to stop: at a signal, or when its parent process is gone. Supervisors send SIGTERM, after
 * which the node keeps serving for a while, so that load balancers can leave it. Other signals come from a terminal,
 * where the user waits, so they skip this delay. So does a second signal. The next one ends the process at once, which
 * is safe: acknowledged writes are on disk.
 */
export class StopRequest {
  readonly #delay = new AbortController();
  /** Resolves with the reason. */
  readonly requested: Promise<string>;
  isRequested = false;

  /** With `onHangUp`, SIGHUP calls that instead of stopping the node. */
  constructor(signals: SignalSource, onHangUp?: () => void) {
    if (onHangUp) signals.on('SIGHUP', onHangUp);
    this.requested = new Promise((resolve) => {
      const stop = (signal: string): void => {
        if (signal !== 'SIGTERM') this.skipDelay();
        this.isRequested = true;
        resolve('signal');
      };
      const force = (): void => {
        if (this.hurry.aborted) process.exit(130);
        this.skipDelay();
      };
      onStopSignals(signals, stop, force, onHangUp && ['SIGINT', 'SIGTERM']);
      onParentGone(signals, () => {
        this.skipDelay();
        resolve('parent gone');
      });
    });
  }

  /** Aborts when the delay is over or skipped. */
  get hurry(): AbortSignal {
    return this.#delay.signal;
  }

  /** Call this when the delay is over, too: after it, another signal ends the process. */
  skipDelay(): void {
    this.#delay.abort();
  }
}

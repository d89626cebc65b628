// Handles stop signals that arrive while a node is still starting.

import { setImmediate } from 'node:timers/promises';
import { onStopSignals } from '../cli/input/stop-signals.ts';

/** Enough for the rest of a normal start. A longer start is waiting for a database, or checking a large store. */
const GRACE_MS_MAX = 2_000;

/** Without a terminal, SIGHUP requests a certificate reload, and is not a stop signal. */
function onStop(stop: () => void): () => void {
  return onStopSignals(process, stop, () => undefined, process.stdout.isTTY ? undefined : ['SIGINT', 'SIGTERM']);
}

/**
 * While a node loads its code, it has opened nothing, so a stop signal exits immediately. SIGHUP does not exit: the node
 * has yet to read its certificates. Await the returned function before the node opens anything.
 */
export function exitIfStoppedWhileLoading(): () => Promise<void> {
  const removeListeners = onStop(() => process.exit(0));
  process.on('SIGHUP', () => undefined);
  return async () => {
    // Loading blocks the event loop, so a signal may be pending. Handling it takes one full iteration of the loop, and
    // the first `setImmediate` may only finish the current iteration.
    await setImmediate();
    await setImmediate();
    removeListeners();
  };
}

/**
 * A node that gets a stop signal while it opens its store finishes starting first, so that it can close the store. If that takes
 * too long, the process exits, which is as safe as a crash. Call the returned function once startup has finished.
 */
export function exitIfStartHangs(stopTimeoutMs: number): () => void {
  const graceMs = Math.min(stopTimeoutMs, GRACE_MS_MAX);
  let timer: NodeJS.Timeout | undefined;
  const exit = (): void => {
    process.stderr.write(
      `meridian: stopped while starting: the start did not finish within ${graceMs} ms of the stop signal\n`,
    );
    process.exit(0);
  };
  const exitSoon = (): void => {
    timer ??= setTimeout(exit, graceMs);
  };
  const removeListeners = onStop(exitSoon);
  process.once('disconnect', exitSoon);
  return () => {
    clearTimeout(timer);
    removeListeners();
    process.off('disconnect', exitSoon);
  };
}

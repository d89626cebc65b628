// Lets long-running commands shut down or clean up when a signal such as Ctrl-C arrives, or their parent process exits.

import { constants } from 'node:os';
import type { SignalSource } from '../dependencies.ts';

/** make and npm forward a Ctrl-C that the process has already received, so signals within this interval count as one. */
const REPEAT_MS = 1_000;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

type StopSignal = (typeof SIGNALS)[number];

/**
 * Calls `stop` on the first signal, and `force` on each later signal, unless that arrives within
 * `REPEAT_MS` of the previous one. Returns a function that removes the listeners.
 */
export function onStopSignals(
  signals: SignalSource,
  stop: (signal: StopSignal) => void,
  force: () => void,
  handledSignals: readonly StopSignal[] = SIGNALS,
): () => void {
  let lastMs: number | undefined;
  const onSignal = (signal: StopSignal): void => {
    const nowMs = performance.now();
    if (lastMs !== undefined && nowMs - lastMs <= REPEAT_MS) return;
    const isFirst = lastMs === undefined;
    lastMs = nowMs;
    if (isFirst) stop(signal);
    else force();
  };
  const listeners = handledSignals.map((signal) => [signal, () => onSignal(signal)] as const);
  for (const [signal, listener] of listeners) signals.on(signal, listener);
  return () => {
    for (const [signal, listener] of listeners) signals.off(signal, listener);
  };
}

/** Calls `stop` when the parent process exits. Works only if the parent opened an IPC channel, which then closes. */
export function onParentGone(signals: SignalSource, stop: () => void): void {
  if (!signals.connected) return;
  signals.on('disconnect', stop);
  // An open channel would keep this process alive after its work is done.
  signals.channel?.unref();
}

/** The `beforeSignalExit` registrations that have neither run nor been released. */
const pendingCleanups = new WeakMap<SignalSource, Set<() => void>>();

/**
 * Runs the cleanup `work` on the first signal. Once the work of all callers is done, the signal
 * terminates the process. Returns a function that removes the listeners.
 */
export function beforeSignalExit(signals: SignalSource, work: () => void): () => void {
  const pending = pendingCleanups.get(signals) ?? new Set();
  const listeners = SIGNALS.map((signal) => [signal, () => end(signal)] as const);
  const release = () => {
    pending.delete(release);
    for (const [signal, listener] of listeners) signals.off(signal, listener);
  };
  const end = (signal: StopSignal) => {
    try {
      // The listeners stay installed meanwhile, so that a repeated Ctrl-C does not interrupt the work.
      work();
    } finally {
      release();
      if (pending.size === 0) endProcess(signals, signal);
    }
  };
  pendingCleanups.set(signals, pending.add(release));
  for (const [signal, listener] of listeners) signals.on(signal, listener);
  return release;
}

/** Ends the process by raising the signal again. The command must not continue: cleanup may have removed its files. */
function endProcess(signals: SignalSource, signal: StopSignal): void {
  // Any remaining listener would catch the signal, such as that of a node that `meridian backup drill` is starting.
  signals.removeAllListeners(signal);
  process.kill(process.pid, signal);
  // PID 1 in a container does not receive signals that it does not handle. Exit with the code that a shell would report.
  if (process.pid === 1) process.exit(128 + constants.signals[signal]);
}

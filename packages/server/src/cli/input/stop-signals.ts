import { constants } from 'node:os';
import type { SignalSource } from '../dependencies.ts';

/** make and npm pass on a Ctrl-C that the process received already, so signals within this time count as one. */
const REPEAT_MS = 1_000;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

type StopSignal = (typeof SIGNALS)[number];

/**
 * Calls `stop` at the first signal, and `force` at each later one, unless it follows the last within `REPEAT_MS`.
 * Returns a function that removes the listeners.
 */
export function onStopSignals(
  signals: SignalSource,
  stop: (signal: StopSignal) => void,
  force: () => void,
  stopping: readonly StopSignal[] = SIGNALS,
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
  const listeners = stopping.map((signal) => [signal, () => onSignal(signal)] as const);
  for (const [signal, listener] of listeners) signals.on(signal, listener);
  return () => {
    for (const [signal, listener] of listeners) signals.off(signal, listener);
  };
}

/** Calls `stop` when the parent process is gone. Works only if the parent opened an IPC channel, which then closes. */
export function onParentGone(signals: SignalSource, stop: () => void): void {
  if (!signals.connected) return;
  signals.on('disconnect', stop);
  // An open channel would keep this process alive after its work is done.
  signals.channel?.unref();
}

/** The calls of `beforeSignalEnds` that have neither run nor been released. */
const pendingOf = new WeakMap<SignalSource, Set<() => void>>();

/**
 * Runs `work` at the first signal. Once the work of all callers is done, the signal ends the process. Returns a function that removes the
 * listeners.
 */
export function beforeSignalExit(signals: SignalSource, work: () => void): () => void {
  const pending = pendingOf.get(signals) ?? new Set();
  const listeners = SIGNALS.map((signal) => [signal, () => end(signal)] as const);
  const release = () => {
    pending.delete(release);
    for (const [signal, listener] of listeners) signals.off(signal, listener);
  };
  const end = (signal: StopSignal) => {
    try {
      // The listeners stay meanwhile, so that a repeated Ctrl-C does not cut the work short.
      work();
    } finally {
      release();
      if (pending.size === 0) endProcess(signals, signal);
    }
  };
  pendingOf.set(signals, pending.add(release));
  for (const [signal, listener] of listeners) signals.on(signal, listener);
  return release;
}

/** The command must not go on, because its files may be gone. */
function endProcess(signals: SignalSource, signal: StopSignal): void {
  // Another listener would catch the signal, such as that of a drill's node while it starts.
  signals.removeAllListeners(signal);
  process.kill(process.pid, signal);
  // The first process of a container gets no signal that it does not handle. A shell would report this exit code.
  if (process.pid === 1) process.exit(128 + constants.signals[signal]);
}

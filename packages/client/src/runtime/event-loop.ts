// Defers a callback to the end of the current event loop turn, even under fake timers.

/** The real `setImmediate`, if available. A fake one would block the client until the test advances the clock. */
function realSetImmediate(): typeof setImmediate | undefined {
  const candidate = globalThis.setImmediate as typeof setImmediate | undefined;
  if (lastCheck?.candidate !== candidate)
    lastCheck = { candidate, isReal: candidate !== undefined && String(candidate).includes('new Immediate(') };
  return lastCheck?.isReal ? candidate : undefined;
}

let lastCheck: { readonly candidate: unknown; readonly isReal: boolean } | undefined;

/**
 * How many microtasks to wait without `setImmediate`. The client batches the calls of one turn. A batch's response
 * resumes many callers, and this many microtasks let all of them issue their next calls in time for the next batch.
 */
const MICROTASKS = 16;

/**
 * Calls `callback` at the end of this event loop turn. Under fake timers and outside Node.js, it only waits for a few
 * microtasks.
 */
export function atEndOfEventLoopTurn(callback: () => void): void {
  const defer = realSetImmediate();
  if (defer) defer(callback);
  else afterMicrotasks(MICROTASKS, callback);
}

function afterMicrotasks(count: number, callback: () => void): void {
  void Promise.resolve().then(count > 1 ? () => afterMicrotasks(count - 1, callback) : callback);
}

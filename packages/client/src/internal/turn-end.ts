// Defers a callback to the end of the current event loop turn, even under fake timers.

/** The real `setImmediate`, if available. A fake one would block the client until the test advances the clock. */
function realSetImmediate(): typeof setImmediate | undefined {
  const candidate = globalThis.setImmediate as typeof setImmediate | undefined;
  if (checked?.candidate !== candidate)
    checked = { candidate, isReal: candidate !== undefined && String(candidate).includes('new Immediate(') };
  return checked?.isReal ? candidate : undefined;
}

let checked: { readonly candidate: unknown; readonly isReal: boolean } | undefined;

/** Enough microtasks for the callers that one response resumes to issue their next calls. */
const MICROTASKS = 16;

/** Calls `then` at the end of this event loop turn. Under fake timers and outside Node.js, it only waits for a few microtasks. */
export function atTurnEnd(then: () => void): void {
  const defer = realSetImmediate();
  if (defer) defer(then);
  else afterMicrotasks(MICROTASKS, then);
}

function afterMicrotasks(count: number, then: () => void): void {
  void Promise.resolve().then(count > 1 ? () => afterMicrotasks(count - 1, then) : then);
}

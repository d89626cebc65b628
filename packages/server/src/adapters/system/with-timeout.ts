/**
 * Gives `work` a signal that aborts with `stop`, or with a `TimeoutError` after `timeoutMs`. `AbortSignal.any` would be shorter,
 * but Node 20 and 22.15 garbage-collect its timeout, and the work then waits forever (nodejs/node#57736).
 */
export async function withTimeout<Result>(
  timeoutMs: number,
  stop: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const controller = new AbortController();
  const onStop = (): void => controller.abort(stop.reason);
  const timer = setTimeout(
    () =>
      controller.abort(
        new DOMException(
          `the HTTP server did not respond within ${timeoutMs} ms; check its URL and the network`,
          'TimeoutError',
        ),
      ),
    timeoutMs,
  );
  if (stop.aborted) onStop();
  stop.addEventListener('abort', onStop);
  try {
    return await work(controller.signal);
  } finally {
    clearTimeout(timer);
    stop.removeEventListener('abort', onStop);
  }
}

// Tracks write errors on stdout and stderr, so that a command can stop printing and report the failure.

import type { Output } from '../dependencies.ts';

/** Kept here because a stream's own state is unreliable: Node.js reopens `process.stdout` after each error. */
const firstErrors = new WeakMap<Output, NodeJS.ErrnoException>();

/** Records the output's first error. Without a listener, an error would crash the process with a stack trace. */
export function trackOutputErrors(output: Output): void {
  output.on('error', (error: NodeJS.ErrnoException) => {
    if (!firstErrors.has(output)) firstErrors.set(output, error);
  });
}

/** False once a write has failed: the reader closed the pipe, as in `meridian list | head`, or the disk is full. */
export function isOpen(output: Output): boolean {
  return !output.destroyed && !firstErrors.has(output);
}

/** Waits until all output is written, and returns the error if that failed. Ignores a pipe closed by its reader. */
export async function flushAndGetError(output: Output): Promise<NodeJS.ErrnoException | undefined> {
  if (isOpen(output)) {
    await new Promise<void>((resolve) => output.write('', () => resolve()));
    // The error event comes after the callback.
    await new Promise((resolve) => setImmediate(resolve));
  }
  const error = firstErrors.get(output);
  return error?.code === 'EPIPE' ? undefined : error;
}

import type { Output } from '../dependencies.ts';

/** The first error of each output. The stream's own state is unreliable, because Node.js reopens `process.stdout` after each error. */
const broken = new WeakMap<Output, NodeJS.ErrnoException>();

/** Records the output's first error. Without a listener, an error would crash the process with a stack trace. */
export function watchOutput(output: Output): void {
  output.on('error', (error: NodeJS.ErrnoException) => {
    if (!broken.has(output)) broken.set(output, error);
  });
}

/** False once a write has failed: the reader closed the pipe, as in `meridian list | head`, or the disk is full. */
export function isOpen(output: Output): boolean {
  return !output.destroyed && !broken.has(output);
}

/** Waits until all output is written, and returns the error if that failed. A pipe closed by its reader does not count as an error. */
export async function failureOf(output: Output): Promise<NodeJS.ErrnoException | undefined> {
  if (isOpen(output)) {
    await new Promise<void>((resolve) => output.write('', () => resolve()));
    // The error event comes after the callback.
    await new Promise((resolve) => setImmediate(resolve));
  }
  const error = broken.get(output);
  return error?.code === 'EPIPE' ? undefined : error;
}

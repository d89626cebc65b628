import { parentPort } from 'node:worker_threads';
import type { Frame } from '@meridian/core/record/values/compressed-value';
import type { Coding } from '../../ports/compressor.ts';
import { compress, decompress, expand } from './codings.ts';

/** The program of a thread: it does one job after the other, and answers each. */

export type CompressionJob =
  | { readonly kind: 'compress'; readonly bytes: Uint8Array; readonly coding: Coding }
  | { readonly kind: 'expand'; readonly bytes: Uint8Array; readonly coding: Coding; readonly bytesMax: number }
  | { readonly kind: 'decompress'; readonly frames: readonly Frame[] };

/** One for each frame of the job, or a single one. A text says why there are no bytes. */
export type Results = readonly (Uint8Array | string)[];

function resultsOf(job: CompressionJob): Results {
  if (job.kind === 'compress') return [compress(job.bytes, job.coding)];
  return job.kind === 'expand' ? [expand(job.bytes, job.coding, job.bytesMax)] : job.frames.map(decompress);
}

parentPort?.on('message', (job: CompressionJob) => {
  // Copies, because a result can share its memory with other buffers.
  const results = resultsOf(job).map((result) => (typeof result === 'string' ? result : new Uint8Array(result)));
  parentPort?.postMessage(
    results,
    results.flatMap((result) => (typeof result === 'string' ? [] : [result.buffer])),
  );
});

import { parentPort } from 'node:worker_threads';
import type { Frame } from '@meridian/core/record/values/compressed-value';
import type { Coding } from '../../ports/compressor.ts';
import { compress, decompress, expand } from './codings.ts';

/** The entry point of a compression worker thread, which runs these jobs one at a time and posts each job's results. */

/** `expand` decompresses untrusted bytes, up to `bytesMax`. `decompress` is for zstd frames that a node has created. */
export type CompressionJob =
  | { readonly kind: 'compress'; readonly bytes: Uint8Array; readonly coding: Coding }
  | { readonly kind: 'expand'; readonly bytes: Uint8Array; readonly coding: Coding; readonly bytesMax: number }
  | { readonly kind: 'decompress'; readonly frames: readonly Frame[] };

/** One result per frame of the job, or a single result. A string gives the reason why there are no bytes. */
export type CompressionResults = readonly (Uint8Array | string)[];

function resultsOf(job: CompressionJob): CompressionResults {
  if (job.kind === 'compress') return [compress(job.bytes, job.coding)];
  return job.kind === 'expand' ? [expand(job.bytes, job.coding, job.bytesMax)] : job.frames.map(decompress);
}

parentPort?.on('message', (job: CompressionJob) => {
  // The results are copied, because they can share memory with other buffers.
  const results = resultsOf(job).map((result) => (typeof result === 'string' ? result : new Uint8Array(result)));
  parentPort?.postMessage(
    results,
    results.flatMap((result) => (typeof result === 'string' ? [] : [result.buffer])),
  );
});

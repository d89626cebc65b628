import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import type { Frame } from '@meridian/core/record/values/compressed-value';
import type { Coding, Compressor, DecompressedUpload } from '../../ports/compressor.ts';
import { compress, decompress, expand } from './codings.ts';
import type { CompressionJob, CompressionResults } from './compression-thread.ts';

/** Up to this many uncompressed bytes, doing the work inline is faster than passing it to a thread. gzip compresses ten times slower. */
const INLINE_BYTES_MAX = 32 * 1024;
/** About 20 ms of work. While more than this is queued for a thread, new values stay uncompressed. */
const WAITING_BYTES_MAX = 4 * 1024 * 1024;
/** The worker threads' script. `bin/bundle-server.mjs` builds it next to the other files of the bundle. */
const PROGRAM = new URL(`./compression-thread.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url);

/** Offloads large compression jobs to dedicated worker threads, at most one per four cores. The threads start on first use. */
export class ThreadedCompressor implements Compressor {
  readonly synchronous = { zstd: (bytes: Uint8Array): Uint8Array => compress(bytes, 'zstd'), decompress };
  readonly #threads = Array.from({ length: Math.max(1, availableParallelism() >> 2) }, () => new Thread());

  compress(bytes: Uint8Array, coding: Coding): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (coding === 'zstd' && bytes.length <= INLINE_BYTES_MAX) return compress(bytes, coding);
    const thread = this.#leastBusy();
    if (thread.waitingBytes >= WAITING_BYTES_MAX) return undefined;
    const weight = coding === 'zstd' ? bytes.length : 10 * bytes.length;
    return thread.run({ kind: 'compress', bytes: new Uint8Array(bytes), coding }, weight).then(
      ([compressed]) => compressed as Uint8Array,
      () => undefined,
    );
  }

  /** Decompresses untrusted bytes of unknown size. `decompress` is for frames that a node has created. */
  decompressUpload(
    bytes: Uint8Array,
    coding: Coding,
    bytesMax: number,
  ): DecompressedUpload | Promise<DecompressedUpload> {
    if (bytes.length <= INLINE_BYTES_MAX) {
      const inlineResult = expand(bytes, coding, Math.min(bytesMax, INLINE_BYTES_MAX));
      if (inlineResult !== 'too-large') return inlineResult;
    }
    const job = { kind: 'expand', bytes: new Uint8Array(bytes), coding, bytesMax } as const;
    // The uncompressed size is not known yet. JSON is about four times the size of its compressed form.
    return this.#leastBusy()
      .run(job, 4 * bytes.length)
      .then(([expanded]) => expanded as DecompressedUpload);
  }

  decompress(frames: readonly Frame[]): readonly Uint8Array[] | Promise<readonly Uint8Array[]> {
    const bytes = frames.reduce((sum, { plainBytes }) => sum + plainBytes, 0);
    if (bytes <= 4 * INLINE_BYTES_MAX) return frames.map(decompress);
    const copies = frames.map(({ frame, plainBytes }) => ({ frame: new Uint8Array(frame), plainBytes }));
    return this.#leastBusy().run({ kind: 'decompress', frames: copies }, bytes / 2) as Promise<readonly Uint8Array[]>;
  }

  #leastBusy(): Thread {
    return this.#threads.reduce((least, thread) => (thread.waitingBytes < least.waitingBytes ? thread : least));
  }
}

interface QueuedJob {
  readonly weight: number;
  readonly resolve: (results: CompressionResults) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * A worker thread that keeps the process alive only while it has work. If the worker fails, so do its
 * jobs, and the next job starts a new worker.
 */
class Thread {
  /** The sum of the queued jobs' weights. A weight is a job's cost, as the bytes that zstd compresses in that time. */
  waitingBytes = 0;
  #worker: Worker | undefined;
  readonly #waiting: QueuedJob[] = [];

  /** The job's buffers are transferred to the thread. */
  run(job: CompressionJob, weight: number): Promise<CompressionResults> {
    this.#worker ??= this.#start();
    const transferredBytes = job.kind === 'decompress' ? job.frames.map(({ frame }) => frame) : [job.bytes];
    this.#worker.postMessage(
      job,
      transferredBytes.map(({ buffer }) => buffer as ArrayBuffer),
    );
    this.#worker.ref();
    this.waitingBytes += weight;
    return new Promise((resolve, reject) => this.#waiting.push({ weight, resolve, reject }));
  }

  #start(): Worker {
    const worker = new Worker(PROGRAM);
    worker.on('message', (results: CompressionResults) => {
      if (this.#worker !== worker) return;
      const finishedJob = this.#waiting.shift();
      this.waitingBytes -= finishedJob?.weight ?? 0;
      if (this.#waiting.length === 0) worker.unref();
      finishedJob?.resolve(results);
    });
    worker.on('error', (error) => {
      this.#worker = undefined;
      this.waitingBytes = 0;
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    });
    return worker;
  }
}

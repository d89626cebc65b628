// Limits the concurrency and the memory of the reads in one `POST /kv/batch` request.

import { type Coroutine, STEP_LENGTH } from '@meridian/core/base/coroutine';
import { valueForm } from '@meridian/core/base/media-types';
import { WorkQueue } from '../../../admission/time-slices.ts';
import type { KeyReadResult, ReturnedValue } from '../../../node/service/key-values.ts';
import type { RequestOptions } from '../../../node/service/request.ts';
import { jsonStringLength } from '../../json/text.ts';
import { formatOverruledDeletes } from '../../response/envelope.ts';

/** The concurrency of a batch's reads: the initial limit, and the limit once its values have proved small. */
const CONCURRENT_READS_MIN = 8;
const CONCURRENT_READS_MAX = 32;
/** The two quotation marks around a JSON string. */
const QUOTE_BYTES = 2;

/** Reads one key. The node calls `onDecompress` with the size that it needs in order to decompress the key's values. */
type Read = (hooks: Pick<RequestOptions, 'onDecompress' | 'onSmallRead'>) => KeyReadResult | Promise<KeyReadResult>;
/** `undefined` if the key's values do not fit in the batch response. */
type ResultIfFits = KeyReadResult | undefined;

/**
 * Runs the reads of one batch, whose values share the response's size limit. Once a value does not fit, no further
 * values are read. A value's size is unknown until it is read, so concurrency starts low and grows after each small
 * value. If the node knows in advance that a read is small, it calls `onSmallRead`, and the read no longer counts
 * toward the concurrency limit. A batch of such reads therefore takes only one round trip to other regions.
 */
export class BatchReads {
  readonly #bytesMax: number;
  readonly #checkMemoryBudget: (bytes: number) => void;
  /** Reads from the local store are synchronous, so the queue yields to other requests between them. */
  readonly #queue = new WorkQueue();
  /** The size of the values that were accepted for the response. */
  #bytes = 0;
  /** The size of the values that are being decompressed or measured. */
  #reservedBytes = 0;
  #isFull = false;
  #runningReads = 0;
  readonly #concurrencyMin: number;
  #concurrencyLimit: number;
  #waitingReads: (() => void)[] = [];

  /** `admit` receives the total size of all values so far, and throws if the node has no memory for them. */
  constructor(bytesMax: number, admit: (bytes: number) => void, concurrencyMin = CONCURRENT_READS_MIN) {
    this.#concurrencyMin = concurrencyMin;
    this.#concurrencyLimit = concurrencyMin;
    this.#checkMemoryBudget = admit;
    this.#bytesMax = bytesMax;
  }

  /**
   * The result of `read`, or `undefined` if it does not fit in the batch response. In that case `read` may never be
   * called.
   */
  get(read: Read): ResultIfFits | Promise<ResultIfFits> {
    if (this.#isFull) return undefined;
    if (this.#runningReads >= this.#concurrencyLimit)
      return new Promise<void>((resolve) => this.#waitingReads.push(resolve)).then(() => this.get(read));
    this.#runningReads++;
    let holdsSlot = true;
    const releaseSlot = (): void => {
      if (holdsSlot) this.#runningReads--;
      holdsSlot = false;
      this.#wakeWaitingReads();
    };
    // The memory that this read has reserved while its values are decompressed and measured.
    let reservedBytes = 0;
    const reserve = (bytes: number): void => {
      if (bytes <= reservedBytes) return;
      this.#checkMemoryBudget(this.#bytes + this.#reservedBytes + bytes - reservedBytes);
      this.#reservedBytes += bytes - reservedBytes;
      reservedBytes = bytes;
    };
    const end = (): void => {
      this.#reservedBytes -= reservedBytes;
      releaseSlot();
    };
    const measure = (result: ResultIfFits): ResultIfFits | Promise<ResultIfFits> => {
      if (!result) return undefined;
      reserve(sumBodyBytes(result.values));
      const bytes = this.#queue.run(bytesInEnvelope(result.values, this.#bytesMax - this.#bytes));
      const resultIfFits = (measuredBytes: number): ResultIfFits => (this.#tryAdd(measuredBytes) ? result : undefined);
      return bytes instanceof Promise ? bytes.then(resultIfFits) : resultIfFits(bytes);
    };
    // Reads from the local store avoid a promise, which would cost as much as the read itself.
    let measuredResult: ResultIfFits | Promise<ResultIfFits>;
    try {
      const result = this.#queue.call(() =>
        this.#isFull ? undefined : read({ onDecompress: reserve, onSmallRead: releaseSlot }),
      );
      measuredResult = result instanceof Promise ? result.then(measure) : measure(result);
    } catch (error) {
      end();
      throw error;
    }
    if (measuredResult instanceof Promise) return measuredResult.finally(end);
    end();
    return measuredResult;
  }

  /** Adds a value's size to the response, or returns `false` if it does not fit. Also adapts the concurrency limit. */
  #tryAdd(bytes: number): boolean {
    // Small enough that `CONCURRENT_READS_MAX` values of this size fit in the response.
    const isSmall = bytes * CONCURRENT_READS_MAX <= this.#bytesMax;
    this.#concurrencyLimit = isSmall
      ? Math.min(this.#concurrencyLimit + 1, CONCURRENT_READS_MAX)
      : this.#concurrencyMin;
    if (this.#bytes + bytes > this.#bytesMax) {
      this.#isFull = true;
      return false;
    }
    this.#checkMemoryBudget(this.#bytes + bytes);
    this.#bytes += bytes;
    return true;
  }

  #wakeWaitingReads(): void {
    if (this.#waitingReads.length === 0) return;
    const count = this.#isFull ? this.#waitingReads.length : Math.max(this.#concurrencyLimit - this.#runningReads, 0);
    for (const resolve of this.#waitingReads.splice(0, count)) resolve();
  }
}

/**
 * The size of a key's values in its envelope (the JSON object that a read returns), computed without rendering it.
 * In a conflict, the envelope has the winner twice: as `value` and among `siblings`. Stops counting above `bytesMax`.
 */
function* bytesInEnvelope(values: readonly ReturnedValue[], bytesMax: number): Coroutine<number> {
  // No encoding is shorter than the raw value, and measuring text requires scanning all of it.
  const plainBytes = sumBodyBytes(values);
  if (plainBytes > bytesMax) return plainBytes;
  let bytes = values.length > 1 ? yield* bytesInJson(values[0] as ReturnedValue) : 0;
  // The envelope also lists the fields in conflict, and the deletes that lost to a concurrent write (`overruled`).
  if (values[0]?.conflicts) bytes += Buffer.byteLength(JSON.stringify(values[0].conflicts));
  if (values[0]?.overruled) bytes += formatOverruledDeletes(values[0].overruled).length;
  for (const value of values) {
    if (bytes > bytesMax) break;
    bytes += yield* bytesInJson(value);
  }
  return bytes;
}

function sumBodyBytes(values: readonly ReturnedValue[]): number {
  return values.reduce((sum, { body }) => sum + body.length, 0);
}

function* bytesInJson({ body, contentType }: ReturnedValue): Coroutine<number> {
  const form = valueForm(contentType);
  if (form === 'json') return body.length;
  if (form !== 'text') return Math.ceil(body.length / 3) * 4;
  let bytes = QUOTE_BYTES;
  for (let at = 0; at < body.length; at += STEP_LENGTH) {
    if (at > 0) yield;
    bytes += jsonStringLength(body.subarray(at, at + STEP_LENGTH)) - QUOTE_BYTES;
  }
  return bytes;
}

// The client sends concurrent calls together, as an *automatic batch*. This file turns the batch's response back into
// one HTTP response per call, so that the calling code need not know that it was batched.

import { jsonText } from '../arguments/json-text.ts';
import type { HttpResponse } from '../http/messages.ts';
import { digitsIn, parseExact } from '../json/exact-json.ts';
import { parseJson } from '../json/parse-json.ts';
import { TextEncoder } from '../runtime/platform.ts';
import { decodeBodyText } from '../runtime/utf8.ts';

interface Result {
  readonly status: number;
  readonly etag?: string;
  /** The region that served this operation. Defaults to the batch's region. */
  readonly servedIn?: string;
  readonly context?: string;
  readonly code?: string;
}

interface Batch {
  readonly region: string | null;
  /** The results with numbers at full precision. */
  readonly getExactResults: () => readonly Result[];
}

/**
 * Splits the response to an automatic batch into the responses that its calls would have received
 * individually. `undefined` if it is not a response to such a batch.
 */
export function splitBatchResponse(batchResponse: HttpResponse, count: number): readonly BatchedResponse[] | undefined {
  const region = batchResponse.headers.get('meridian-region');
  const text = decodeBodyText(batchResponse);
  const results = batchResponse.status === 200 && region !== null ? parseResults(text) : undefined;
  if (results?.length !== count) return undefined;
  let exact: readonly Result[] | undefined;
  const batch = { region, getExactResults: () => (exact ??= (parseExact(text) as { results: Result[] }).results) };
  // `digitsIn` finds the integers that are too large for JavaScript to parse exactly.
  const isRounded = digitsIn(text) !== undefined;
  return results.map((result, at) => new BatchedResponse(batch, at, result, isRounded));
}

function parseResults(text: string): readonly Result[] | undefined {
  try {
    const { results } = parseJson(text) as { readonly results: readonly Result[] };
    return results.every(({ status }) => typeof status === 'number') ? results : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Presents one result of a batch as an HTTP response. It also serves as its own `headers` object. If parsing the batch
 * rounded a large integer (`isRounded`), `json` is unset, so that the caller parses the exact `bytes`.
 */
export class BatchedResponse implements HttpResponse {
  readonly status: number;
  readonly json: unknown;
  /** The error code, if the call failed. */
  readonly code: string | undefined;
  readonly #batch: Batch;
  readonly #indexInBatch: number;
  readonly #result: Result;

  constructor(batch: Batch, at: number, result: Result, isRounded: boolean) {
    this.status = result.status;
    this.json = isRounded ? undefined : bodyOf(result);
    this.code = result.code;
    this.#batch = batch;
    this.#indexInBatch = at;
    this.#result = result;
  }

  get headers(): HttpResponse['headers'] {
    return this;
  }

  get bytes(): Uint8Array {
    return new TextEncoder().encode(jsonText(bodyOf(this.#batch.getExactResults()[this.#indexInBatch] as Result)));
  }

  get(name: string): string | null {
    if (name === 'meridian-context') return this.#result.context ?? null;
    if (name === 'etag') return this.#result.etag === undefined ? null : `"${this.#result.etag}"`;
    return name === 'meridian-region' ? (this.#result.servedIn ?? this.#batch.region) : null;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }
}

function bodyOf({ status: _status, etag: _etag, servedIn: _servedIn, ...body }: Result): object {
  return body;
}

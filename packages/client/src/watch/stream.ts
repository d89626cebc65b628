import { ensureSuccess } from '../answers.ts';
import type { HttpAnswer } from '../connection.ts';
import { foreign, MeridianRequestError, MeridianUnreachableError, problemOf } from '../errors.ts';
import { failureOf } from '../fetch-failures.ts';
import { watchPath } from '../paths.ts';
import { pause } from '../patience.ts';
import type { Requests } from '../requests.ts';
import { type SentEvent, SentEvents } from './sent-events.ts';
import type { Watched, WatchOptions } from './types.ts';

/** How often nodes send `progress` by default. */
const PROGRESS_MS = 5_000;
/** A node that has missed three of them counts as gone, but not within less than this. */
const SILENCE_MS_MIN = 5_000;
/** The pause before the next connection doubles from the first time to the second. A random part of it keeps clients apart. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [100, 5_000];

export interface StreamOptions extends WatchOptions {
  readonly signal: AbortSignal;
  /** Go on even after a refusal that would need a fix, such as a revoked token. */
  readonly neverGivesUp?: boolean;
  readonly onConnected?: (connection: Connected) => void;
}

export interface Connected {
  readonly endpoint: string;
  /** By the node's clock, in whole seconds. */
  readonly timeMs: number;
  /** Ends this connection, so that the next one goes to the node that the client prefers now. */
  readonly drop: () => void;
}

/**
 * The events that the nodes send, over one connection after the other. Each goes on from the last cursor of the one before.
 * @throws what the first connection fails with, later refusals that a retry cannot help, and the reason of `signal`
 */
export async function* sentEvents(
  requests: Requests,
  watched: Watched,
  options: StreamOptions,
): AsyncGenerator<SentEvent, never> {
  const { signal, progressMs = PROGRESS_MS } = options;
  let { cursor } = options;
  for (let [failures, hasBegun] = [0, false]; ; failures++) {
    let isConnected = false;
    try {
      const answer = await connect(requests, watched, { ...options, cursor });
      [isConnected, hasBegun] = [true, true];
      const { endpoint } = requests.connection;
      const dropping = new AbortController();
      const timeMs = Date.parse(answer.headers.get('date') ?? '');
      options.onConnected?.({ endpoint, timeMs, drop: () => dropping.abort() });
      const ended = AbortSignal.any([signal, dropping.signal]);
      for await (const event of eventsIn(answer, endpoint, Math.max(SILENCE_MS_MIN, 3 * progressMs), ended)) {
        if (event.type === 'error') throw errorIn(event);
        if (event.type === 'ready') failures = 0;
        yield event;
        signal.throwIfAborted();
        cursor = event.id ?? cursor;
      }
    } catch (error) {
      signal.throwIfAborted();
      // After a failure in the stream, the next connection decides. It may have a new token.
      if (!hasBegun || !(isConnected || options.neverGivesUp || isPassing(error))) throw error;
      options.onError?.(error as Error);
    }
    await pause(Math.random() * Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** failures), signal);
  }
}

async function connect(requests: Requests, watched: Watched, options: StreamOptions): Promise<HttpAnswer> {
  const { cursor, values, progressMs, signal } = options;
  const answer = ensureSuccess(
    await requests.connection.send({
      method: 'GET',
      path: watchPath(requests.namespaceOf(options)),
      query: { ...watched, cursor, values, progress: progressMs && `${Math.round(progressMs)}ms` },
      headers: { accept: 'text/event-stream' },
      isStream: true,
      signal,
    }),
  );
  if (answer.stream && answer.headers.get('content-type')?.startsWith('text/event-stream')) {
    return answer;
  }
  await answer.stream?.cancel();
  throw foreign(requests.connection.endpoint, answer.status);
}

/** Reads only as fast as the events are taken, so a slow reader fills no memory. Silence counts only while it waits. */
async function* eventsIn(
  { stream }: HttpAnswer,
  endpoint: string,
  silenceMs: number,
  signal: AbortSignal,
): AsyncGenerator<SentEvent> {
  const reader = (stream as ReadableStream<Uint8Array>).getReader();
  const [decoder, events] = [new TextDecoder(), new SentEvents()];
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  let isTimeout = false;
  const broken = (reason: string, cause?: unknown) =>
    new MeridianUnreachableError(endpoint, reason, { isTimeout, wasSent: true, cause });
  signal.addEventListener('abort', cancel);
  try {
    while (!signal.aborted) {
      const timer = setTimeout(() => {
        isTimeout = true;
        cancel();
      }, silenceMs);
      const { value } = await reader
        .read()
        .catch((error: unknown) => Promise.reject(broken(failureOf(error).reason, error)))
        .finally(() => clearTimeout(timer));
      if (!value) break;
      yield* events.take(decoder.decode(value, { stream: true }));
    }
    throw broken(isTimeout ? `the watch was silent for ${silenceMs} ms` : 'the watch was closed');
  } finally {
    signal.removeEventListener('abort', cancel);
    cancel();
  }
}

function errorIn({ data }: SentEvent): MeridianRequestError {
  const { status } = JSON.parse(data) as { readonly status: number };
  return problemOf({ status, bytes: new TextEncoder().encode(data) });
}

/** Whether the same request may succeed later. A node with a new disk may not know yet that the upgrade is finished. */
export function isPassing(error: unknown): boolean {
  if (error instanceof MeridianRequestError)
    return error.retry === 'retry' || error.retry === 'later' || error.status >= 500;
  return error instanceof MeridianUnreachableError;
}

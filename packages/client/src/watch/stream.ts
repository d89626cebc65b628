// The event stream of a watch: connects, detects dead connections, and reconnects from the last cursor.
// The stream consists of server-sent events (`SentEvent`, with unparsed data). Besides changes of keys, a node sends
// `ready` when the watch has caught up, `progress` periodically, and `reset` when it cannot resume from the cursor.
//
// `ready` and `progress` report the node's *freshness*: how stale the watch is, and the node's *reach*, the fraction of
// the namespace's replicas that it can contact. If the watch goes stale because the reach is low, `BetterNode` searches
// for a node with a higher reach, and the stream moves there.

import { backoffMs } from '../../../core/src/base/backoff.ts';
import { type MeridianRequestError, MeridianUnreachableError, notMeridianError, problemOf } from '../api/errors.ts';
import type { Watched, WatchOptions } from '../api/watch-types.ts';
import { watchPath } from '../arguments/paths.ts';
import type { HttpResponse } from '../http/messages.ts';
import { ensureSuccess } from '../http/responses.ts';
import type { Requests } from '../requests/requests.ts';
import { TextDecoder, TextEncoder } from '../runtime/platform.ts';
import { pause } from '../runtime/timers.ts';
import { failureOf } from '../transport/fetch-failures.ts';
import { BetterNode, discard } from './better-node.ts';
import { Delays } from './delays.ts';
import { type SentEvent, SentEvents } from './sent-events.ts';
import { isPassing, Troubles } from './troubles.ts';

/** How often nodes send `progress` by default. */
const PROGRESS_MS = 5_000;
/** A node counts as dead after three missed `progress` events, but never after less than this time. */
const SILENCE_MS_MIN = 5_000;
/** The reconnect backoff doubles from the minimum to the maximum. Random jitter spreads clients out. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [100, 5_000];

export interface StreamOptions extends WatchOptions {
  readonly signal: AbortSignal;
  /** Once the watch has been ready, keep reconnecting even after a non-transient rejection, such as a revoked token. */
  readonly neverGivesUp?: boolean;
  readonly onConnected?: (connection: Connected) => void;
}

export interface Connected {
  readonly endpoint: string;
  /** The node's time in milliseconds. It comes from the `Date` header, so it is accurate only to a second. */
  readonly timeMs: number;
  /** Ends this connection, so that the next one goes to the client's currently preferred node. */
  readonly drop: () => void;
}

/**
 * Yields the events that the nodes send, across successive connections. Each connection resumes from the previous one's last cursor.
 * @throws the error of the first connection, later rejections that a retry cannot fix, and the reason of `signal`
 */
export async function* sentEvents(
  requests: Requests,
  watched: Watched,
  options: StreamOptions,
): AsyncGenerator<SentEvent, never> {
  const { signal, progressMs = PROGRESS_MS } = options;
  let { cursor } = options;
  const problemReporter = new Troubles(options.onError);
  // `wasReady`: some connection has sent `ready`. `isReady` and `isConnected`, below, are about the current connection.
  // `wasRejected`: there has been a non-transient error since the last `ready`.
  let [failures, hasEverConnected, wasReady, wasRejected] = [0, false, false, false];
  let connectionAbort = new AbortController();
  const nodeSearch = new BetterNode(
    (reachAbove, searchSignal) => connect(requests, watched, { ...options, cursor, signal: searchSignal }, reachAbove),
    () => connectionAbort.abort(),
  );
  try {
    for (; ; failures++) {
      let isConnected = false;
      try {
        // Ending the search returns an open stream to a node with a higher reach, if it has found one.
        const response = nodeSearch.end() ?? (await connect(requests, watched, { ...options, cursor }));
        [isConnected, hasEverConnected] = [true, true];
        const { endpoint } = requests.connection;
        const delayTracker = new Delays();
        connectionAbort = new AbortController();
        const timeMs = Date.parse(response.headers.get('date') ?? '');
        options.onConnected?.({ endpoint, timeMs, drop: () => connectionAbort.abort() });
        const endSignal = AbortSignal.any([signal, connectionAbort.signal]);
        let isReady = false;
        for await (const rawEvent of readEvents(
          response,
          endpoint,
          Math.max(SILENCE_MS_MIN, 3 * progressMs),
          endSignal,
        )) {
          if (rawEvent.type === 'error') throw parseErrorEvent(rawEvent);
          // Adds the time in transit to the staleness that the event reports. If this machine may have slept, that
          // time can no longer be measured on this connection.
          const [event, freshness] = delayTracker.corrected(rawEvent);
          if (delayTracker.mayHaveSlept) connectionAbort.abort();
          if (event.type === 'ready') [failures, isReady, wasReady, wasRejected] = [0, true, true, false];
          // A `reset` restarts the watch from the full state. A stream that is already open to a better node would
          // resume from a cursor before the reset, so it is discarded.
          if (event.type === 'reset') discard(nodeSearch.end());
          yield event;
          signal.throwIfAborted();
          cursor = event.id ?? cursor;
          if (!freshness || !isReady) continue;
          problemReporter.onFreshness(freshness, endpoint);
          nodeSearch.onFreshness(freshness);
        }
      } catch (error) {
        signal.throwIfAborted();
        // Finding a better node aborts the current connection. That is no failure, so switch without a pause.
        if (nodeSearch.isFound) continue;
        nodeSearch.end();
        // An error that is not transient (`isPassing`) is final if it prevents a connection. If it ends an open stream,
        // reconnect once: the token may have expired, and the next connection may send a new one.
        const isFinal = !isPassing(error) && (!isConnected || wasRejected);
        if (!hasEverConnected || (isFinal && !(options.neverGivesUp && wasReady))) throw error;
        wasRejected ||= !isPassing(error);
        problemReporter.onFailure(error as Error);
      }
      await pause(Math.random() * backoffMs(failures, PAUSE_MS_MIN, PAUSE_MS_MAX), signal);
    }
  } finally {
    discard(nodeSearch.end());
  }
}

/** Opens an event stream. With `reachAbove`, a node accepts only if its reach is higher than that. */
async function connect(
  requests: Requests,
  watched: Watched,
  options: StreamOptions,
  reachAbove?: number,
): Promise<HttpResponse> {
  const { cursor, values, progressMs, signal } = options;
  const response = ensureSuccess(
    await requests.connection.send({
      method: 'GET',
      path: watchPath(requests.namespaceOf(options)),
      query: { ...watched, cursor, values, progress: progressMs && `${Math.round(progressMs)}ms` },
      headers: { accept: 'text/event-stream', 'meridian-reach-above': reachAbove?.toString() },
      isStream: true,
      signal,
    }),
  );
  if (response.stream && response.headers.get('content-type')?.startsWith('text/event-stream')) {
    return response;
  }
  await response.stream?.cancel();
  // The response is not an event stream.
  throw notMeridianError(requests.connection.endpoint, response.status);
}

/**
 * Reads only as fast as the events are consumed (backpressure), so a slow reader does not fill the
 * memory. The idle timeout runs only while waiting for data.
 */
async function* readEvents(
  { stream, liveness }: HttpResponse,
  endpoint: string,
  silenceMs: number,
  signal: AbortSignal,
): AsyncGenerator<SentEvent> {
  const reader = (stream as ReadableStream<Uint8Array>).getReader();
  const [decoder, events] = [new TextDecoder(), new SentEvents()];
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  let silenceReason: string | undefined;
  const giveUp = (reason: string): void => {
    silenceReason = reason;
    cancel();
  };
  const connectionError = (reason: string, cause?: unknown) =>
    new MeridianUnreachableError(endpoint, reason, { isTimeout: silenceReason !== undefined, wasSent: true, cause });
  // `liveness` tracks whether this node responds. The client's other calls share it, and may detect a dead node sooner.
  const stopListening = liveness?.addUnresponsiveListener(() =>
    giveUp('the watch was disconnected, because other requests to this node got no response'),
  );
  signal.addEventListener('abort', cancel);
  try {
    while (!signal.aborted) {
      const timer = setTimeout(() => giveUp(`the watch stream received no data for ${silenceMs} ms`), silenceMs);
      const { value } = await reader
        .read()
        .catch((error: unknown) => Promise.reject(connectionError(failureOf(error).reason, error)))
        .finally(() => clearTimeout(timer));
      if (!value) break;
      liveness?.recordResponse();
      yield* events.take(decoder.decode(value, { stream: true }));
    }
    throw connectionError(silenceReason ?? 'the node or a proxy closed the watch stream');
  } finally {
    stopListening?.();
    signal.removeEventListener('abort', cancel);
    cancel();
  }
}

function parseErrorEvent({ data }: SentEvent): MeridianRequestError {
  const { status } = JSON.parse(data) as { readonly status: number };
  return problemOf({ status, bytes: new TextEncoder().encode(data) });
}

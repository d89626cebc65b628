import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { overloaded, RequestQueue } from '../admission/request-queue.ts';
import type { HttpContext } from './http-context.ts';
import { abort, reject, writeResponses } from './response/send.ts';

/** Load balancers and operators need these most when a node has too much to do. */
const URGENT = /^\/(?:health|metrics|admin)(?:[/?]|$)/;
/** Bodies of requests that wait. Further requests do not wait: the store refuses writes when it has too many. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
/** Requests with larger bodies are refused at once, so that these do not stay in memory. */
const SMALL_BYTES = 16 * 1024;

type QueuedRequest = Parameters<RequestListener>;

interface Queued {
  readonly onConnection: () => void;
  readonly onRequest: RequestListener;
}

/**
 * Lets requests wait while the node is busy, and refuses some if more arrive than it can answer. This comes before anything is done for
 * them.
 */
export function queued(http: HttpContext, next: RequestListener): Queued {
  const handle: RequestListener = (request, response) => {
    http.spans?.of(request)?.onDequeued();
    try {
      next(request, response);
    } catch (thrown) {
      abort(http, request, thrown);
    }
  };
  let waitingBytes = 0;
  const queue = new RequestQueue<QueuedRequest>(http.limits.queueMsMax || Infinity, performance, setImmediate, {
    handle: ([request, response]) => {
      waitingBytes -= bytesOf(request);
      // The client has left.
      if (!request.socket.destroyed) handle(request, response);
    },
    reject: ([request, response]) => {
      waitingBytes -= bytesOf(request);
      rejectForLoad(http, request, response);
    },
    finishTurn: writeResponses,
  });
  return {
    onConnection: () => queue.onConnection(),
    onRequest: (request, response) => {
      if (queue.hasTime() || URGENT.test(request.url ?? '')) {
        handle(request, response);
        return;
      }
      const bytes = bytesOf(request);
      const { isFull } = queue;
      if (isFull && bytes > SMALL_BYTES) {
        rejectForLoad(http, request, response);
      } else if (waitingBytes + bytes > WAITING_BYTES_MAX) {
        handle(request, response);
      } else {
        waitingBytes += bytes;
        if (isFull) queue.reject([request, response]);
        else queue.add([request, response]);
      }
    },
  };
}

function bytesOf({ headers }: IncomingMessage): number {
  return Number(headers['content-length'] ?? 0);
}

function rejectForLoad(http: HttpContext, request: IncomingMessage, response: ServerResponse): void {
  http.rejectedForLoad += 1;
  reject(http, request, response, overloaded());
}

// Error responses that are written directly to the socket: for malformed or timed-out requests, CONNECT, and plaintext
// on a TLS port. A "problem" is the JSON body of an error response (`application/problem+json`).

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { ERRORS, MeridianError } from '@meridian/core/base/errors';
import { drainAndCloseWithin } from './connection/closing.ts';
import { STATUS_CODES } from './connection/node-http.ts';
import { currentResponse, incompleteRequest, onBecomingCurrent } from './connection/node-internals.ts';
import { lastPipelined } from './connection/pipelining.ts';
import { formatHttpDate } from './connection/plain/plain-response.ts';
import { BODY_BYTES_PER_SECOND_MIN, HEADER_BYTES_MAX } from './limits.ts';
import { PROBLEM_CONTENT_TYPE, renderProblem } from './response/problem.ts';
import { commonHeaders } from './response/send.ts';

/** How many times per request timeout the arrival rate of an overdue request is checked. */
const CHECKS_PER_TIMEOUT = 6;

/**
 * Responds to input that Node.js could not parse as an HTTP request, and closes the connection.
 * `requestTimeoutMs` is how long a whole request may take to arrive.
 */
export function handleClientError(
  error: NodeJS.ErrnoException,
  socket: Socket,
  requestId: string,
  requestTimeoutMs: number,
): void {
  // Node.js reports the same error again for each later packet. Closing the connection at this point
  // would make the client's operating system drop the response.
  if (socket.writableEnded && error.code !== 'ECONNRESET') return;
  const isDisconnected = error.code === 'ECONNRESET' || !socket.writable;
  const lastQueued = lastPipelined(socket);
  const failRequest = (): void => endWithError(error, socket, requestId, requestTimeoutMs);
  if (isDisconnected) {
    socket.destroy();
  } else if (error.code !== 'ERR_HTTP_REQUEST_TIMEOUT') {
    failRequest();
  } else if (lastQueued) {
    // The server does not read the rest of a request while earlier pipelined requests are waiting, so the
    // delay is not the client's fault. Node.js reports a request timeout only once, so the timer is
    // restarted when the request reaches the head of the queue.
    onBecomingCurrent(lastQueued.response, () => {
      const check = () => {
        if (!lastQueued.request.complete) handleClientError(error, socket, requestId, requestTimeoutMs);
      };
      setTimeout(check, requestTimeoutMs).unref();
    });
  } else {
    whenTooSlow(socket, requestTimeoutMs / CHECKS_PER_TIMEOUT, failRequest);
  }
}

/**
 * Handles a request that has exceeded its timeout. Calls `end` immediately if its head is incomplete,
 * and otherwise as soon as its body arrives too slowly, checking every `intervalMs`.
 */
export function whenTooSlow(socket: Socket, intervalMs: number, end: () => void): void {
  const request = incompleteRequest(socket);
  if (request) watchArrivalRate(socket, request, intervalMs, end);
  else end();
}

function watchArrivalRate(socket: Socket, request: IncomingMessage, intervalMs: number, end: () => void): void {
  const { bytesRead } = socket;
  const checkRate = (): void => {
    if (socket.destroyed || incompleteRequest(socket) !== request) return;
    if ((socket.bytesRead - bytesRead) * 1_000 < BODY_BYTES_PER_SECOND_MIN * intervalMs) end();
    else watchArrivalRate(socket, request, intervalMs, end);
  };
  // After a pause of this process, read the data that has arrived meanwhile before checking.
  setTimeout(() => setImmediate(checkRate), intervalMs).unref();
}

/** Whether a response was sent before the request's body had arrived. The request must not get a second response. */
function hasRespondedEarly(socket: Socket): boolean {
  return incompleteRequest(socket) !== undefined && currentResponse(socket) === undefined;
}

function endWithError(error: NodeJS.ErrnoException, socket: Socket, requestId: string, requestTimeoutMs: number): void {
  if (tryCloseAfterResponse(socket)) return;
  if (!socket.writable || hasPendingResponse(socket) || hasRespondedEarly(socket)) {
    socket.destroy();
    return;
  }
  socket.end(
    isFromRedisClient(error)
      ? REPLY_TO_REDIS_CLIENT
      : formatErrorResponse(errorForNodeCode(error.code ?? ''), requestId),
  );
  drainAndCloseWithin(socket, requestTimeoutMs);
}

const REPLY_TO_REDIS_CLIENT =
  '-ERR This port of Meridian speaks HTTP. Redis clients must use the port set by --redis-listen.\r\n';

function isFromRedisClient({ rawPacket }: Error & { readonly rawPacket?: Buffer }): boolean {
  return /^\*\d+\r\n\$/.test(rawPacket?.toString('latin1', 0, 16) ?? '');
}

/**
 * Responds to the CONNECT method, for which Node.js hands over the raw socket. Otherwise the client
 * would not know why the connection closed.
 */
export function rejectConnect(socket: Socket, requestId: string, requestTimeoutMs: number): void {
  socket.on('error', () => {});
  if (!socket.writable || hasPendingResponse(socket)) {
    socket.destroy();
    return;
  }
  const error = new MeridianError('METHOD_NOT_ALLOWED', 'This server is not a proxy and does not support CONNECT.');
  // An empty list means that the target supports no method (RFC 9110, 10.2.1).
  socket.end(formatErrorResponse(error, requestId, 'Allow: \r\n'));
  drainAndCloseWithin(socket, requestTimeoutMs);
}

/** Sends an error to a plaintext client on a port that requires TLS, regardless of what it sent, and closes the connection. */
export function rejectPlaintext(socket: Socket, requestId: string, lingerMs: number): void {
  const error = new MeridianError(
    'INVALID_REQUEST',
    'This port only accepts HTTPS. Use a URL that begins with https://.',
  );
  socket.end(formatErrorResponse(error, requestId));
  drainAndCloseWithin(socket, lingerMs);
}

function errorForNodeCode(code: string): MeridianError {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return new MeridianError(
        'HEADERS_TOO_LARGE',
        `The request line and headers have more than ${HEADER_BYTES_MAX} bytes together. Send fewer or shorter headers.`,
        { bytesMax: HEADER_BYTES_MAX },
      );
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return new MeridianError(
        'REQUEST_TIMEOUT',
        'The request has stopped arriving, or arrives too slowly. Nothing was done. Send it again.',
      );
    // `fetch` converts `put` to upper case, but not `patch`.
    case 'HPE_INVALID_METHOD':
      return new MeridianError(
        'INVALID_REQUEST',
        'The request does not begin with an HTTP method. Methods are written in capital letters: PATCH, not patch.',
      );
    default:
      return new MeridianError('INVALID_REQUEST', 'The request is not valid HTTP/1.1.');
  }
}

/**
 * Whether another response has started, or is pending for an earlier request. No error may be sent then: the client
 * would take the error for the result of its earlier request, which may have succeeded.
 */
function hasPendingResponse(socket: Socket): boolean {
  const current = currentResponse(socket);
  return current !== undefined && (current.headersSent || current.req.complete);
}

/**
 * If an earlier request is still waiting for its response, closes the connection after that response. A client that sent
 * one byte too many thus still gets the result of its write. Returns whether there is such a request.
 */
function tryCloseAfterResponse(socket: Socket): boolean {
  const current = currentResponse(socket);
  if (!current || current.headersSent || !current.req.complete) return false;
  current.shouldKeepAlive = false;
  return true;
}

function formatErrorResponse(error: MeridianError, requestId: string, extraHeaders = ''): string {
  const { status } = ERRORS[error.code];
  const body = renderProblem(error, requestId);
  const length = `Content-Length: ${Buffer.byteLength(body)}\r\nDate: ${formatHttpDate(Date.now())}\r\n`;
  const headers = `${commonHeaders(requestId, PROBLEM_CONTENT_TYPE)}${length}Connection: close\r\n${extraHeaders}`;
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${headers}\r\n${body}`;
}

import * as http from 'node:http';
import * as https from 'node:https';
import { createSecureContext } from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import { problemOf } from '@meridian/client/api/errors';
import type { ClientOptions } from '@meridian/client/api/options';
import { failureOf } from '@meridian/client/transport/fetch-failures';

export interface BenchFailure {
  /** An error code of the API, `UNREACHABLE` or `NO_ANSWER`. */
  readonly code: string;
  readonly detail: string;
}

/** A simulated user, who waits for each response before sending the next request. */
export interface SimulatedUser {
  /** The session token from the user's last response. */
  session?: string | undefined;
}

export interface BenchRequest {
  readonly method: 'GET' | 'PUT' | 'PATCH';
  readonly path: string;
  /** JSON that contains only ASCII characters. */
  readonly body?: string;
}

export interface ConnectionOptions extends Pick<ClientOptions, 'ca' | 'clientCertificate'> {
  readonly token: string | undefined;
  readonly timeoutMs: number;
  /** Whether each user sends the session token from its last response with its next request. */
  readonly carriesSession: boolean;
}

export const UNREACHABLE = 'UNREACHABLE';
/** How long to wait for a response beyond the node's deadline, to allow for network delay. */
const NETWORK_MARGIN_MS = 2_000;

/**
 * The benchmark's connections to one node. They use `node:http`, because the TypeScript client would distort the measurement: it
 * retries some failed requests, which would hide errors, and its `fetch` takes several times as much CPU time.
 */
export class Connections {
  readonly #agent: http.Agent;
  readonly #request: typeof http.request;
  readonly #target: http.RequestOptions;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #carriesSession: boolean;

  constructor(endpoint: string, { token, timeoutMs, carriesSession, ca, clientCertificate }: ConnectionOptions) {
    const url = new URL(endpoint);
    const { protocol, hostname, port } = urlToHttpOptions(url);
    const agentOptions = {
      keepAlive: true,
      maxFreeSockets: Number.POSITIVE_INFINITY,
      timeout: timeoutMs + NETWORK_MARGIN_MS,
    };
    const tls = { ca: ca && [ca].flat(), cert: clientCertificate?.certificate, key: clientCertificate?.key };
    const isTls = protocol === 'https:';
    this.#agent = isTls
      ? new https.Agent({ ...agentOptions, secureContext: createSecureContext(tls) })
      : new http.Agent(agentOptions);
    this.#request = isTls ? https.request : http.request;
    this.#target = { hostname, port, path: url.pathname.replace(/\/$/, '') };
    this.#headers = { 'meridian-timeout': String(timeoutMs), ...(token && { authorization: `Bearer ${token}` }) };
    this.#carriesSession = carriesSession;
  }

  /**
   * Sends a request without retries, and waits for the whole response. Resolves with the failure, or
   * `undefined` on success. Never rejects.
   */
  send({ method, path, body }: BenchRequest, user: SimulatedUser): Promise<BenchFailure | undefined> {
    const headers = { ...this.#headers };
    if (body !== undefined) headers['content-type'] = 'application/json';
    if (user.session !== undefined) headers['meridian-session'] = user.session;
    const { hostname, port, path: base } = this.#target;
    return new Promise((resolve) => {
      const onError = (error: Error): void => resolve({ code: UNREACHABLE, detail: failureOf(error).reason });
      const request = this.#request({ agent: this.#agent, hostname, port, method, path: `${base}${path}`, headers });
      request.on('error', onError);
      request.on('timeout', () => {
        resolve({ code: 'NO_ANSWER', detail: 'the node did not respond in time; it may be down or overloaded' });
        request.destroy();
      });
      request.on('response', (response) => {
        if (this.#carriesSession) user.session = (response.headers['meridian-session'] as string) ?? user.session;
        response.on('error', onError);
        readResponse(response, resolve);
      });
      request.end(body, 'latin1');
    });
  }

  /** Closes all connections, which makes the requests in flight fail. */
  close(): void {
    this.#agent.destroy();
  }
}

function readResponse(response: http.IncomingMessage, done: (failure: BenchFailure | undefined) => void): void {
  const status = response.statusCode ?? 0;
  if (status < 300) {
    response.on('end', () => done(undefined)).resume();
    return;
  }
  const chunks: Buffer[] = [];
  response.on('data', (chunk: Buffer) => chunks.push(chunk));
  response.on('end', () => done(problemOf({ status, bytes: Buffer.concat(chunks) })));
}

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { allowHalfOpen } from '../node-internals.ts';
import type { PlainConnectionOptions } from './plain-connection.ts';
import { PlainFirstServer } from './plain-first-server.ts';
import type { PlainRequest } from './plain-request.ts';
import type { PlainResponse } from './plain-response.ts';

export type AnyRequest = IncomingMessage | PlainRequest;
export type AnyResponse = ServerResponse | PlainResponse;
export type Result = (request: AnyRequest, response: AnyResponse, body: string) => void;

/** Longer than any test. Tests of a limit set their own. */
const LONG_MS = 600_000;

export interface Started {
  readonly server: PlainFirstServer;
  connect(): Socket;
  stop(): Promise<void>;
}

/** Starts a server that passes each request with its body to `result`, whether it is plain or Node's. */
export async function startPlainFirst(
  result: Result,
  handling: Partial<PlainConnectionOptions> = {},
): Promise<Started> {
  const server = new PlainFirstServer({ keepAliveTimeout: LONG_MS }, (request, response) => {
    let body = '';
    request.setEncoding('latin1').on('data', (part: string) => {
      body += part;
    });
    request.on('end', () => result(request, response, body));
  });
  allowHalfOpen(server);
  server.handlePlainRequests({
    handle: (request, response) => result(request, response, request.body.toString('latin1')),
    isPlain: () => true,
    admit: () => undefined,
    closingNotice: '',
    headersTimeoutMs: LONG_MS,
    idleTimeoutMs: LONG_MS,
    stallTimeoutMs: LONG_MS,
    halfClosedTimeoutMs: LONG_MS,
    ...handling,
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const sockets: Socket[] = [];
  return {
    server,
    connect: () => {
      const socket = connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', allowHalfOpen: true });
      sockets.push(socket);
      return socket.setNoDelay(true).setEncoding('latin1');
    },
    stop: async () => {
      for (const socket of sockets) socket.destroy();
      server.close();
      server.closeAllConnections();
      await once(server, 'close');
    },
  };
}

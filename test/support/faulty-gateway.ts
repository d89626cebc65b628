import { once } from 'node:events';
import { Agent, createServer, request as httpRequest, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

/** A number is the status of a rejection, for which nothing is forwarded. */
export type GatewayFault =
  'none' | 'cut-request' | 'cut-response' | 'cut-body' | 'bad-gateway' | 'repeat' | 'buffer' | number;

/** An HTTP proxy in front of one node, which asks for each request what should go wrong. */
export async function startFaultyGateway(
  nodeUrl: string,
  faultOf: (request: IncomingMessage) => GatewayFault,
): Promise<{ readonly url: string } & Disposable> {
  const agent = new Agent({ keepAlive: true });
  const relay = async (request: IncomingMessage, response: ServerResponse): Promise<unknown> => {
    const [fault, body, { method, url, headers }] = [faultOf(request), await buffer(request), request];
    if (typeof fault === 'number') return response.writeHead(fault).end('The gateway says no.');
    if (fault === 'cut-request') return response.destroy();
    const forward = async (): Promise<IncomingMessage> => {
      const forwarded = httpRequest(`${nodeUrl}${url}`, { method, headers, agent }).on('error', () => {});
      response.once('close', () => response.writableFinished || forwarded.destroy());
      return (await once(forwarded.end(body), 'response'))[0];
    };
    if (fault === 'repeat') (await forward()).on('error', () => {}).resume();
    const upstream = await forward();
    const writeHead = () => response.writeHead(upstream.statusCode as number, upstream.headers);
    if (fault === 'none' || fault === 'repeat') return pipeline(upstream, writeHead());
    const whole = await buffer(upstream);
    if (fault === 'buffer') return writeHead().end(whole);
    if (fault === 'bad-gateway') return response.writeHead(502).end();
    if (fault === 'cut-response') return response.destroy();
    return writeHead().write(whole.subarray(0, whole.length >> 1), () => response.destroy());
  };
  const server = createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
    relay(request, response).catch(() => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]() {
      server.close().closeAllConnections();
      agent.destroy();
    },
  };
}

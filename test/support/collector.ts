import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';

export const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
export const PARENT_ID = '00f067aa0ba902b7';
export const SAMPLED = `00-${TRACE_ID}-${PARENT_ID}-01`;

interface SentSpan {
  readonly name: string;
  readonly spanId: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
}

/** Takes spans over OTLP on loopback. */
export class Collector {
  readonly posts: (Pick<IncomingMessage, 'url' | 'headers'> & { readonly body: Buffer })[] = [];
  /** The status of its responses. They wait while it is a promise. */
  status: number | Promise<number> = 200;
  url = '';
  readonly #server = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on('data', (part: Buffer) => parts.push(part));
    request.on('end', () => {
      this.posts.push({ url: request.url, headers: request.headers, body: Buffer.concat(parts) });
      void Promise.resolve(this.status).then((status) => response.writeHead(status).end());
    });
  });

  async listen(): Promise<this> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return this;
  }

  /** All that has arrived. Protobuf leaves texts readable too. */
  get text(): string {
    return this.posts.map(({ body }) => body.toString('latin1')).join('');
  }

  /** Only for the protocol `http/json`. */
  get spans(): readonly SentSpan[] {
    return this.posts.flatMap(
      ({ body }) => JSON.parse(String(body)).resourceSpans[0].scopeSpans[0].spans as SentSpan[],
    );
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}

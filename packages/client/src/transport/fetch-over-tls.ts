// A `fetch` for clients in Bun and Deno that have their own CA certificates or a client certificate.

import type { IncomingMessage } from 'node:http';
import type { Agent } from 'node:https';
import type { Readable, Transform } from 'node:stream';
import type { Certificates } from './certificates.ts';
import { IDLE_MS_MAX } from './transport.ts';

type Zlib = typeof import('node:zlib');

/** Statuses for which a `Response` must have no body, not even an empty one. */
const WITHOUT_BODY = new Set([204, 205, 304]);
const ACCEPT_ZSTD = { 'accept-encoding': 'zstd' };

const agents = new WeakMap<Certificates, Agent>();

/**
 * Returns a `fetch` that trusts only the CA certificates in `ca`, and presents the client certificate to
 * the server. The standard `fetch` has no options for that, so this one uses `node:https`. It supports only
 * what the client needs: non-streaming request bodies, and no redirects.
 */
export function fetchOverTls(certificates: Certificates): typeof fetch {
  // Not imported, so that browser bundlers do not try to resolve these modules.
  const https = process.getBuiltinModule('node:https');
  const { createZstdDecompress } = process.getBuiltinModule('node:zlib') as Partial<Zlib>;
  const { secureContext } = certificates;
  // `timeout` closes connections that stay idle for that long.
  const agent = agents.get(certificates) ?? new https.Agent({ secureContext, keepAlive: true, timeout: IDLE_MS_MAX });
  agents.set(certificates, agent);
  return (input, init = {}) => {
    const url = input instanceof Request ? input.url : input.toString();
    if (!url.startsWith('https:')) return fetch(input, init);
    return new Promise((resolve, reject) => {
      const request = https.request(url, {
        agent,
        method: init.method ?? 'GET',
        headers: { ...(init.headers as Record<string, string>), ...(createZstdDecompress && ACCEPT_ZSTD) },
        ...(init.signal ? { signal: init.signal } : {}),
      });
      request.on('error', reject);
      request.on('response', (incoming) => {
        try {
          resolve(toFetchResponse(incoming, createZstdDecompress));
        } catch (error) {
          // A status or header that is invalid in a `Response`: this is not an HTTP server.
          incoming.destroy();
          reject(error);
        }
      });
      request.end(init.body as string | Uint8Array | undefined);
    });
  };
}

function toFetchResponse(incoming: IncomingMessage, createDecompressor: (() => Transform) | undefined): Response {
  const headers = new Headers();
  for (let at = 0; at < incoming.rawHeaders.length; at += 2)
    headers.append(incoming.rawHeaders[at] as string, incoming.rawHeaders[at + 1] as string);
  const status = incoming.statusCode as number;
  if (WITHOUT_BODY.has(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const decompressor = headers.get('content-encoding') === 'zstd' ? createDecompressor?.() : undefined;
  return new Response(toBodyStream(incoming, decompressor ? incoming.pipe(decompressor) : incoming), {
    status,
    headers,
  });
}

/** Fails like the body of a `fetch` if the connection breaks. */
function toBodyStream(incoming: IncomingMessage, content: Readable): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start: (controller) => {
      content.on('data', (part: Uint8Array) => {
        controller.enqueue(part);
        if ((controller.desiredSize ?? 0) <= 0) content.pause();
      });
      content.on('end', () => controller.close());
      for (const stream of new Set([incoming, content]))
        stream.on('error', (error) => {
          incoming.destroy();
          content.destroy();
          controller.error(error);
        });
    },
    pull: () => void content.resume(),
    cancel: () => {
      content.removeAllListeners('data').removeAllListeners('end');
      incoming.destroy();
    },
  });
}

import type { IncomingMessage } from 'node:http';
import type { Readable, Transform } from 'node:stream';
import type { SecureContext } from 'node:tls';
import { recordConnectErrorOf } from './internal/connect-errors.ts';

type Zlib = typeof import('node:zlib');

/** Statuses whose answers have no body, not even an empty one, in `Response`. */
const WITHOUT_BODY = new Set([204, 205, 304]);
const ACCEPT_ZSTD = { 'accept-encoding': 'zstd' };
const CERTIFICATE = '-----BEGIN CERTIFICATE-----';

export interface TlsOptions {
  readonly ca?: string | readonly string[] | undefined;
  readonly clientCertificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  /** The certificate, then those between it and a root. */
  readonly certificate: string;
  readonly key: string;
}

/**
 * Returns a `fetch` that trusts only the root certificates of `ca`, and shows the client's certificate to the server. Node's own
 * `fetch` has no options for that, so this one uses `node:https`, for what the client needs: requests with whole bodies, and no redirects.
 * @throws TypeError on platforms without `node:https`, and if a certificate or key cannot be used
 */
export function fetchOverTls({ ca, clientCertificate }: TlsOptions): typeof fetch {
  // Not imports, so that tools that pack this file for browsers do not look for the modules.
  const https = globalThis.process?.getBuiltinModule?.('node:https');
  const tls = globalThis.process?.getBuiltinModule?.('node:tls');
  if (!https || !tls)
    throw new TypeError(
      '`ca` and `clientCertificate` need Node 20.16 or newer. Browsers only trust the certificates that they know themselves, and ask their user which one to show.',
    );
  const { createZstdDecompress } = globalThis.process.getBuiltinModule('node:zlib') as Partial<Zlib>;
  const roots = ca === undefined ? undefined : ([ca].flat() as readonly string[]);
  if (roots?.every((text) => String(text).includes(CERTIFICATE)) === false)
    throw new TypeError('`ca` must be the text of a certificate in the PEM format, not the path of a file.');
  const agent = new https.Agent({ secureContext: contextOf(tls, roots, clientCertificate), keepAlive: true });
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
      recordConnectErrorOf(request);
      request.on('error', reject);
      request.on('response', (answer) => {
        try {
          resolve(responseOf(answer, createZstdDecompress));
        } catch (error) {
          // A status or header that no `Response` can have: this is not an HTTP server.
          answer.destroy();
          reject(error);
        }
      });
      request.end(init.body as string | Uint8Array | undefined);
    });
  };
}

function contextOf(
  { createSecureContext }: typeof import('node:tls'),
  roots: readonly string[] | undefined,
  own: ClientCertificate | undefined,
): SecureContext {
  try {
    return createSecureContext({ ...(roots && { ca: [...roots] }), ...(own && checked(own)) });
  } catch (error) {
    if (error instanceof TypeError) throw error;
    const [option, problem] = own
      ? ['clientCertificate', 'Its key may be of another certificate, or need a passphrase']
      : ['ca', 'It may be damaged'];
    throw new TypeError(`\`${option}\` cannot be used. ${problem}. (${(error as Error).message})`, { cause: error });
  }
}

function checked({ certificate, key }: ClientCertificate): { readonly cert: string; readonly key: string } {
  if (!String(certificate).includes(CERTIFICATE) || !String(key).includes('PRIVATE KEY-----'))
    throw new TypeError(
      '`clientCertificate` needs the texts of a certificate and its key in the PEM format, not paths.',
    );
  return { cert: certificate, key };
}

function responseOf(answer: IncomingMessage, unpacker: (() => Transform) | undefined): Response {
  const headers = new Headers();
  for (let at = 0; at < answer.rawHeaders.length; at += 2)
    headers.append(answer.rawHeaders[at] as string, answer.rawHeaders[at + 1] as string);
  const status = answer.statusCode as number;
  if (WITHOUT_BODY.has(status)) {
    answer.resume();
    return new Response(null, { status, headers });
  }
  const unpacking = headers.get('content-encoding') === 'zstd' ? unpacker?.() : undefined;
  return new Response(bodyOf(answer, unpacking ? answer.pipe(unpacking) : answer), { status, headers });
}

/** Fails like the body of Node's own `fetch` if the connection breaks. */
function bodyOf(answer: IncomingMessage, content: Readable): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start: (controller) => {
      content.on('data', (part: Uint8Array) => {
        controller.enqueue(part);
        if ((controller.desiredSize ?? 0) <= 0) content.pause();
      });
      content.on('end', () => controller.close());
      for (const stream of new Set([answer, content]))
        stream.on('error', (error) => {
          answer.destroy();
          content.destroy();
          controller.error(error);
        });
    },
    pull: () => void content.resume(),
    cancel: () => {
      content.removeAllListeners('data').removeAllListeners('end');
      answer.destroy();
    },
  });
}

// Interprets the errors of `fetch` in each runtime: finds a readable reason, and whether the request may have been
// sent.

import { isConnectError } from './connect-errors.ts';

/** Why `fetch` received no response. Platforms report this in different ways, and browsers not at all. */
export interface FetchFailure {
  readonly cause: unknown;
  readonly reason: string;
  /** `false` only if it is certain that no server has read any part of the request. */
  readonly wasSent: boolean;
}

interface SystemError {
  readonly code?: unknown;
  readonly syscall?: unknown;
}

/** Node gives no code for a port that `fetch` blocks, only a message. */
const BLOCKED_PORT = 'bad port';
/** The error code used by Bun before 1.5. */
const BUN_REFUSED = 'ConnectionRefused';
/** The errors that occur while connecting, before any part of a request is sent. */
const NEVER_SENT = new Set([
  BLOCKED_PORT,
  BUN_REFUSED,
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);
/** Error codes for received bytes that are not TLS. These can also occur after the request was sent, with a faulty proxy. */
const NOT_TLS = new Set(['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG']);
const NOT_TRUSTED =
  "the server's certificate is from an authority that is not trusted. Pass its CA certificate with `ca` or --ca-file";
/** The issuer is either unknown, or an intermediate that the server does not send. */
const BROKEN_CHAIN = `${NOT_TRUSTED}. Add the root there, and the issuing intermediate to the server's certificate file`;
const REASONS: Readonly<Record<string, string>> = {
  [BLOCKED_PORT]: '`fetch` blocks this port',
  [BUN_REFUSED]: 'nothing listens there',
  ECONNREFUSED: 'nothing listens there',
  ENOTFOUND:
    'the host name cannot be resolved. Check the endpoint and DNS. A client behind a proxy needs the option `fetch`',
  ECONNRESET: 'the connection broke',
  UND_ERR_SOCKET: 'the connection broke',
  UND_ERR_CONNECT_TIMEOUT: 'the connection attempt timed out. A client behind a proxy needs the option `fetch`',
  ERR_TLS_CERT_ALTNAME_INVALID:
    "the server's certificate is for another host name. Connect with a name that the certificate lists",
  CERT_HAS_EXPIRED: "the server's certificate has expired. Renew it on the server",
  CERT_NOT_YET_VALID: "the server's certificate is not valid yet. Check this machine's clock",
  DEPTH_ZERO_SELF_SIGNED_CERT: NOT_TRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: NOT_TRUSTED,
  UNABLE_TO_GET_ISSUER_CERT:
    "the server's certificate is from an intermediate authority whose root is not trusted. Add the root CA certificate to `ca` or --ca-file",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: BROKEN_CHAIN,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: BROKEN_CHAIN,
};
/** Browsers do not reveal to a page why a cross-origin request failed. */
const BROWSER_HINT = ": the node is down, or its setting --cors-origins lacks this page's origin";
/** Deno has no error codes. Its messages name the failed step, then the reason. */
const DENO_CONNECT = 'client error (Connect): ';

/** @param hasConnected whether a connection was established for the request, if the transport reports that */
export function failureOf(error: unknown, hasConnected?: boolean): FetchFailure {
  const cause = isError(error) && isError(error.cause) ? error.cause : error;
  const { code, syscall } = cause as SystemError;
  const message = isError(cause) ? cause.message : String(cause);
  const [, connectReason] = message.split(DENO_CONNECT);
  const name = typeof code === 'string' ? code : message;
  const isHiddenByBrowser = cause === error && code === undefined && 'location' in globalThis;
  // The system call overrides the code, because an open connection can fail with `EHOSTUNREACH` too.
  const wasConnected = syscall === 'read' || syscall === 'write';
  const wasConnecting = syscall === 'connect' || connectReason !== undefined;
  const wasSent =
    hasConnected ?? (!isConnectError(cause) && (wasConnected || (!NEVER_SENT.has(name) && !wasConnecting)));
  if (NOT_TLS.has(name))
    return { cause, reason: wasSent ? 'its response is not valid TLS' : 'the server speaks http, not https', wasSent };
  return {
    cause,
    reason: REASONS[name] ?? connectReason ?? `${message || String(code)}${isHiddenByBrowser ? BROWSER_HINT : ''}`,
    wasSent,
  };
}

/** In Jest, `fetch` errors come from another VM context, which has its own `Error` class. */
function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}

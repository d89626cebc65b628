// Keeps the `fetch` of Deno and Bun from silently resending a write, as they do when a reused connection closes without
// a response. If the second connection is refused, their error looks as if nothing had been sent. The client would then
// fail over to another node, and apply the write twice (docs/internals/retries.md).
// This relies on observed behavior, which test/integration/long-runs/client-runtimes.test.ts checks in each runtime.

import type { OutgoingRequest } from './transport.ts';

interface ResendGuard {
  /** Overrides for the request's `fetch` options. */
  readonly options?: { readonly body?: Blob; readonly keepalive?: false };
  /** The resend cannot be prevented, so a failure to connect does not prove that the write was not sent. */
  readonly mayResend?: true;
}

type Request = Pick<OutgoingRequest, 'method' | 'target' | 'body'>;

/**
 * How to keep Deno or Bun from resending this request on their own. Empty if no precaution is needed.
 * Browsers resend too. That cannot be prevented, but their errors never claim that nothing was sent.
 */
export function resendGuardFor(request: Request, isPlatformFetch: boolean): ResendGuard {
  const { method } = request;
  if (method === 'GET') return {};
  // An application's own `fetch` may read or sign the body, so it receives the body unchanged.
  if ('Deno' in globalThis) return isPlatformFetch ? guardInDeno(request) : { mayResend: true };
  const bun = globalThis.process?.versions?.bun;
  // Bun resends idempotent methods, and before 1.4 all methods. Only a new connection prevents that: a streamed body makes 1.3 hang.
  const resends = bun !== undefined && (method === 'PUT' || method === 'DELETE' || /^1\.[0-3]\./.test(bun));
  return resends ? { options: { keepalive: false } } : {};
}

/** Deno cannot resend a `Blob`. It sends a stream or an empty `Blob` without `Content-Length`, which some gateways reject. */
function guardInDeno({ body, target }: Request): ResendGuard {
  if (body?.length) return { options: { body: new Blob([body as string | Uint8Array<ArrayBuffer>]) } };
  // A delete that is sent as a POST with `?method=DELETE` gets a dummy body, which nodes ignore.
  // A plain `DELETE` is sent without a body, because some gateways reject a `DELETE` that has one.
  if (/[?&]method=DELETE(?:&|$)/.test(target))
    return { options: { body: new Blob(['{}'], { type: 'application/json' }) } };
  return { mayResend: true };
}

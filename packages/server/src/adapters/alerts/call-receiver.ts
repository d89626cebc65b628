import querystring from 'node:querystring';
import type { SendToAlertReceiver } from '../../ports/alerts.ts';

const RESPONSE_MS_MAX = 10_000;

/** Returns a function that calls an alert receiver's URL: with POST if there is a message, otherwise with GET. */
export function createReceiverCaller(url: string, responseMsMax = RESPONSE_MS_MAX): SendToAlertReceiver {
  const { href, authorization } = withoutCredentials(url);
  return async (stop, message) => {
    const request: RequestInit = {
      ...(message && { method: 'POST', body: bodyFor(href, message) }),
      headers: { ...(message && { 'content-type': 'application/json' }), ...(authorization && { authorization }) },
      // After a redirect, `fetch` may send a GET without the message, and the response would appear successful.
      redirect: 'manual',
      signal: AbortSignal.any([stop, AbortSignal.timeout(responseMsMax)]),
    };
    const status = await statusOf(href, request);
    if (status < 200 || status > 299)
      throw new Error(`the alert receiver responded with HTTP status ${status}; check its URL and credentials`);
  };
}

/** Google Chat rejects messages with unknown fields, so it gets only the text. */
export function bodyFor(url: string, message: object): string {
  return JSON.stringify(message, new URL(url).hostname === 'chat.googleapis.com' ? ['text'] : undefined);
}

async function statusOf(url: string, request: RequestInit): Promise<number> {
  try {
    const response = await fetch(url, request);
    await response.body?.cancel();
    return response.status;
  } catch (error) {
    // Report only a fixed text or an error code. Messages from `fetch` can contain the URL, which may be a secret.
    const { name, cause } = error as Error & { readonly cause?: { readonly code?: string } };
    const reason =
      name === 'TimeoutError'
        ? 'the alert receiver did not respond in time'
        : (cause?.code ?? 'the alert receiver cannot be reached');
    throw new Error(reason, { cause: undefined });
  }
}

/** Moves a URL's user name and password into a Basic authorization header, because `fetch` rejects such URLs. */
function withoutCredentials(text: string): { readonly href: string; readonly authorization: string | undefined } {
  const url = new URL(text);
  // `decodeURIComponent` would throw if a password has a plain percent sign.
  const login = `${querystring.unescape(url.username)}:${querystring.unescape(url.password)}`;
  url.username = '';
  url.password = '';
  const authorization = login === ':' ? undefined : `Basic ${Buffer.from(login).toString('base64')}`;
  return { href: url.href, authorization };
}

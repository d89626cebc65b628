// Adds the client's access token to its requests, as the `Authorization` header.

import { isBearerToken } from '../../../core/src/base/bearer-token.ts';
import type { Token } from '../api/token.ts';
import type { Sender } from './messages.ts';

/** Wraps a sender to add the token to each request. A token function is called per request, so that it can renew the token. */
export function withToken(sender: Sender, token: Token | undefined): Sender {
  if (token === undefined) return sender;
  const authorization = authorizationOf(token);
  return {
    get endpoint() {
      return sender.endpoint;
    },
    send: (request) => {
      if (request.headers?.authorization !== undefined) return sender.send(request);
      const send = (header: string) =>
        sender.send({ ...request, headers: { ...request.headers, authorization: header } });
      // `unusedTokens` may hold a header that the caller has already fetched for this request. It is used only once,
      // so that a resend asks the token function again.
      const headerOrGetter = request.unusedTokens?.pop() ?? authorization;
      return typeof headerOrGetter === 'string' ? send(headerOrGetter) : headerOrGetter().then(send);
    },
  };
}

/**
 * The `Authorization` header, or a function that gets it from the application.
 * @throws TypeError
 */
export function authorizationOf(token: Token): string | (() => Promise<string>) {
  return typeof token === 'function' ? async () => bearerHeader(await token()) : bearerHeader(token);
}

/** Validates the token here, because `fetch` would quote an invalid token in its error. */
function bearerHeader(token: string): string {
  const text = typeof token === 'string' ? token.trim() : '';
  if (!isBearerToken(text))
    throw new TypeError(
      'The option `token` is not the text of one token. Pass a single API token or JWT as a string, without "Bearer" or spaces.',
    );
  return `Bearer ${text}`;
}

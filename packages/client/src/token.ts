import { isBearerToken } from '../../core/src/base/bearer-token.ts';
import type { Sender } from './connection.ts';

export { isBearerToken };

/** The text of an API token or a JWT, or a function that returns it. */
export type Token = string | (() => string | Promise<string>);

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
      const known = request.unusedTokens?.pop() ?? authorization;
      return typeof known === 'string' ? send(known) : known().then(send);
    },
  };
}

/**
 * The `Authorization` header, or a function that gets it from the application.
 * @throws TypeError
 */
export function authorizationOf(token: Token): string | (() => Promise<string>) {
  return typeof token === 'function' ? async () => bearer(await token()) : bearer(token);
}

/** Validates the token here, because `fetch` would quote an invalid token in its error. */
function bearer(token: string): string {
  const text = typeof token === 'string' ? token.trim() : '';
  if (!isBearerToken(text))
    throw new TypeError(
      'The option `token` is not the text of one token. Pass a single API token or JWT as a string, without "Bearer" or spaces.',
    );
  return `Bearer ${text}`;
}

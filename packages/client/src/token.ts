import { isBearerToken } from '../../core/src/base/bearer-token.ts';
import type { Sender } from './connection.ts';

export { isBearerToken };

/** The text of an API token or a JWT, or a function that returns it. */
export type Token = string | (() => string | Promise<string>);

/** Sends the token with each request. A function is called for each request, so that it can renew the token. */
export function withToken(sender: Sender, token: Token | undefined): Sender {
  if (token === undefined) return sender;
  const fixed = typeof token === 'function' ? undefined : bearer(token);
  const authorization = async (): Promise<string> => fixed ?? bearer(await (token as () => string | Promise<string>)());
  return {
    get endpoint() {
      return sender.endpoint;
    },
    send: async (request) =>
      sender.send({ ...request, headers: { ...request.headers, authorization: await authorization() } }),
  };
}

/** Checks the token here, because `fetch` would quote it in its error. */
function bearer(token: string): string {
  const text = typeof token === 'string' ? token.trim() : '';
  if (!isBearerToken(text)) throw new TypeError('The option `token` is not the text of one token.');
  return `Bearer ${text}`;
}

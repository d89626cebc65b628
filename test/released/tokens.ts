import { ask } from '../support/http.ts';

/** What clients hold while their nodes are upgraded. Taken from a node of the release, with the stores that are kept here. */
export interface Tokens {
  /** Of the key `cart`, which has two values. */
  readonly context: string;
  readonly session: string;
  /** After the first two keys with the prefix `many:`. */
  readonly cursor: string;
  /** An API token that may read keys with the prefix `cart`, and change nothing. */
  readonly token?: string;
}

const FORBIDDEN = { status: 403 };

/** What comes of a read, a listing and a write that go on from the tokens. */
export async function goOnFrom({ context, session, cursor, token }: Tokens, url: string): Promise<object> {
  const read = await ask(`${url}/kv/cart?consistency=session`, { headers: { 'meridian-session': session } });
  const listed = await ask(`${url}/kv/?prefix=many:&limit=1&cursor=${cursor}`);
  const authorization = token && `Bearer ${token}`;
  const allowed = await ask(`${url}/kv/cart`, { headers: { authorization } });
  const rejected = token ? await ask(`${url}/kv/cart`, { method: 'DELETE', headers: { authorization } }) : FORBIDDEN;
  const headers = { 'meridian-context': context };
  const written = await ask(`${url}/kv/cart`, { method: 'PUT', headers, body: { value: 'resolved' } });
  const { body } = await ask(`${url}/kv/cart`);
  const items = listed.body?.items as readonly { readonly key: string }[] | undefined;
  return {
    allowed: allowed.status,
    refused: rejected.status,
    read: read.status,
    listed: items?.[0]?.key,
    written: written.status,
    isResolved: body?.conflict === false,
  };
}

export const GONE_ON = { allowed: 200, refused: 403, read: 200, listed: 'many:0002', written: 200, isResolved: true };

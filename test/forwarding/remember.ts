import type { HttpResult } from './http-client.ts';
import type { Seen } from './steps.ts';

/** The members of a response, or of one of its items or results, that later steps use. */
interface Body {
  readonly key?: string;
  readonly context?: string;
  readonly version?: number;
  readonly siblings?: readonly { readonly valueContext: string }[];
  readonly id?: string;
  readonly cursor?: string | null;
  readonly items?: readonly Body[];
  readonly results?: readonly Body[];
  readonly changes?: readonly { readonly record: object }[];
}

/** Notes the tokens in the response to a step on `key`. */
export function rememberResponse(seen: Seen, key: string, { headers, body }: HttpResult): void {
  const { id, cursor, items, results = [], changes } = Object(body) as Body;
  const { 'meridian-context': context, 'meridian-session': session } = headers;
  if (typeof context === 'string') seen.returnedContexts.set(key, context);
  for (const one of results) if (one.key && one.context) seen.returnedContexts.set(one.key, one.context);
  if (typeof session === 'string') seen.sessions.push(session);
  const latestId = id ?? items?.at(-1)?.id;
  if (latestId) seen.id = latestId;
  if (cursor) seen.cursor = cursor;
  if (changes) seen.records = changes.map(({ record }) => record);
  if (typeof headers['meridian-ticket'] === 'string') seen.ticket = headers['meridian-ticket'];
}

/** Notes the tokens in the listing that follows each step. */
export function rememberListing(seen: Seen, { body }: HttpResult): void {
  for (const { key = '', context = '', version, siblings } of (body as Body).items ?? []) {
    seen.contexts.set(key, [...(seen.contexts.get(key) ?? []), context]);
    if (version !== undefined) seen.versions.set(key, Number(version));
    if (siblings?.[1]) seen.siblingContexts.set(key, siblings[1].valueContext);
  }
}

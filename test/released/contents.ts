import { ask, type HttpResponse } from '../support/http.ts';

/** What a reader of a released store finds under a key. */
interface Found {
  /** Where the key has no live value. */
  readonly status?: 404;
  readonly value?: unknown;
  readonly encoding?: string;
  readonly siblings?: readonly unknown[];
  readonly conflict?: boolean;
  readonly conflicts?: readonly (readonly string[])[];
  readonly contentType?: string;
  readonly expiresAt?: string | null;
  readonly etag?: string;
}

/** Keys by namespace; besides, how many keys `many:` has, and what other paths return. */
export interface Contents {
  readonly count: number;
  readonly answers: Readonly<Record<string, object>>;
  readonly [namespace: string]: unknown;
}

/** The contents of the cluster as the node at `url` shows them, of those keys that `expected` names. */
export async function contentsAt(url: string, expected: Contents): Promise<Contents> {
  const { count: _, answers: responses, ...namespaces } = expected;
  const shown: Record<string, unknown> = {};
  for (const [namespace, keys] of Object.entries(namespaces as Record<string, Readonly<Record<string, Found>>>)) {
    const found = Object.entries(keys).map(async ([key, wanted]) => {
      const told = await ask(`${url}/namespaces/${namespace}/kv/${encodeURIComponent(key)}`);
      return [key, foundIn(told, wanted)] as const;
    });
    shown[namespace] = Object.fromEntries(await Promise.all(found));
  }
  const { body: many } = await ask(`${url}/kv/?prefix=many:&limit=1000&values=false`);
  const told = Object.entries(responses).map(async ([path, wanted]) => {
    const { body } = await ask(url + path);
    return [path, knownPart(body, wanted) as object] as const;
  });
  return {
    ...shown,
    count: (many as { readonly items: readonly object[] }).items.length,
    answers: Object.fromEntries(await Promise.all(told)),
  };
}

/** Like `fieldsOf`, at every depth. */
function knownPart(found: unknown, wanted: unknown): unknown {
  if (typeof found !== 'object' || found === null || typeof wanted !== 'object' || wanted === null) return found;
  if (Array.isArray(found)) return found.map((item, at) => knownPart(item, Reflect.get(wanted, at)));
  return Object.fromEntries(
    Object.entries(wanted).map(([name, inner]) => [name, knownPart(Reflect.get(found, name), inner)]),
  );
}

function foundIn({ status, headers, body }: HttpResponse, wanted: Found): Found {
  const siblings = (body?.siblings as readonly { readonly value: unknown }[] | undefined)?.map(({ value }) => value);
  return fieldsOf({ ...body, status, siblings, value: shortened(body?.value), etag: headers.get('etag') }, wanted);
}

/** Only the fields that `wanted` has: later versions may say more. */
function fieldsOf(found: object, wanted: object): object {
  return Object.fromEntries(Object.keys(wanted).map((name) => [name, Reflect.get(found, name) as unknown]));
}

/** A long repetition is written in short: `lorem x 40000`. */
function shortened(value: unknown): unknown {
  const [word] = typeof value === 'string' ? (/^\w+ /.exec(value) ?? []) : [];
  if (word === undefined) return value;
  const times = (value as string).length / word.length;
  return times > 1 && word.repeat(times) === value ? `${word}x ${times}` : value;
}

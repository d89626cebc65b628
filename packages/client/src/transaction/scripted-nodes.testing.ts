import type { ClusterOptions } from '../api/options.ts';
import { MeridianClient } from '../client.ts';

export interface Sent {
  readonly host: string;
  readonly path: string;
  readonly idempotencyKey: string | null;
  readonly takesGuess: boolean;
  readonly text: string;
  readonly operations: readonly Readonly<Record<string, unknown>>[];
  readonly forUpdate?: true;
}

export type Reply = (sent: Sent, signal: AbortSignal) => Response | Promise<Response>;

/** A client whose transactions get these replies, one each, whichever node is asked. */
export function scripted(replies: readonly Reply[], options: Partial<ClusterOptions> = {}) {
  const sent: Sent[] = [];
  const fetch: typeof globalThis.fetch = async (input, init = {}) => {
    const { host, pathname, search } = new URL(input as string);
    if (pathname === '/health/ready') return Response.json({ status: 'ok' });
    const text = init.body as string;
    const headers = new Headers(init.headers);
    const [idempotencyKey, takesGuess] = [headers.get('idempotency-key'), headers.has('meridian-guess')];
    const request: Sent = { host, path: pathname + search, idempotencyKey, takesGuess, text, ...JSON.parse(text) };
    const reply = replies[sent.push(request) - 1] ?? refused(400, 'UNEXPECTED_REQUEST');
    return reply(request, init.signal as AbortSignal);
  };
  return { client: new MeridianClient({ endpoints: ['http://a'], fetch, ...options }), sent };
}

/** A success, in which reads find these values with this tag. */
export function found(values: Readonly<Record<string, unknown>> = {}, more: object = {}, etag = 'v1.1'): Reply {
  const resultOf = ({ op, key }: Sent['operations'][number]) => {
    if (op !== 'get') return { status: op === 'check' ? 204 : 200, key };
    const value = values[key as string];
    return value === undefined ? { status: 404, key } : { status: 200, key, value, etag };
  };
  return ({ operations }) => Response.json({ results: operations.map(resultOf), ...more });
}

export const applied = found();

export function refused(status: number, code: string, figures: object = {}): Reply {
  return () => Response.json({ code, detail: 'Refused.', ...figures }, { status });
}

export function failedAt(index: number, reason = 'changed'): Reply {
  return (sent, signal) =>
    refused(412, 'CONDITION_FAILED', { failed: { index, key: sent.operations[index]?.key, reason } })(sent, signal);
}

export const lost: Reply = () => {
  throw new TypeError('fetch failed', { cause: Object.assign(new Error('reset'), { code: 'ECONNRESET' }) });
};

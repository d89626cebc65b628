import { setTimeout as sleep } from 'node:timers/promises';

/** What programs rest on in a response. */
interface Told {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** Of a response that is JSON. */
  readonly body: Readonly<Record<string, unknown>>;
}

type Sent = Readonly<Record<string, string>>;

export const JSON_BODY = { 'Content-Type': 'application/json' };

/** Requests that were rejected because too few nodes responded are sent again, as the table of errors advises. */
export async function send(method: string, url: string, headers: Sent = {}, body?: string | Uint8Array): Promise<Told> {
  const response = await fetch(url, {
    method,
    headers: { 'Meridian-Timeout': '30000', ...headers },
    ...(body === undefined ? {} : { body: body as string }),
  });
  const text = await response.text();
  if (response.status === 503) {
    await sleep(100);
    return send(method, url, headers, body);
  }
  const isJson = /^application\/(problem\+)?json/.test(response.headers.get('content-type') ?? '') && text !== '';
  return { status: response.status, headers: response.headers, text, body: isJson ? JSON.parse(text) : {} };
}

export const get = (url: string, headers?: Sent) => send('GET', url, headers);
export const put = (url: string, envelope: object, headers?: Sent) =>
  send('PUT', url, { ...JSON_BODY, ...headers }, JSON.stringify(envelope));
export const post = (url: string, body: object, headers?: Sent) =>
  send('POST', url, { ...JSON_BODY, ...headers }, JSON.stringify(body));
export const patch = (url: string, change: object, headers?: Sent) =>
  send('PATCH', url, { ...JSON_BODY, ...headers }, JSON.stringify(change));

export interface HttpOptions {
  readonly method?: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: unknown;
  readonly timeoutMs?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Headers;
  /** `undefined` if the response has no body. */
  readonly body: Record<string, unknown> | undefined;
}

/** Sends one request without retries. The body is sent as JSON. Throws only if no complete response comes. */
export async function ask(
  url: string,
  { method = 'GET', headers = {}, body, timeoutMs = 10_000 }: HttpOptions = {},
): Promise<HttpResponse> {
  const sent = Object.entries({ ...headers, ...(body === undefined ? {} : { 'content-type': 'application/json' }) });
  const response = await fetch(url, {
    method,
    headers: sent.filter((header): header is [string, string] => header[1] !== undefined),
    signal: AbortSignal.timeout(timeoutMs),
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return {
    status: response.status,
    headers: response.headers,
    body: text === '' ? undefined : (JSON.parse(text) as Record<string, unknown>),
  };
}

/** Whether `fetch` failed because the connection was refused, so the request was not sent. */
export function wasRejected(error: unknown): boolean {
  const cause = error instanceof Error ? (error.cause as { code?: string } | undefined) : undefined;
  return cause?.code === 'ECONNREFUSED';
}

/** The regions that an error names as missing, sorted by name. */
export function missingRegions({ body }: HttpResponse): readonly string[] {
  return (body?.missingRegions as readonly string[] | undefined)?.toSorted() ?? [];
}

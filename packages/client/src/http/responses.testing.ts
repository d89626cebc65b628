import type { HttpResponse } from './messages.ts';

/** A response with a JSON body. */
export function answer(status: number, body: unknown = {}, headers: Record<string, string> = {}): HttpResponse {
  return {
    status,
    headers: { get: (name) => headers[name] ?? null, has: (name) => name in headers },
    bytes: new TextEncoder().encode(JSON.stringify(body)),
  };
}

import { ask, type HttpResponse, wasRejected } from '../support/http.ts';

export interface ChaosRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  readonly url: string;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: unknown;
}

/** Headers of every response about a key, also if the key was not found. */
interface Head {
  readonly tag?: string | undefined;
  readonly context?: string | undefined;
  readonly session?: string | undefined;
}

export interface Answered extends Head {
  readonly type: 'ok';
  readonly body: Record<string, unknown> | undefined;
}

/** `fail`: the request was not applied, and never will be. `info`: the outcome is unknown. */
export interface Unanswered extends Head {
  readonly type: 'fail' | 'info';
  readonly error: string;
}

export type RequestResult = Answered | Unanswered;

/** How long a server may take for a request. */
export const SERVER_MS = 2_000;
/** How much longer the client waits for the response. */
const CLIENT_MORE_MS = 1_000;

/**
 * Sends a request once. Only a refused connection, a 503 and a 4xx prove that it was not applied. After a timeout, a
 * broken connection or any other 5xx, the outcome is unknown.
 */
export async function send(
  { method, url, headers = {}, body }: ChaosRequest,
  serverMs = SERVER_MS,
): Promise<RequestResult> {
  try {
    const result = await ask(url, {
      method,
      headers: { 'meridian-timeout': String(serverMs), ...headers },
      body,
      timeoutMs: serverMs + CLIENT_MORE_MS,
    });
    const header = (name: string) => result.headers.get(name) ?? undefined;
    const head = { tag: header('etag'), context: header('meridian-context'), session: header('meridian-session') };
    if (result.status >= 400) {
      const isFailure = result.status < 500 || result.status === 503;
      return { ...head, type: isFailure ? 'fail' : 'info', error: codeOf(result) };
    }
    return { ...head, type: 'ok', body: result.body };
  } catch (error) {
    return { type: wasRejected(error) ? 'fail' : 'info', error: wasRejected(error) ? 'REFUSED' : 'NO_ANSWER' };
  }
}

function codeOf({ status, body }: HttpResponse): string {
  return typeof body?.code === 'string' ? body.code : String(status);
}

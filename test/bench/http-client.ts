import { Agent, request } from 'node:http';

const TIMEOUT_MS = 10_000;

export interface Result {
  readonly status: number;
  readonly text: string;
}

/**
 * Sends requests over persistent connections. Uses `node:http` instead of `fetch`, because it takes less CPU time from
 * the measured servers.
 */
export class HttpClient {
  readonly #agent: Agent;
  readonly #timeoutMs: number;

  constructor(connectionsMax: number, timeoutMs = TIMEOUT_MS) {
    this.#timeoutMs = timeoutMs;
    this.#agent = new Agent({ keepAlive: true, maxSockets: connectionsMax });
  }

  /** A text is sent as JSON. @throws Error if there is no response in time */
  send(
    method: string,
    url: string,
    body?: string | Uint8Array,
    more: Readonly<Record<string, string>> = {},
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const type = typeof body === 'string' ? 'application/json' : 'application/octet-stream';
      const headers = body === undefined ? more : { ...more, 'Content-Type': type, 'Content-Length': body.length };
      const outgoing = request(url, { method, agent: this.#agent, headers, timeout: this.#timeoutMs }, (response) => {
        let text = '';
        response.setEncoding('latin1');
        response.on('data', (chunk: string) => {
          text += chunk;
        });
        response.once('error', reject);
        response.once('end', () => resolve({ status: response.statusCode ?? 0, text }));
      });
      outgoing.once('timeout', () =>
        outgoing.destroy(new Error(`${method} ${url}: no answer in ${this.#timeoutMs} ms`)),
      );
      outgoing.once('error', reject);
      outgoing.end(body, 'latin1');
    });
  }

  /** @throws Error for statuses of 300 and above */
  async json<Body>(
    method: string,
    url: string,
    body?: unknown,
    headers?: Readonly<Record<string, string>>,
  ): Promise<Body> {
    const { status, text } = await this.send(
      method,
      url,
      body === undefined ? undefined : JSON.stringify(body),
      headers,
    );
    if (status >= 300) throw new Error(`${method} ${url}: ${status} ${text}`);
    return JSON.parse(text) as Body;
  }

  close(): void {
    this.#agent.destroy();
  }
}

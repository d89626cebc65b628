import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MeridianRequestError } from '../api/errors.ts';
import { MeridianClient } from '../client.ts';

const TOKEN = 'mrd_aGVsbG8';

let servers: Server[];
beforeEach(() => {
  servers = [];
});
afterEach(() => {
  for (const server of servers) {
    server.closeAllConnections();
    server.close();
  }
});

/** A server on loopback. `seen` has the `Authorization` header of each request. */
async function serverWith(respond: (response: ServerResponse, request: IncomingMessage) => void = end) {
  const seen: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    seen.push(request.headers.authorization);
    respond(response, request);
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { seen, endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}
const end = (response: ServerResponse) => response.setHeader('meridian-region', 'here').end('{}');

async function failureOf(call: Promise<unknown>): Promise<Error> {
  return call.then(
    () => expect.unreachable(),
    (error: Error) => error,
  );
}

describe('the token of a client', () => {
  it('is sent with each request, without white space around it', async () => {
    const { seen, endpoint } = await serverWith();
    const client = new MeridianClient({ endpoint, token: `\ufeff${TOKEN}\r\n` });
    await client.put('k', 1);
    await client.get('k');
    expect(seen).toEqual([`Bearer ${TOKEN}`, `Bearer ${TOKEN}`]);
  });

  it('can come from a function, which is called for each request', async () => {
    const { seen, endpoint } = await serverWith();
    let count = 0;
    const client = new MeridianClient({ endpoint, token: async () => `${TOKEN}${++count}` });
    await client.put('k', 1);
    await client.get('k');
    expect(seen).toEqual([`Bearer ${TOKEN}1`, `Bearer ${TOKEN}2`]);
  });

  it('goes to no other server after a redirect', async () => {
    const other = await serverWith();
    const { endpoint } = await serverWith((response) =>
      response.writeHead(307, { location: `${other.endpoint}/kv/k` }).end(),
    );
    const error = await failureOf(new MeridianClient({ endpoint, token: TOKEN }).get('k'));
    expect(error).toMatchObject({ code: 'NOT_MERIDIAN' });
    expect(other.seen).toEqual([]);
  });

  it.each([`${TOKEN}\n${TOKEN}`, `${TOKEN}ü`, ''])('is in no error if it is corrupt: %j', async (token) => {
    const { seen, endpoint } = await serverWith();
    expect(() => new MeridianClient({ endpoint, token })).toThrow('The option `token` is not the text of one token.');
    const error = await failureOf(new MeridianClient({ endpoint, token: () => token }).put('k', 1));
    expect(`${error.stack}`).not.toContain(TOKEN);
    expect(seen).toEqual([]);
  });

  it('is needed to see the health of a node of a closed cluster', async () => {
    const { endpoint } = await serverWith((response) => response.end('{"status":"ok"}'));
    await expect(new MeridianClient({ endpoint }).health()).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
    await expect(new MeridianClient({ endpoint, token: TOKEN }).health()).rejects.toMatchObject({ code: 'FORBIDDEN' });
  });

  it.each([
    [401, 'UNAUTHENTICATED'],
    [403, 'FORBIDDEN'],
  ])('may be rejected with %i %s, which no other node is asked about', async (status, code) => {
    const reject = (response: ServerResponse, { url }: IncomingMessage) =>
      url === '/health/ready?data=false'
        ? end(response)
        : response.writeHead(status).end(JSON.stringify({ code, detail: 'No.' }));
    const nodes = [await serverWith(reject), await serverWith(reject)];
    const client = new MeridianClient({ endpoints: nodes.map(({ endpoint }) => endpoint), token: TOKEN });
    const error = await failureOf(client.put('k', 1));
    expect(error).toBeInstanceOf(MeridianRequestError);
    expect(error).toMatchObject({ status, code, detail: 'No.', retry: 'fix' });
    expect(error.stack).not.toContain(TOKEN);
    expect(nodes.flatMap(({ seen }) => seen).filter(Boolean)).toEqual([`Bearer ${TOKEN}`]);
  });
});

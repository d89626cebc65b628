import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loadKeys } from './load-keys.ts';

async function loadFrom(response: RequestListener, stop = new AbortController()): Promise<string> {
  const server = createServer(response).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return loadKeys({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys` }, stop.signal);
}

describe('the download of keys', () => {
  it('follows no redirect, because another page could then choose the keys', async () => {
    const loading = loadFrom(({ url }, response) =>
      response.writeHead(url === '/keys' ? 302 : 200, { location: '/upload' }).end('{"keys":[]}'),
    );
    await expect(loading).rejects.toThrow('responded with HTTP status 302');
  });

  it('takes 1 MiB at most', async () => {
    const load = (bytes: number) => loadFrom((_request, response) => response.end(' '.repeat(bytes)));
    expect(await load(2 ** 20)).toHaveLength(2 ** 20);
    await expect(load(2 ** 20 + 1)).rejects.toThrow('too long for a key set');
  });

  it('ends when the node stops', async () => {
    const stop = new AbortController();
    await expect(loadFrom(() => stop.abort(), stop)).rejects.toThrow('aborted');
  });
});

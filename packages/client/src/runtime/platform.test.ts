import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { build } from 'rolldown';
import { expect, it, onTestFinished } from 'vitest';

it('works in a context without `fetch` and `TextEncoder`, as Jest makes one with jsdom', async () => {
  const { output } = await build({
    input: join(import.meta.dirname, '../index.ts'),
    write: false,
    output: { format: 'cjs' },
  });
  const exports = {} as typeof import('../index.ts');
  const globals = { process, URL, URLSearchParams, AbortController, performance, crypto, setTimeout, clearTimeout };
  runInNewContext(output[0].code, { ...globals, exports });
  const server = createServer((_request, response) => {
    response.writeHead(200, { 'meridian-region': 'us-east', connection: 'close' }).end('{"value":"thé"}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const client = new exports.MeridianClient({ endpoint: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  expect((await client.get('k'))?.value).toBe('thé');
  await once(server.close(), 'close');
  await expect(client.put('k', 1)).rejects.toMatchObject({ wasSent: false });
});

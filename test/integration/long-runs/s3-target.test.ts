// @module-tag release/recovery

import { createServer, type IncomingMessage, type ServerResponse, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openBackupTarget } from '../../../packages/server/src/adapters/backup/open-target.ts';
import { describeBackupTarget, listed } from '../../conformance/backup-target.ts';
import { SeaweedServer } from '../../support/seaweedfs.ts';

let server: SeaweedServer;
beforeAll(async () => {
  server = await SeaweedServer.start();
  await server.createBucket('backups');
});
afterAll(() => server.stop());

describeBackupTarget('a bucket', async () => ({
  connect: () =>
    openBackupTarget('s3://backups/R&D/site 1', { endpoint: server.endpoint, environment: server.environment }),
  dispose: async () => undefined,
}));

describe('a bucket for backups', () => {
  const open = (url: string, environment = server.environment) =>
    openBackupTarget(url, { endpoint: server.endpoint, environment });

  it('lists more objects than fit in one response', async () => {
    const target = await open('s3://backups/<many>');
    const names = Array.from({ length: 1_001 }, (_, at) => `segments/${String(at).padStart(4, '0')}`);
    const left = [...names];
    const write = async (): Promise<void> => {
      for (let name = left.pop(); name !== undefined; name = left.pop()) await target.write(name, new Uint8Array(0));
    };
    await Promise.all(Array.from({ length: 16 }, write));
    expect((await listed(target, 'segments/')).map(({ name }) => name)).toEqual(names);
  });

  it('says that the keys are wrong, the permissions are missing, or the bucket', async () => {
    const { AWS_ACCESS_KEY_ID } = server.environment;
    const wrong = { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY: 'wrong-secret' };
    await expect(open('s3://backups/a', wrong)).rejects.toMatchObject({
      problem: 'DENIED',
      message: `s3://backups/a/ at ${server.endpoint} rejects the credentials, or they lack permission (403 SignatureDoesNotMatch).`,
    });
    const reader = await open('s3://backups/a', server.readerEnvironment);
    await expect(reader.write('a', new Uint8Array(1))).rejects.toMatchObject({ problem: 'DENIED' });
    await expect(open('s3://missing/a')).rejects.toMatchObject({
      problem: 'INVALID',
      message: `s3://missing/a/ at ${server.endpoint} does not exist (404 NoSuchBucket).`,
    });
  });

  it('sends an object again that was corrupted on the way', async () => {
    const corrupt: (number | undefined)[] = [];
    const forward = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      const body = await buffer(request);
      const isCorrupt = request.method === 'PUT' && corrupt.length === 0;
      if (isCorrupt) body[0]! ^= 1;
      const { method = '', url, headers } = request;
      send(`${server.endpoint}${url}`, { method, headers }, (result) => {
        if (isCorrupt) corrupt.push(result.statusCode);
        result.pipe(response.writeHead(result.statusCode!, result.headers));
      }).end(body);
    };
    const proxy = createServer((request, response) => void forward(request, response));
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const endpoint = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const target = await openBackupTarget('s3://backups/damaged', { endpoint, environment: server.environment });
    await target.write('a', Buffer.from('content'));
    expect(corrupt).toEqual([400]);
    expect(Buffer.from(await target.read('a')).toString()).toBe('content');
    proxy.closeAllConnections();
    await new Promise((resolve) => proxy.close(resolve));
    // Nothing listens on its port now.
    await expect(target.read('a')).rejects.toMatchObject({
      problem: 'UNREACHABLE',
      message: `Cannot reach s3://backups/damaged/ at ${endpoint} (ECONNREFUSED). Check the endpoint and the network.`,
    });
  });
});

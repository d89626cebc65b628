import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { S3Bucket } from './s3-bucket.ts';

it.each([
  [200, '', [], /^200$/],
  [412, 'PreconditionFailed', [412], /^412$/],
  [404, 'NoSuchKey', ['NoSuchKey'], /^404$/],
  [404, 'NoSuchBucket', ['NoSuchKey'], /does not exist/],
  [403, 'RequestTimeTooSkewed', [], /clock of this machine is wrong/],
  [400, 'InvalidArgument', [], /rejects the request/],
])('judges the response %i %s if the caller also expects %j', async (status, code, alsoGood, outcome) => {
  const server = createServer((_request, response) => response.writeHead(status).end(`<Code>${code}</Code>`));
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const bucket = new S3Bucket({
    bucket: 'bucket',
    prefix: '',
    region: 'us-east-1',
    endpoint: new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
    credentials: async () => ({ accessKeyId: 'id', secretAccessKey: 'secret' }),
  });
  const sent = bucket.send({ method: 'GET', name: 'object' }, alsoGood);
  expect(await sent.then((response) => String(response.status), String)).toMatch(outcome);
});

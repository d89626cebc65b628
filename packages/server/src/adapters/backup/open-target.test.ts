import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openBackupTarget } from './open-target.ts';

const environment = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'sEcReT' };
const rejected = (url: string, endpoint?: string): Promise<Error> =>
  openBackupTarget(url, { environment, ...(endpoint ? { endpoint } : {}) }).then(
    () => new Error('opened'),
    (error) => error,
  );

it('shows an example for what is no target', async () => {
  const message = 'Backups need a directory or a bucket. Examples: file:///backups, s3://bucket/prefix.';
  const urls = [
    '',
    'backups',
    './backups',
    'file://backups',
    'file:backups',
    'file:///a%2Fb',
    'file:///backups?a',
    'gs://bucket',
  ];
  for (const url of [
    ...urls,
    's3:bucket',
    's3://',
    's3:///prefix',
    's3://bucket:1/prefix',
    's3://bucket/%zz',
    's3://bucket/a?b',
  ])
    expect(await rejected(url), url).toMatchObject({ problem: 'INVALID', message });
});

it('rejects credentials in URLs, and does not repeat them', async () => {
  const message = 'URLs must not contain credentials. Use AWS_ACCESS_KEY_ID, credentialsFile or credentialsCommand.';
  for (const url of ['s3://id:sEcReT@bucket/a', 's3://id:sEc/ReT@bucket/a', 's3://id:1/ReT@bucket', 's3://id@bucket'])
    expect(await rejected(url), url).toMatchObject({ problem: 'INVALID', message });
  expect(await rejected('s3://bucket', 'http://id:sEcReT@127.0.0.1')).toMatchObject({ problem: 'INVALID', message });
});

it('rejects an endpoint that is no URL', async () => {
  for (const endpoint of ['127.0.0.1:9000', 'localhost:9000', 'ftp://127.0.0.1'])
    expect(await rejected('s3://bucket', endpoint), endpoint).toMatchObject({
      problem: 'INVALID',
      message: 'The storage endpoint is not a URL. Example: https://minio.example.com.',
    });
});

it("reads AWS's variables for endpoint and region, and can put the bucket into the host name", async () => {
  const asked: string[] = [];
  const server = createServer(({ headers, url }, response) => {
    asked.push(`${headers.host?.split(':')[0]}${url?.split('?')[0]} ${headers.authorization?.split('/')[2]}`);
    response.end('<ListBucketResult/>');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const toLoopback = (_host: string, _options: unknown, done: (error: null, found: dns.LookupAddress[]) => void) =>
    done(null, [{ address: '127.0.0.1', family: 4 }]);
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(toLoopback as never);
  onTestFinished(() => {
    lookup.mockRestore();
    server.close();
  });
  const AWS_ENDPOINT_URL_S3 = `http://localhost:${(server.address() as AddressInfo).port}`;
  const more = { ...environment, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL: 'not used', AWS_DEFAULT_REGION: 'eu-west-1' };
  await openBackupTarget('s3://shop', { environment: more });
  await openBackupTarget('s3://shop', { environment: { ...more, AWS_REGION: 'sa-east-1' }, addressing: 'host' });
  expect(asked).toEqual(['localhost/shop eu-west-1', 'shop.localhost/ sa-east-1']);
});

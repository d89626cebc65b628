// @module-tag ci

import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { RECORD_BYTES_MAX } from '../../node/runtime/limits.ts';
import type { BackupObject } from '../../ports/backup-target.ts';
import { S3Target } from './s3-target.ts';

const SECRETS = { secretAccessKey: 'sEcReT', sessionToken: 'tOkEn' };
let server: Server;
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

/** A target whose server responds like this. */
async function answering(respond: (request: IncomingMessage, response: ServerResponse) => void): Promise<S3Target> {
  server = createServer(respond).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return connect();
}

function connect(options: { readonly responseMsMax?: number; readonly prefix?: string } = {}): S3Target {
  return new S3Target({
    bucket: 'bucket',
    prefix: 'a/',
    region: 'us-east-1',
    endpoint: new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
    credentials: async () => ({ accessKeyId: 'id', ...SECRETS }),
    ...options,
  });
}

async function listed(target: S3Target): Promise<readonly BackupObject[]> {
  const objects: BackupObject[] = [];
  for await (const object of target.list('')) objects.push(object);
  return objects;
}

const failure = (code: string): string => `<?xml version="1.0"?><Error><Code>${code}</Code></Error>`;
const page = (contents: string): string => `<ListBucketResult>${contents}</ListBucketResult>`;
const object = (key: string): string => `<Contents><Key>${key}</Key><Size>3</Size></Contents>`;

it('repeats a request after passing failures, with growing pauses', async () => {
  const times: number[] = [];
  const responses = [503, 429, 500, 200];
  const target = await answering((_, response) => {
    times.push(performance.now());
    response.writeHead(responses[times.length - 1]!).end('content');
  });
  expect(Buffer.from(await target.read('b')).toString()).toBe('content');
  // The shortest possible pauses.
  expect(times.slice(1).map((time, at) => time - times[at]! > 95 * 2 ** at)).toEqual([true, true, true]);
});

it('gives up after five tries, also with a server that is silent or stalls during a response', async () => {
  const tries = { slow: 0, silent: 0, stopping: 0 };
  const target = await answering((request, response) => {
    const name = request.url?.split(/[/?]/)[3] as keyof typeof tries;
    tries[name]++;
    if (name === 'slow') response.writeHead(503).end(failure('SlowDown'));
    if (name === 'stopping') response.write('begin');
  });
  const expected = {
    slow: 'keeps responding with an error (503 SlowDown).',
    silent: '(the S3 server did not respond in time).',
    stopping: '(the S3 server did not respond in time).',
  };
  const withShortTimeout = connect({ responseMsMax: 100 });
  await Promise.all(
    Object.entries(expected).map(([name, message]) =>
      expect((name === 'slow' ? target : withShortTimeout).read(name)).rejects.toMatchObject({
        problem: 'UNREACHABLE',
        message: expect.stringContaining(message),
      }),
    ),
  );
  expect(tries).toEqual({ slow: 5, silent: 5, stopping: 5 });
});

it('reads an object with the largest possible record', async () => {
  const bytes = RECORD_BYTES_MAX + 9 * 1024 * 1024;
  const target = await answering((_, response) => response.end(Buffer.alloc(bytes)));
  expect((await target.read('b')).length).toBe(bytes);
});

it('rejects an endless response', async () => {
  const target = await answering((_, response) => {
    const piece = Buffer.alloc(1024 * 1024);
    const more = (): void => {
      while (!response.destroyed && response.write(piece));
    };
    response.writeHead(200, { 'content-length': 1024 ** 4 }).on('drain', more);
    more();
  });
  await expect(target.read('b')).rejects.toMatchObject({ problem: 'INVALID' });
});

it('follows no redirect, but signs for the region that the bucket names', async () => {
  const asked: string[] = [];
  const target = await answering(({ url, headers }, response) => {
    const region = /\/([\w-]+)\/s3\//.exec(headers.authorization ?? '')?.[1];
    asked.push(`${region} ${url}`);
    if (region === 'eu-west-1') response.end('content');
    else
      response
        .writeHead(301, { location: '/elsewhere', 'x-amz-bucket-region': 'eu-west-1' })
        .end(failure('PermanentRedirect'));
  });
  await target.read('b');
  await target.read('c');
  expect(asked).toEqual(['us-east-1 /bucket/a/b', 'eu-west-1 /bucket/a/b', 'eu-west-1 /bucket/a/c']);
});

it('sends a prefix as it is signed', async () => {
  const asked: unknown[] = [];
  await answering(({ url }, response) => {
    asked.push(url);
    response.end(page(''));
  });
  const target = connect({ prefix: "(it's)!*/" });
  await target.read('b');
  await listed(target);
  expect(asked).toEqual(['/bucket/%28it%27s%29%21%2A/b', '/bucket?list-type=2&prefix=%28it%27s%29%21%2A%2F']);
});

it('takes no other page for an empty list', async () => {
  const pages = ['<html>Welcome</html>', page(`<IsTruncated>true</IsTruncated>${object('a/b')}`)];
  const target = await answering((_, response) => response.end(pages.shift()));
  for (let time = 0; time < 2; time++)
    await expect(listed(target)).rejects.toMatchObject({
      problem: 'INVALID',
      message: expect.stringContaining('does not respond like S3. Check the endpoint.'),
    });
});

it('reads entities in lists, and leaves out what is no object of a backup', async () => {
  const tokens: (string | null)[] = [];
  const target = await answering((request, response) => {
    const token = new URL(request.url!, 'http://localhost').searchParams.get('continuation-token');
    tokens.push(token);
    const isTruncated =
      '<IsTruncated>true</IsTruncated><NextContinuationToken>1&amp;2+&#x33;&#52;</NextContinuationToken>';
    response.end(page(token ? object('a/b') : `${isTruncated}${object('a/c')}${object('a/')}${object('a/d&lt;')}`));
  });
  expect(await listed(target)).toEqual([
    { name: 'b', bytes: 3 },
    { name: 'c', bytes: 3 },
  ]);
  expect(tokens).toEqual([null, '1&2+34']);
});

it.each([400, 501])('writes to storage that rejects conditional writes with %i', async (status) => {
  const conditions: (string | undefined)[] = [];
  const target = await answering((request, response) => {
    const condition = request.headers['if-none-match'];
    conditions.push(condition);
    request
      .resume()
      .on('end', () => response.writeHead(condition ? status : 200).end(condition && failure('NotImplemented')));
  });
  await target.write('b', new Uint8Array(3));
  await target.write('c', new Uint8Array(3));
  expect(conditions).toEqual(['*', undefined, undefined]);
});

it('says why the storage rejects a request, without secrets', async () => {
  const responses = [
    [403, 'AccessDenied', 'DENIED'],
    [400, 'ExpiredToken', 'DENIED'],
    [403, 'RequestTimeTooSkewed', 'DENIED'],
    [403, 'QuotaExceeded', 'FULL'],
    [507, 'XMinioStorageFull', 'FULL'],
    [404, 'NoSuchBucket', 'INVALID'],
    [404, 'NoSuchKey', 'NOT_FOUND'],
    [404, '', 'INVALID'],
    [400, 'InvalidRequest', 'INVALID'],
  ] as const;
  const left = [...responses];
  const target = await answering((_, response) => {
    const [status, code] = left.shift()!;
    response.writeHead(status).end(failure(code));
  });
  for (const [, code, problem] of responses) {
    const error = await target.read('b').catch((thrown) => thrown);
    expect(error, code).toMatchObject({ problem });
    expect(error.message).not.toMatch(/sEcReT|tOkEn/);
  }
});

it.each([
  [429, ''],
  [400, 'BadDigest'],
])('repeats a write after %i %s, and accepts that the object is there by then', async (status, code) => {
  const digests: unknown[] = [];
  const target = await answering((request, response) => {
    digests.push(request.headers['content-md5']);
    request.resume().on('end', () => response.writeHead(digests.length === 1 ? status : 412).end(failure(code)));
  });
  await target.write('b', Buffer.from('abc'));
  expect(digests).toEqual(['kAFQmDzST7DWlj99KOF/cg==', 'kAFQmDzST7DWlj99KOF/cg==']);
});

it('tells an object that is missing from one that it may not see or remove', async () => {
  const target = await answering(({ url }, response) => {
    const status = Number(url?.slice(-3));
    response.writeHead(status).end(failure(status === 404 ? 'NoSuchKey' : ''));
  });
  expect([await target.has('200'), await target.has('404'), await target.remove('404')]).toEqual([
    true,
    false,
    undefined,
  ]);
  await expect(target.has('403')).rejects.toMatchObject({ problem: 'DENIED' });
  await expect(target.remove('403')).rejects.toMatchObject({ problem: 'DENIED' });
});

it.each(['read', 'has', 'write', 'remove'] as const)('%s rejects a name that leads out of the prefix', async (call) => {
  const target = await answering((_, response) => response.end());
  await expect(target[call]('../b', new Uint8Array())).rejects.toMatchObject({ problem: 'INVALID' });
});

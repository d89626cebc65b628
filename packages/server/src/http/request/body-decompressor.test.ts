import type { IncomingMessage } from 'node:http';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { ThreadedCompressor } from '../../adapters/compression/threaded-compressor.ts';
import { RequestBodyBudget } from '../connection/client-memory.ts';
import { openHttp } from '../http.testing.ts';
import { BodyDecompressor } from './body-decompressor.ts';

const KIB = 1024;

describe('compressed bodies', () => {
  it.each([
    ['short', 100 * KIB],
    ['large', 400 * KIB],
  ])('count as what they contain until they get a response: %s ones', async (_size, bytes) => {
    // A client may use half of it: enough for two bodies, but not for three.
    const opened = await openHttp({ limits: { requestBodiesBytesMax: 4.5 * bytes } });
    const headers = { 'content-type': 'text/plain', 'content-encoding': 'gzip' };
    const payload = gzipSync(Buffer.alloc(bytes, 'a'));
    const put = async (key: string) => (await opened.call('PUT', `/kv/${key}`, { headers, payload })).statusCode;
    const { promise, resolve } = Promise.withResolvers<void>();
    opened.node.gate = promise;
    const waiting = [put('a'), put('b')];
    await expect.poll(() => opened.node.calls.length).toBe(2);
    expect(await put('c')).toBe(429);
    resolve();
    expect([...(await Promise.all(waiting)), await put('c'), await put('d'), await put('e')]).toEqual(
      Array(5).fill(201),
    );
  });
});

it.each([
  ['of the largest size', gzipSync('x'.repeat(100)), { length: 100 }],
  ['of one byte more', gzipSync('x'.repeat(101)), { code: 'VALUE_TOO_LARGE' }],
  ['that is cut short', gzipSync('x').subarray(0, -8), { code: 'INVALID_BODY' }],
])('judges a body by its content: one %s', async (_what, bytes, outcome) => {
  const expansions = new BodyDecompressor(new ThreadedCompressor(), new RequestBodyBudget(KIB, () => 'client'));
  const content = expansions.decompress({ socket: {} } as IncomingMessage, bytes, 'gzip', 100);
  expect(
    await content.then(
      ({ length }) => ({ length }),
      (error: unknown) => error,
    ),
  ).toMatchObject(outcome);
});

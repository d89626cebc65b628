// @module-tag ci

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { RedisCache } from '@meridian/server/adapters/redis/redis-cache';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { readTlsFiles } from '@meridian/server/adapters/system/tls-files';
import { parseRedisUrl } from '@meridian/server/config/redis-url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Authority, type Certificate } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { RedisServerProcess } from '../support/redis/redis.ts';
import { systemRandom } from '../support/system-random.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
let authority: Authority;
let own: Certificate;
let shown: Certificate;
let server: RedisServerProcess;
/** The port that requires a client certificate. */
let tlsPort: number;

beforeAll(async () => {
  authority = new Authority(directory);
  own = authority.issue('server', 'DNS:localhost,IP:127.0.0.1');
  shown = authority.issue('node');
  const port = await freeBasePort(2);
  tlsPort = port + 1;
  const files = ['--tls-cert-file', own.certificate, '--tls-key-file', own.key];
  const tls = ['--tls-port', String(tlsPort), '--tls-auth-clients', 'yes'];
  const settings = [...tls, ...files, '--tls-ca-cert-file', authority.rootCertificate];
  server = await RedisServerProcess.start({ settings }, port);
});
afterAll(async () => {
  await server?.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** Returns `ready`, or the first error message. */
async function outcome(url: string): Promise<string> {
  const settings = parseRedisUrl(url);
  const options = { ...settings, tls: readTlsFiles(settings), clock: systemClock, random: systemRandom };
  const cache = new RedisCache(options);
  const probe = () =>
    cache.probe().then(
      () => 'ready',
      (error: unknown) => (error as Error).message.replace('not connected yet', ''),
    );
  const result = await eventually(async () => (await probe()) || undefined, { what: 'an outcome', everyMs: 20 });
  await cache.close();
  return result;
}

describe('a Redis behind TLS', () => {
  const trusted = () => `sslrootcert=${authority.rootCertificate}`;
  const certified = () => `sslcert=${shown.certificate}&sslkey=${shown.key}`;

  it('is used only if both sides trust the certificate of the other', async () => {
    expect(await outcome(`rediss://127.0.0.1:${tlsPort}?${trusted()}&${certified()}`)).toBe('ready');
    expect(await outcome(`rediss://127.0.0.1:${tlsPort}?${certified()}`)).toMatch(/UNABLE_TO_VERIFY|SELF_SIGNED/);
    expect(await outcome(`rediss://127.0.0.1:${tlsPort}?${trusted()}`)).not.toBe('ready');
  });

  it.each(['rediss', 'rediss+cluster'])('gets the host name over %s://, unless it is an IP address', async (scheme) => {
    const names: (string | undefined)[] = [];
    const files = { cert: readFileSync(own.certificate), key: readFileSync(own.key) };
    const front = createServer(files, (near) => {
      names.push(near.servername || undefined);
      const far = connect(server.port, '127.0.0.1');
      near.pipe(far).pipe(near);
      for (const socket of [near, far]) socket.on('error', () => undefined);
    });
    await new Promise<void>((resolve) => front.listen(0, '127.0.0.1', resolve));
    const { port } = front.address() as { port: number };
    // This Redis is not a cluster, so the cluster client gets an error.
    const reached = scheme === 'rediss' ? 'ready' : expect.any(String);
    for (const host of ['localhost', '127.0.0.1'])
      expect(await outcome(`${scheme}://${host}:${port}?${trusted()}`)).toEqual(reached);
    expect([...new Set(names)]).toEqual(['localhost', undefined]);
    front.close();
  });
});

// @module-tag ci

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { connect } from 'node:tls';
import { MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { REDIS_PORT_OFFSET } from '../support/demo.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { MeridianProcess } from '../support/meridian-process.ts';
import { RespClient } from '../support/redis/resp-client.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

let directory: string;
let demo: MeridianProcess;
let basePort: number;
/** What the demo prints to try, without the comments. */
let commands: readonly string[];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-secure-'));
  // The printed commands run `bin/meridian`, as in a checkout.
  symlinkSync(resolve(import.meta.dirname, '../../bin'), join(directory, 'bin'));
  basePort = await freeBasePort(2, 1_000, REDIS_PORT_OFFSET);
  const args = ['demo', '--secure', '--no-wan', '--regions', 'us-east,eu-central', '--base-port', String(basePort)];
  demo = new MeridianProcess(args, { folder: directory });
  await demo.waitFor('ready', () => demo.stdout.includes('ready'));
  commands = demo.stdout.filter((line) => /^(?:export|bin\/meridian|curl) /.test(line));
});
afterAll(async () => {
  await demo.stop();
  rmSync(directory, { recursive: true, force: true });
});

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Runs one printed command in a shell, after the printed `export` lines. */
function run(pattern: RegExp): Promise<Ran> {
  const command = commands.find((line) => pattern.test(line)) ?? expect.unreachable(`no command has ${pattern}`);
  const script = [...commands.filter((line) => line.startsWith('export ')), command].join('\n');
  return new Promise((done) => {
    execFile('sh', ['-c', script], { cwd: directory }, (error, out, err) => {
      done({ code: Number(error?.code ?? 0), out, err });
    });
  });
}

describe('demo --secure', () => {
  it('prints commands that work, and one that is rejected', async () => {
    requireSystemPackage('curl');
    expect(await run(/put hello world/)).toMatchObject({ code: 0 });
    await eventually(async () => (await run(/get hello/)).out === 'world', { what: 'the value in the other region' });
    expect((await run(/^curl /)).out).toContain('"value":"world"');
    const rejected = await run(/put hello moon/);
    expect(rejected).toMatchObject({ code: 1, err: expect.stringContaining('(FORBIDDEN)') });
  });

  it('rejects requests without a token or TLS, and certificates that the client does not know', async () => {
    const endpoint = `https://127.0.0.1:${basePort}`;
    const ca = readFileSync(join(directory, '.meridian/demo/tls/ca.pem'), 'utf8');
    await expect(new MeridianClient({ endpoint, ca }).get('hello')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
    await expect(new MeridianClient({ endpoint }).get('hello')).rejects.toThrow(endpoint);
    await expect(new MeridianClient({ endpoint: `http://127.0.0.1:${basePort}` }).get('hello')).rejects.toThrow();
  });

  it('uses TLS between its regions', async () => {
    const read = (file: string) => readFileSync(join(directory, '.meridian/demo/tls', file));
    const [ca, cert, key] = ['ca.pem', 'us-east-1.pem', 'us-east-1.key'].map(read);
    const socket = connect({ host: '127.0.0.1', port: basePort + 1_001, ca, cert, key });
    await once(socket, 'secureConnect');
    expect([socket.authorized, socket.getPeerCertificate().subject.CN]).toEqual([true, 'eu-central-1']);
    socket.destroy();
  });
});

it('takes clients of Redis only with TLS and a token', async () => {
  const port = basePort + REDIS_PORT_OFFSET;
  const read = (file: string) => readFileSync(join(directory, '.meridian/demo', file), 'utf8');
  const client = new RespClient(connect({ host: '127.0.0.1', port, ca: read('tls/ca.pem') }));
  expect(await client.pipeline('GET a', `AUTH ${read('reader.token').trim()}`, 'GET a', 'SET a 1')).toEqual([
    expect.stringContaining('-NOAUTH'),
    '+OK',
    null,
    expect.stringContaining('-NOPERM'),
  ]);
  expect(await new RespClient(port).send('PING')).toContain('only accepts TLS');
});

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import http, { type RequestListener } from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Authority } from '../../../../test/support/certificates.ts';
import { checkHealth } from './health-check.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-health-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

const liveButNotReady: RequestListener = ({ url }, response) =>
  response.writeHead(url === '/health/live' ? 200 : 503).end();
const check = (env: Record<string, string>, probe = 'live') => checkHealth(probe, { env, workingDirectory: directory });

async function portOf(server: http.Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

function writeCluster(...ports: number[]): void {
  const nodes = ports.map((port, at) => ({ name: `us-${at + 1}`, http: `127.0.0.1:${port}` }));
  writeFileSync(join(directory, 'cluster.yaml'), JSON.stringify({ regions: [{ nodes }] }));
}

describe('the health check of a container', () => {
  it('asks its own node, and fails unless that returns 200', async () => {
    writeCluster(0, await portOf(http.createServer(liveButNotReady)));
    await check({ MERIDIAN_NODE: 'us-2' });
    await expect(check({ MERIDIAN_NODE: 'us-2' }, 'ready')).rejects.toThrow('/health/ready responded with status 503');
    await expect(check({ MERIDIAN_NODE: 'us-3' })).rejects.toThrow("has no node 'us-3'");
    await expect(check({})).rejects.toThrow('Set MERIDIAN_NODE');
  });

  it('runs as the script in deploy/, which is not type-checked', async () => {
    writeCluster(await portOf(http.createServer(liveButNotReady)));
    const script = join(import.meta.dirname, '../../../../deploy/health-check.mjs');
    const run = (probe: string) => promisify(execFile)(process.execPath, [script, probe], { cwd: directory, env: {} });
    await run('live');
    await expect(run('ready')).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('status 503') });
  });

  it('needs no name for the only node, and asks where that listens', async () => {
    writeCluster(0);
    await check({ MERIDIAN_HTTP_LISTEN: `0.0.0.0:${await portOf(http.createServer(liveButNotReady))}` });
  });

  it('uses TLS if the HTTP port does', async () => {
    const { certificate, key } = new Authority(directory).issue('us-1', 'DNS:us.example');
    writeFileSync(join(directory, 'meridian.yaml'), `tls-certificate-file: ${certificate}\ntls-key-file: ${key}\n`);
    const pair = { cert: readFileSync(certificate), key: readFileSync(key) };
    writeCluster(await portOf(https.createServer(pair, liveButNotReady)));
    await check({});
    writeCluster(await portOf(http.createServer(liveButNotReady)));
    await check({ MERIDIAN_HTTP_TLS: 'off' });
  });
});

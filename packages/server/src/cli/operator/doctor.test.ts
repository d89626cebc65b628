import { readFileSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseClusterFile } from '../../config/cluster-file.ts';
import { digestOfSecrets } from '../../config/file-digests.ts';
import { clusterFileOf, directoryWith, listening } from '../fixtures.testing.ts';
import { type Reply, ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
const SECRET = 'sixteen bytes of secret';

function responseAt(path: string, reply: Reply): void {
  node.intercept = (_method, { pathname }) => (pathname === path ? reply : undefined);
}

describe('meridian doctor', () => {
  it('does not fail for suggestions, and writes a private report', async () => {
    const directory = directoryWith();
    const { code, out } = await node.run('doctor --report report.json', { folder: directory });
    expect([code, out]).toEqual([0, expect.stringContaining('\n0 problems, ')]);
    expect(out).not.toContain('without TLS');
    expect(JSON.parse(readFileSync(join(directory, 'report.json'), 'utf8'))).toMatchObject({
      nodes: [{ name: 'us-east-1' }],
    });
    expect(statSync(join(directory, 'report.json')).mode & 0o777).toBe(0o600);
  });

  it.each([
    ['/admin/machine', 403, 1, 'us-east-1 was not checked'],
    ['/admin/layout', 403, 1, 'the layout cannot be read'],
  ])('goes on if %s returns %i', async (path, status, code, text) => {
    responseAt(path, { status, body: { code: 'REFUSED' } });
    expect(await node.run('doctor')).toMatchObject({ code, out: expect.stringContaining(text) });
  });

  it('suggests more nodes for a machine with a saturated node and idle cores', async () => {
    const cpu = { cores: 16, idleCores: 14.5, busyShare: 0.97 };
    responseAt('/admin/machine', { status: 200, body: { clockMs: Date.now(), cpu } });
    expect(await node.run('doctor')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/cpu +us-east-1 is CPU-bound.*add-node us-east\/\S+ --nodes-per-host 9\n/s),
    });
  });

  it('fails unless the test alert is delivered', async () => {
    expect(await node.run('doctor --test-alert')).toMatchObject({
      code: 1,
      out: expect.stringContaining('not delivered'),
    });
    responseAt('/admin/test-alert', { status: 200, body: { problem: null } });
    expect(await node.run('doctor --test-alert')).toMatchObject({
      code: 0,
      out: expect.not.stringContaining('no webhook'),
    });
  });

  it('compares the nodes with the files in the directory of their own cluster', async () => {
    const text = clusterFileOf(node.address);
    const files = { ...parseClusterFile('cluster.yaml', text).digests, secret: digestOfSecrets([Buffer.from(SECRET)]) };
    responseAt('/admin/machine', { status: 200, body: { clockMs: Date.now(), files } });
    const said = async (cluster: string, secret = SECRET) =>
      (await node.run('doctor', { folder: directoryWith({ 'cluster.yaml': cluster, 'cluster.secret': secret }) })).out;
    expect(await said(text)).toContain('all nodes agree with the configuration in this directory');
    expect(await said(text, `sign-with: ${SECRET}\naccept: ${SECRET}2`)).toContain('the cluster secret in use');
    expect(await said(text.replace('9001', '9002'))).toContain("the cluster's layout differs");
    expect(await said('cluster: shop')).toMatch(/○ files .*is missing/);
    expect(await said(clusterFileOf(await silentNode()))).not.toMatch(/^. files/m);
  });
});

const silentNode = () => listening(createServer((socket) => socket.on('data', () => socket.destroy())));

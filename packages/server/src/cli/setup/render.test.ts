// @module-tag ci

import { X509Certificate } from 'node:crypto';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readClusterFile } from '../../config/cluster-file.ts';
import { runCommand } from '../command-line.testing.ts';

let directory: string;
const read = (name: string) => readFileSync(join(directory, name), 'utf8');
const edit = (from: string | RegExp, to: string) =>
  writeFileSync(join(directory, 'cluster.yaml'), read('cluster.yaml').replace(from, to));
const run = (...words: string[]) => runCommand(words, { folder: directory });
const render = async () => JSON.parse((await run('render', '--json')).out) as { written: string[]; notes: string[] };
const regions = () => readClusterFile(join(directory, 'cluster.yaml')).regions;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-render-'));
  await run('init', ...['us=us.example', 'us=us2.example', 'mars=mars.example'].flatMap((host) => ['--host', host]));
});
afterEach(() => rmSync(directory, { recursive: true }));

describe('meridian render', () => {
  it('changes nothing in a directory that is up to date, and needs no key of the root for that', async () => {
    rmSync(join(directory, 'ca.key'));
    expect(await render()).toEqual({ written: [], notes: [], installFlags: [] });
    edit(/us\.example/g, 'new.example');
    expect((await run('render')).err).toContain('ca.key: there is no such file, and us-1 needs a new certificate');
    expect(read('nodes/us-2/cluster.yaml')).toContain('us.example');
  });

  it('gives every node a new secret, and the files that the cluster file names', async () => {
    writeFileSync(join(directory, 'cluster.secret'), 'another secret of sixteen bytes');
    writeFileSync(join(directory, 'cart.token'), 'a token');
    edit('  tokens:\n', '  tokens:\n    - { name: cart, tokenFile: ./cart.token, roles: [reader] }\n');
    await render();
    for (const file of ['cluster.secret', 'cart.token', 'cluster.yaml']) {
      expect(read(`nodes/mars-1/${file}`)).toBe(read(file));
      expect(statSync(join(directory, 'nodes/mars-1', file)).mode & 0o777).toBe(0o600);
    }
    expect(read('nodes/mars-1/install.sh')).toContain('cart.token');
  });

  it('prints the flags that install.sh needs for the change', async () => {
    writeFileSync(join(directory, 'cluster.secret'), 'another secret of sixteen bytes');
    expect((await run('render')).err).toContain('us-1/install.sh --restart --replace-secrets &&');
    writeFileSync(join(directory, 'cart.token'), 'a token');
    edit('  tokens:\n', '  tokens:\n    - { name: cart, tokenFile: ./cart.token, roles: [reader] }\n');
    expect((await run('render')).err).toContain('us-1/install.sh --restart &&');
  });

  it('prints a command for each machine that restarts its node, if an upgrade has changed the unit', async () => {
    const unit = readdirSync(join(directory, 'nodes/us-1')).find((name) => name.endsWith('.service'));
    writeFileSync(join(directory, `nodes/us-1/${unit}`), '[Unit]');
    expect((await run('render')).err.match(/^ {2}scp .*install\.sh --restart /gm)).toHaveLength(3);
  });

  it('lets install.sh create the directories of backups, if the service can write there', async () => {
    expect(read('nodes/us-1/install.sh')).not.toContain('for folder in');
    const urls = ['file:///srv/our%20backups', '/mnt/b', 's3://bucket/b', 'file:///home/b'];
    const targets = urls.map((url, at) => ({ name: `b${at}`, url }));
    appendFileSync(join(directory, 'cluster.yaml'), `backup: ${JSON.stringify({ targets })}\n`);
    await render();
    expect(read('nodes/us-1/install.sh')).toContain("for folder in '/srv/our backups' /mnt/b; do");
  });

  it('makes each unit wait for the volume of its store, unless that is a database', async () => {
    edit('./data/us-2', '"/mnt/100% ssd"');
    edit('./data/mars-1', 'postgres://app@db.example/shop');
    await render();
    const { cluster } = readClusterFile(join(directory, 'cluster.yaml'));
    const unitOf = (node: string) => read(`nodes/${node}/meridian-${cluster}-${node}.service`);
    expect(unitOf('us-1')).toContain(`RequiresMountsFor="/var/lib/meridian/${cluster}/us-1/data/us-1"`);
    expect(unitOf('us-2')).toContain('RequiresMountsFor="/mnt/100%% ssd"');
    expect(unitOf('mars-1')).not.toContain('RequiresMountsFor');
  });

  it('follows a node to a new address, and keeps its key and its own settings', async () => {
    const key = read('nodes/us-1/node.key');
    appendFileSync(join(directory, 'nodes/us-1/meridian.yaml'), 'log-level: debug\n');
    edit('us.example:8001', '"[2001:db8::1]:8005"');
    edit('us.example:9001', '"[2001:db8::1]:9005"');
    await render();
    expect(new X509Certificate(read('nodes/us-1/node.pem')).checkIP('2001:db8::1')).toBeDefined();
    expect(read('nodes/us-1/node.key')).toBe(key);
    expect(read('nodes/us-1/meridian.yaml')).toMatch(/\[::\]:8005.*\[::\]:9005.*log-level: debug/s);
    expect(read('meridian.yaml')).toContain('https://[2001:db8::1]:8005');
    expect((await render()).written).toEqual([]);
  });

  it('records the stores that leave, join or change their capacity', async () => {
    edit(
      /name: us-2, http: \S+ peer: \S+ store: \S+/,
      'name: us-3, http: us3.example:8001, peer: us3.example:9001, store: ./data/us-3',
    );
    edit('name: mars-1,', 'name: mars-1, capacity: 2,');
    expect((await render()).notes).toEqual([expect.stringContaining('has no node us-2')]);
    expect(regions()).toMatchObject([
      { nodes: [{ joined: 1 }, { name: 'us-3', joined: 2 }], formerStores: [{ name: 'us-2', joined: 1, left: 2 }] },
      { nodes: [{ capacity: 2, joined: 2 }], formerStores: [{ name: 'mars-1', capacity: 1, left: 2 }] },
    ]);
    expect((await render()).written).toEqual([]);
  });

  it('leaves no trace of a removal that is taken back', async () => {
    const before = read('cluster.yaml');
    edit(/.*name: us-2.*\n/, '');
    await render();
    expect(read('cluster.yaml')).toContain('formerStores');
    writeFileSync(join(directory, 'cluster.yaml'), before);
    await render();
    expect([read('cluster.yaml'), read('nodes/us-1/cluster.yaml')]).toEqual([before, before]);
  });

  it('leaves no trace of a node that was added by mistake', async () => {
    const before = read('cluster.yaml');
    await run('add-node', 'us=us3.example');
    expect(read('nodes/us-1/cluster.yaml')).toContain('us3.example');
    writeFileSync(join(directory, 'cluster.yaml'), before);
    await render();
    await render();
    expect([read('cluster.yaml'), read('nodes/us-1/cluster.yaml')]).toEqual([before, before]);
  });
});

describe('meridian init --host', () => {
  it('knows where the usual regions are, and guesses no place for others', () => {
    expect(regions()).toMatchObject([
      { latitude: 38.91, longitude: -77.04 },
      { latitude: 0, longitude: 0 },
    ]);
  });

  it.each(['file:///home/ada/backups', '/tmp/backups', 'file:///etc'])(
    'rejects the backup directory %s',
    async (url) => {
      const { code, err } = await run('init', 'other', '--host', 'us=us.example', '--backup', url);
      expect([code, err]).toEqual([2, expect.stringContaining('the systemd unit keeps a node from writing below')]);
    },
  );
});

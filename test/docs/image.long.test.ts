// @module-tag release/operations

import { once } from 'node:events';
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { writePrivateFile } from '@meridian/server/config/private-file';
import { makeSecret } from '@meridian/server/config/secret-file';
import { newToken } from '@meridian/server/config/token-file';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Authority } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { healthChecks, image, probedPaths, read, root } from './deployment-files.ts';
import { environmentOf } from './dockerfile.ts';
import { PlayedImage } from './played-image.ts';

describe('the image, its steps played as plain processes', () => {
  const played = new PlayedImage(root);
  const tokenFile = played.path('/etc/meridian/admin-token');
  let address = '';
  const environment = { MERIDIAN_NODE: 'one' };
  /** Waits before the first health check, because each one starts a process. */
  const listening = async () => {
    const accepts = async () => {
      const [host, port] = address.split(':');
      const socket = connect(Number(port), host);
      await once(socket, 'connect').finally(() => socket.destroy());
      return true;
    };
    await eventually(accepts, { what: 'a node that listens' });
  };

  beforeAll(async () => {
    played.build();
    const port = await freeBasePort(1, 1_000);
    address = `127.0.0.1:${port}`;
    const { MERIDIAN_CLUSTER: file = '' } = environmentOf(image);
    mkdirSync(dirname(played.path(file)), { recursive: true });
    makeSecret(played.path('/etc/meridian/cluster.secret'));
    const store = played.path('/var/lib/meridian/one');
    const nodes = [{ name: 'one', http: address, peer: `127.0.0.1:${port + 1_000}`, store }];
    const regions = [{ name: 'here', latitude: 0, longitude: 0, nodes }];
    writePrivateFile(tokenFile, newToken());
    const access = { tokens: [{ name: 'admin', tokenFile, roles: ['admin'] }] };
    const backup = { targets: [{ name: 'main', url: `file://${played.path('/var/lib/meridian/backup')}` }] };
    const document = { cluster: 'played', secretFile: './cluster.secret', regions, access, backup };
    // JSON is YAML.
    writeFileSync(played.path(file), JSON.stringify(document));
  });
  afterEach(() => played.kill());
  afterAll(() => played.remove());

  it('holds compiled code, and no tests', () => {
    expect(globSync('**/*', { cwd: played.path('/var/cache/meridian') }).length).toBeGreaterThan(100);
    expect(globSync('opt/meridian/{bin,deploy,packages}/**/*.{test,testing}.ts', { cwd: played.root })).toEqual([]);
    expect(existsSync(played.path('/opt/meridian/node_modules/node'))).toBe(false);
  });

  it('has the notices of what it bundles, although Preact is not installed', () => {
    const notices = readFileSync(played.path('/opt/meridian/packages/server/dist/THIRD-PARTY-NOTICES.txt'), 'utf8');
    for (const text of ['\npreact ', 'SmartBear', 'Lua.org']) expect(notices).toContain(text);
  });

  it('says by its health check whether its node answers, serves the console and every path that probes ask for, and stops on SIGTERM', async () => {
    const look = (...words: string[]) => played.run(environment, words.length > 0 ? words : undefined);
    expect(look()).toMatchObject({ code: 1, said: expect.stringContaining('ECONNREFUSED') });
    const node = played.start(environment);
    await listening();
    await eventually(async () => look().code === 0, { what: 'a health check that finds the node', everyMs: 200 });
    for (const { probe, words } of healthChecks()) {
      await eventually(async () => look(...words).code === 0, { what: `a node that is ${probe}`, everyMs: 200 });
    }
    for (const path of ['/console/', ...probedPaths()]) {
      expect([path, (await fetch(`http://${address}${path}`)).status]).toEqual([path, 200]);
    }
    expect(look('node', '/opt/meridian/deploy/health-check.mjs', 'gone')).toMatchObject({
      code: 1,
      said: expect.stringContaining('answered with status 401'),
    });
    const ended = new Promise((done) => node.once('exit', (code, signal) => done({ code, signal })));
    node.kill('SIGTERM');
    expect(await ended).toEqual({ code: 0, signal: null });
    expect(look()).toMatchObject({ code: 1 });
  });

  it('runs the commands of docs/operations/docker.md in a closed cluster', async () => {
    const commands = [...read('docs/operations/docker.md').matchAll(/docker compose exec \w[\w-]+ (meridian .+)/g)];
    const node = played.start(environment);
    // compose.yaml sets these in each container.
    const variables = { MERIDIAN_ENDPOINT: `http://${address}`, MERIDIAN_TOKEN_FILE: tokenFile };
    const run = (more: Readonly<Record<string, string>>, command = '') => played.run(more, ['sh', '-c', command]);
    await listening();
    await eventually(async () => run(variables, 'meridian status').code === 0, { what: 'a node', everyMs: 200 });
    expect(run({ ...variables, MERIDIAN_TOKEN_FILE: '' }, 'meridian put cart 1').said).toContain('UNAUTHENTICATED');
    const ran = commands.map(([, command]) => run(variables, command));
    expect(ran.filter(({ code }) => code !== 0)).toEqual([]);
    expect(ran[2]?.said).toBe('{"items":1}');
    expect(ran.at(-1)?.said).toContain('The backup restores: 1 key');
    const ended = new Promise((done) => node.once('exit', done));
    node.kill('SIGTERM');
    await ended;
  });

  it('finds a node with TLS too', async () => {
    const { certificate, key } = new Authority(played.root).issue('one', 'DNS:one.example');
    const files = { MERIDIAN_TLS_CERTIFICATE_FILE: certificate, MERIDIAN_TLS_KEY_FILE: key };
    const node = played.start({ ...environment, ...files });
    const look = () => played.run({ ...environment, ...files });
    await listening();
    await eventually(async () => look().code === 0, { what: 'a health check that finds the node', everyMs: 200 });
    const ended = new Promise((done) => node.once('exit', done));
    node.kill('SIGTERM');
    await ended;
    expect(look()).toMatchObject({ code: 1, said: expect.stringContaining('ECONNREFUSED') });
  });

  it('has the command line, which names what is wrong', () => {
    expect(played.run({}, ['meridian', '--version'])).toMatchObject({ code: 0 });
    const unknown = played.run({ MERIDIAN_NODE: 'two' }, ['node', '/opt/meridian/deploy/health-check.mjs']);
    expect(unknown).toMatchObject({ code: 1, said: expect.stringContaining("has no node 'two'") });
  });
});

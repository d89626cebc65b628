// @module-tag release/containers

import { chownSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseClusterFile } from '@meridian/server/config/cluster-file';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import { createSecretFile } from '@meridian/server/config/secret-file';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { filesOf, imageUser, mountsOf, nodesOf, probedPaths, read } from '../docs/deployment-files.ts';
import { Authority } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { Section } from '../support/manual.ts';
import { BUILDKIT, Engine } from './engine.ts';

const engine = new Engine();
const [build = '', runOneNode = ''] = new Section('operations/containers.md', 'The image').blocks('sh');

beforeAll(async () => {
  await engine.start('node');
  await engine.run(build, BUILDKIT);
});
afterAll(() => engine.remove());

describe('the image', () => {
  const inImage = (script: string) => engine.run('docker run --rm --entrypoint sh meridian -ec "$script"', { script });

  it('has compiled code and the notices of what it bundles, and no tests', async () => {
    expect(await inImage('find /var/cache/meridian -type f')).not.toBe('');
    expect(await inImage('find /opt/meridian/packages -name "*.test.ts" -o -name "*.testing.ts"')).toBe('');
    const notices = await inImage('cat /opt/meridian/packages/server/dist/THIRD-PARTY-NOTICES.txt');
    for (const text of ['\npreact ', 'SmartBear', 'Lua.org']) expect(notices).toContain(text);
  });

  it('has the command line', async () => {
    expect(await engine.run('docker run --rm meridian --version')).toContain(JSON.parse(read('package.json')).version);
  });

  it('runs as another user, who may write to its working directory as a member of group 0', async () => {
    expect(await engine.run('docker run --rm --user 12345:0 meridian secret one.secret && echo made')).toContain(
      'made',
    );
    expect(await engine.run('docker run --rm --user 12345:12345 meridian status 2>&1 || true')).not.toContain('EACCES');
  });
});

describe('one node on an embedded store', () => {
  const inspect = (field: string) => engine.run(`docker inspect --format '{{.State.${field}}}' us-1`);
  const untilHealthy = () => eventually(async () => (await inspect('Health.Status')) === 'healthy', { what: 'health' });

  beforeAll(() => {
    const nodes = [{ name: 'us-1', http: '127.0.0.1:8001', peer: '127.0.0.1:9001', store: '/var/lib/meridian/us-1' }];
    const regions = [{ name: 'us', latitude: 0, longitude: 0, nodes }];
    // JSON is YAML.
    const cluster = JSON.stringify({ cluster: 'one', secretFile: './cluster.secret', regions });
    writeFileSync(join(engine.clone, 'cluster.yaml'), cluster);
    createSecretFile(join(engine.clone, 'cluster.secret'));
    for (const name of ['cluster.yaml', 'cluster.secret']) chownSync(join(engine.clone, name), imageUser, imageUser);
  });
  afterEach(() => engine.run('docker rm --force us-1'));

  it('serves the console and every path that probes ask for, stops gracefully, and keeps its data', async () => {
    await engine.run(runOneNode);
    await untilHealthy();
    await engine.run('docker exec us-1 meridian put cart tea');
    for (const path of ['/console/', ...probedPaths()]) await engine.run(`curl -fsS http://127.0.0.1:8001${path}`);
    await engine.run('docker stop us-1');
    expect(await inspect('ExitCode')).toBe('0');
    await engine.run(`docker rm us-1; ${runOneNode}`);
    await untilHealthy();
    expect(await engine.run('docker exec us-1 meridian get cart')).toContain('tea');
  });

  it.each([0, 0.1, 0.5])('ends without being killed if it is stopped %s s after its start', async (seconds) => {
    await engine.run(`${runOneNode}sleep ${seconds}; docker stop us-1`);
    expect(['0', '143']).toContain(await inspect('ExitCode'));
  });

  it('has a health check that speaks TLS, and says why it fails', async () => {
    const { certificate, key } = new Authority(engine.clone).issue('us-1', 'DNS:us-1.example');
    for (const file of [certificate, key]) chownSync(file, imageUser, imageUser);
    const files = `-v ${certificate}:/node.pem -v ${key}:/node.key`;
    const variables = '-e MERIDIAN_TLS_CERTIFICATE_FILE=/node.pem -e MERIDIAN_TLS_KEY_FILE=/node.key';
    await engine.run(runOneNode.replace('docker run', `docker run ${files} ${variables}`));
    await untilHealthy();
    const check = (variable: string, probe = 'live') =>
      engine.run(`docker exec -e ${variable} us-1 node /opt/meridian/deploy/health-check.mjs ${probe}`);
    await expect(check('MERIDIAN_NODE=us-1', 'gone')).rejects.toThrow('responded with status 404');
    await expect(check('MERIDIAN_NODE=us-2')).rejects.toThrow("has no node 'us-2'");
    await expect(check('MERIDIAN_HTTP_LISTEN=127.0.0.1:8002')).rejects.toThrow('ECONNREFUSED');
  });
});

describe('the service `secrets` of compose.yaml', () => {
  const file = parseClusterFile('/etc/meridian/cluster.yaml', read('deploy/compose/cluster.yaml'));
  const install = new Section('operations/containers.md', 'Secrets').quoted('docker compose run');
  const textsIn = (directory: string) =>
    Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'utf8')]));

  async function secretsOf(service: string) {
    const volume = mountsOf(service).find(({ target }) => target === '/run/secrets')?.source;
    return textsIn(await engine.run(`docker volume inspect --format '{{.Mountpoint}}' meridian_${volume}`));
  }

  /** Returns all secrets, after checking that each container has just its own, and that all agree. */
  async function start(): Promise<Record<string, string>> {
    await engine.run(install);
    const all: Record<string, string> = {};
    for (const node of nodesOf(file)) {
      const own = await secretsOf(node.name);
      expect(new Set(Object.keys(own).map((name) => `/run/secrets/${name}`))).toEqual(new Set(filesOf(file, node)));
      expect({ ...all, ...own }).toMatchObject(all);
      const { host } = parsePostgresUrl(node.store);
      expect(await secretsOf(host)).toEqual({ [host]: own[host] });
      Object.assign(all, own);
    }
    return all;
  }

  async function makeSecrets() {
    await engine.run('deploy/compose/make-secrets');
    return textsIn(join(engine.clone, 'deploy/compose/secrets'));
  }
  const removeAll = () => engine.run('docker compose down --volumes; rm -rf deploy/compose/secrets');
  afterEach(removeAll);

  it('makes secrets that no other cluster has, and keeps them even if a volume is lost', async () => {
    const first = await start();
    await engine.run('docker volume rm meridian_ap-secrets meridian_eu-password');
    expect(await start()).toEqual(first);
    await removeAll();
    expect(new Set([first, await start()].flatMap(Object.values)).size).toBe(10);
  });

  it('keeps those of make-secrets, even if the directory is removed later', async () => {
    const made = await makeSecrets();
    expect(await start()).toEqual(made);
    await engine.run('rm -r deploy/compose/secrets');
    expect(await start()).toEqual(made);
  });

  it('takes a new secret and token, but a new password only without the volume of the old one', async () => {
    const first = await start();
    const made = await makeSecrets();
    expect(await start()).toEqual({ ...first, cluster: made.cluster, 'admin-token': made['admin-token'] });
    expect(await engine.run(`${install} 2>&1`)).toContain('Ignoring deploy/compose/secrets/us-database');
    await engine.run(new Section('operations/containers.md', 'Secrets').quoted('docker volume rm'));
    expect(await start()).toMatchObject({ 'us-database': made['us-database'] });
  });

  it('makes none in place of those that it cannot read', async () => {
    await engine.run('ln -s /outside-the-container deploy/compose/secrets');
    await expect(engine.run(install)).rejects.toThrow('Cannot read deploy/compose/secrets');
    expect(await secretsOf('us-1')).toEqual({});
  });
});

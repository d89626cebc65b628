// @module-tag ci

import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { clientProgram } from '../released/0.12.0/client-program.ts';
import { HTTP_PROGRAM } from '../released/0.12.0/http-program.ts';
import { expectStepsToWork, type Pin } from '../released/breaks.ts';
import { releasedClient } from '../released/program.ts';
import { playRedisSession } from '../released/redis-session.ts';
import { NEWEST, releasedPath, releasedText } from '../released/releases.ts';
import { type SessionStep, sessionSteps } from '../released/shell-session.ts';
import { Authority } from '../support/certificates.ts';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';

const NODE = 'us-1';

let cluster: Cluster;
let redisPorts: ReadonlyMap<string, number>;
const IMPORTED_FILES = [
  'export.ndjson',
  'prices.csv',
  'repeated.csv',
  'utf-32.csv',
  'footnotes.csv',
  'cloudflare.json',
  'dynamodb.ndjson',
];

beforeEach(async () => {
  cluster = await newCluster({ 'us-east': [NODE], 'eu-central': ['eu-1'] });
  const { directory, file } = cluster;
  const access = parse(releasedText(NEWEST, 'closed-cluster.yaml')) as object;
  await writeFile(file, JSON.stringify({ ...JSON.parse(await readFile(file, 'utf8')), ...access }));
  for (const name of ['jwks.json', 'transfer.ndjson', ...IMPORTED_FILES])
    await copyFile(releasedPath(NEWEST, name), join(directory, name));
  const authority = new Authority(directory);
  authority.issue('ada');
  const { certificate, key } = authority.issue('nodes', 'IP:127.0.0.1,DNS:us-1,DNS:eu-1');
  const tls = [
    '--tls-certificate-file',
    certificate,
    '--tls-key-file',
    key,
    '--tls-ca-file',
    authority.rootCertificate,
  ];
  const modes = ['--http-tls', 'accept', '--peer-tls', 'require', '--cors-origins', 'https://shop.example'];
  redisPorts = await cluster.startAllWithRedis(() => ({ args: ['--wan-lab', ...tls, ...modes] }));
  await eventually(() => cluster.client(NODE).layout(), { what: 'the first layout' });
});
afterEach(() => cluster.remove());

function runClientProgram(pin: Pin, Client: typeof MeridianClient): Promise<void> {
  const steps = Object.entries(clientProgram(Client));
  return expectStepsToWork(
    pin,
    steps.map(([name, run]) => [name, () => run(cluster.url(NODE), cluster.directory)]),
  );
}

async function expectResult({ args, code, out }: SessionStep): Promise<void> {
  const env = { MERIDIAN_ENDPOINT: cluster.url(NODE), MERIDIAN_NAMESPACE: 'shell' };
  const result = await runCommand(args, { folder: cluster.directory, env });
  expect(result.code, result.err).toBe(code);
  // An object may gain fields.
  if (out?.startsWith('{') && args.includes('--json')) expect(JSON.parse(result.out)).toMatchObject(JSON.parse(out));
  else if (out !== undefined) expect(result.out.trimEnd()).toBe(out);
}

describe(`a program that follows the manual of ${NEWEST} works`, () => {
  it('over HTTP, and over the Redis port', async () => {
    const steps = Object.entries(HTTP_PROGRAM);
    await expectStepsToWork(
      'HTTP program',
      steps.map(([name, run]) => [name, () => run(cluster.url(NODE))]),
    );
    await cluster.client(NODE).putNamespace('default-1', { mode: 'strong', databaseOf: 'default' });
    await playRedisSession(redisPorts.get(NODE) as number, releasedText(NEWEST, 'redis-session.txt'));
  });

  it("with today's client", () => runClientProgram('client program', MeridianClient));

  it("with the release's client", async () =>
    runClientProgram("client program with the release's client", await releasedClient(NEWEST)));

  it('as a script of commands', async () => {
    const client = cluster.client(NODE);
    await client.putNamespace('shell', {});
    await client.putNamespace('shell-locks', { mode: 'strong', placement: { 'us-east': 1 } });
    await writeFile(join(cluster.directory, 'shell.env'), 'MERIDIAN_CONSISTENCY=quorum\n');
    const places = {
      '{free-port}': String(await freeBasePort(1)),
      '{token-id}': (await client.createToken('old', { roles: [] })).id,
      '{backup}': `file://${cluster.directory}/backup`,
      '{https}': client.endpoint.replace('http:', 'https:'),
    };
    const fill = (arg: string) =>
      Object.entries(places).reduce((text, [name, value]) => text.replace(name, value), arg);
    await expectStepsToWork(
      'shell session',
      sessionSteps(releasedText(NEWEST, 'shell-session.txt')).map((step) => [
        `meridian ${step.args.join(' ')}`,
        () => expectResult({ ...step, args: step.args.map(fill) }),
      ]),
    );
  });
});

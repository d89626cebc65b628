// @module-tag ci

import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { CLIENT_PROGRAM as firstClient } from '../released/0.1.0/client-program.ts';
import { HTTP_PROGRAM as firstHttp } from '../released/0.1.0/http-program.ts';
import { CLIENT_PROGRAM as secondClient } from '../released/0.2.0/client-program.ts';
import { HTTP_PROGRAM as secondHttp } from '../released/0.2.0/http-program.ts';
import { CLIENT_PROGRAM as thirdClient } from '../released/0.3.0/client-program.ts';
import { HTTP_PROGRAM as thirdHttp } from '../released/0.3.0/http-program.ts';
import { CLIENT_PROGRAM as fourthClient } from '../released/0.4.0/client-program.ts';
import { HTTP_PROGRAM as fourthHttp } from '../released/0.4.0/http-program.ts';
import { CLIENT_PROGRAM as fifthClient } from '../released/0.5.0/client-program.ts';
import { HTTP_PROGRAM as fifthHttp } from '../released/0.5.0/http-program.ts';
import { CLIENT_PROGRAM as sixthClient } from '../released/0.6.0/client-program.ts';
import { HTTP_PROGRAM as sixthHttp } from '../released/0.6.0/http-program.ts';
import { CLIENT_PROGRAM as seventhClient } from '../released/0.7.0/client-program.ts';
import { HTTP_PROGRAM as seventhHttp } from '../released/0.7.0/http-program.ts';
import { CLIENT_PROGRAM as eighthClient } from '../released/0.8.0/client-program.ts';
import { HTTP_PROGRAM as eighthHttp } from '../released/0.8.0/http-program.ts';
import { CLIENT_PROGRAM as ninthClient } from '../released/0.9.0/client-program.ts';
import { HTTP_PROGRAM as ninthHttp } from '../released/0.9.0/http-program.ts';
import { CLIENT_PROGRAM as tenthClient } from '../released/0.10.0/client-program.ts';
import { HTTP_PROGRAM as tenthHttp } from '../released/0.10.0/http-program.ts';
import { playRedisSession } from '../released/redis-session.ts';
import { releasedText } from '../released/releases.ts';
import { sessionSteps } from '../released/shell-session.ts';
import { Authority } from '../support/certificates.ts';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';

/** Programs for earlier releases must keep working. Change one only if it expected a wrong result. */
const PROGRAMS = [
  { release: '0.1.0', overHttp: firstHttp, withClient: firstClient, files: ['export.ndjson'] },
  { release: '0.2.0', overHttp: secondHttp, withClient: secondClient, files: ['export.ndjson', 'prices.csv'] },
  { release: '0.3.0', overHttp: thirdHttp, withClient: thirdClient, files: ['export.ndjson'] },
  { release: '0.4.0', overHttp: fourthHttp, withClient: fourthClient, files: ['export.ndjson', 'transfer.ndjson'] },
  { release: '0.5.0', overHttp: fifthHttp, withClient: fifthClient, files: ['export.ndjson'] },
  { release: '0.6.0', overHttp: sixthHttp, withClient: sixthClient, files: ['export.ndjson'] },
  { release: '0.7.0', overHttp: seventhHttp, withClient: seventhClient, files: ['export.ndjson'] },
  { release: '0.8.0', overHttp: eighthHttp, withClient: eighthClient, files: ['export.ndjson'] },
  { release: '0.9.0', overHttp: ninthHttp, withClient: ninthClient, files: ['export.ndjson'] },
  { release: '0.10.0', overHttp: tenthHttp, withClient: tenthClient, files: ['export.ndjson'] },
];

let cluster: Cluster;
let redisPorts: ReadonlyMap<string, number>;
beforeAll(async () => {
  cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'] });
  const { directory, file } = cluster;
  const access = parse(releasedText('0.2.0', 'closed-cluster.yaml')) as object;
  await writeFile(file, JSON.stringify({ ...JSON.parse(await readFile(file, 'utf8')), ...access }));
  await writeFile(join(directory, 'jwks.json'), releasedText('0.2.0', 'jwks.json'));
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
  await eventually(() => cluster.client('us-1').layout(), { what: 'the first layout' });
});
afterAll(() => cluster.remove());

describe.each(PROGRAMS)('a program written against $release', ({ release, overHttp, withClient, files }) => {
  it.each(Object.entries(overHttp))('%s over HTTP', (_what, run) => run(cluster.url('us-1')));
  it.each(Object.entries(withClient))('%s with the client', (_what, run) =>
    run(cluster.url('us-1'), cluster.directory),
  );

  it('works as a script of commands', async () => {
    const client = cluster.client('us-1');
    const { directory } = cluster;
    const namespace = `shell-${release.replaceAll('.', '-')}`;
    await client.putNamespace(namespace, {});
    await client.putNamespace('shell-locks', { mode: 'strong', placement: { 'us-east': 1 } });
    for (const file of files)
      await copyFile(fileURLToPath(new URL(`../released/${release}/${file}`, import.meta.url)), join(directory, file));
    const session = releasedText(release, 'shell-session.txt')
      .replace('{free-port}', String(await freeBasePort(1)))
      .replace('{token-id}', (await client.createToken('old', { roles: [] })).id)
      .replaceAll('{backup}', `file://${directory}/backup-${release}`)
      .replaceAll('{https}', client.endpoint.replace('http:', 'https:'));
    const env = { MERIDIAN_ENDPOINT: client.endpoint, MERIDIAN_NAMESPACE: namespace };
    for (const { args, code, out } of sessionSteps(session)) {
      const result = await runCommand(args, { folder: directory, env });
      const command = `meridian ${args.join(' ')}`;
      expect(result.code, `exit code of: ${command}\n${result.err}`).toBe(code);
      // An object may gain fields.
      if (out?.startsWith('{') && args.includes('--json'))
        expect(JSON.parse(result.out), `output of: ${command}`).toMatchObject(JSON.parse(out));
      else if (out !== undefined) expect(result.out.trimEnd(), `output of: ${command}`).toBe(out);
    }
  });
});

it.each(['0.3.0', '0.4.0', '0.5.0'])(
  'a client of Redis that was written against %s gets the same replies',
  async (release) => {
    await cluster.client('us-1').putNamespace('default-1', { mode: 'strong' });
    await playRedisSession(redisPorts.get('us-1') as number, releasedText(release, 'redis-session.txt'));
  },
);

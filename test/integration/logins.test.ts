// @module-tag ci

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyServer, newKey, sign } from '@meridian/server/adapters/jwt/issuer.testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Authority, type Certificate } from '../support/certificates.ts';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { runMeridian } from '../support/meridian-process.ts';

let cluster: Cluster;
let authority: Authority;
let keyServer: KeyServer;
const issuerKey = newKey('k1');

beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'] });
  authority = new Authority(cluster.directory);
  keyServer = new KeyServer(await issuerKey);
  const issuer = { issuer: 'https://login.example/shop', audience: 'meridian', jwksUrl: await keyServer.listen() };
  const access = {
    certificates: [{ subject: 'CN=cart', roles: ['writer'] }],
    issuers: [{ ...issuer, roles: { writers: ['writer'] } }],
  };
  writeFileSync(cluster.file, JSON.stringify({ ...JSON.parse(readFileSync(cluster.file, 'utf8')), access }));
  const own = authority.issue('us-1', 'IP:127.0.0.1');
  const tls = ['--tls-certificate-file', own.certificate, '--tls-key-file', own.key];
  await cluster.start('us-1', { args: [...tls, '--tls-ca-file', authority.rootCertificate] });
});
afterAll(async () => {
  await cluster.remove();
  await keyServer.close();
});

async function run(...args: readonly string[]) {
  const endpoint = ['--endpoint', `https://${cluster.place('us-1').http}`, '--ca-file', authority.rootCertificate];
  const { code, stdout, stderr } = await runMeridian([...args, ...endpoint], { folder: cluster.directory });
  return { code, text: [...stdout, ...stderr].join('\n') };
}
const shown = ({ certificate, key }: Certificate) => ['--certificate-file', certificate, '--certificate-key-file', key];

it('lets the command line log in with a client certificate', async () => {
  const cart = authority.issue('cart');
  expect(await run('put', 'a', '1', ...shown(cart))).toMatchObject({ code: 0 });
  const both = join(cluster.directory, 'both.pem');
  writeFileSync(both, readFileSync(cart.certificate, 'utf8') + readFileSync(cart.key, 'utf8'));
  expect(await run('get', 'a', '--certificate-file', both)).toEqual({ code: 0, text: '1' });
  for (const rejected of [[], shown(authority.issue('stock')), shown(authority.issue('cart', undefined, { days: -1 }))])
    expect(await run('get', 'a', ...rejected)).toMatchObject({
      code: 1,
      text: expect.stringMatching('UNAUTHENTICATED'),
    });
  const wrongKey = shown({ ...cart, key: authority.issue('other').key });
  expect(await run('get', 'a', ...wrongKey)).toMatchObject({
    code: 2,
    text: expect.stringMatching('another certificate'),
  });
});

it('lets the command line log in with a JWT, also while the server of the keys is away', async () => {
  const file = join(cluster.directory, 'jwt');
  const token = async (claims: Parameters<typeof sign>[1]) =>
    writeFileSync(file, await sign(await issuerKey, claims), { mode: 0o600 });
  await token({ sub: 'alice' });
  expect(await run('put', 'b', '2', '--token-file', file)).toMatchObject({ code: 0 });
  await keyServer.close();
  await token({ sub: 'bob' });
  expect(await run('get', 'b', '--token-file', file)).toEqual({ code: 0, text: '2' });
  await token({ roles: ['strangers'] });
  expect(await run('get', 'b', '--token-file', file)).toMatchObject({
    code: 1,
    text: expect.stringMatching('FORBIDDEN'),
  });
});

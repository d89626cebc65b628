// @module-tag release/operations

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Authority } from '../../support/certificates.ts';
import { newCluster, type Shape } from '../../support/cluster.ts';
import { runMeridian } from '../../support/meridian-process.ts';

type Issuer = 'root' | 'issuing' | 'other';
/** The CA certificates that follow the node's own in its certificate file, and those in its CA file. */
type Files = Readonly<Record<'chain' | 'ca', readonly Issuer[]>>;

const TWO_NODES = { us: ['us-1'], eu: ['eu-1'] };
const SLOWLY = { interval: 500 };

/** Starts nodes with a certificate from the intermediate `issuing`. `other` is a second intermediate of the same root. */
async function start(shape: Shape, files: Files) {
  const cluster = await newCluster(shape);
  onTestFinished(() => cluster.remove());
  const root = new Authority(cluster.directory);
  const issuers = { root, issuing: root.intermediate('issuing'), other: root.intermediate('other') };
  const { certificate, key } = issuers.issuing.issue('nodes', 'IP:127.0.0.1');
  const [chainFile, caFile] = [join(cluster.directory, 'tls.crt'), join(cluster.directory, 'ca.crt')];
  const pemOf = (names: readonly Issuer[]) => names.map((name) => readFileSync(issuers[name].rootCertificate)).join('');
  const install = ({ chain, ca }: Files): void => {
    writeFileSync(chainFile, readFileSync(certificate) + pemOf(chain));
    writeFileSync(caFile, pemOf(ca));
  };
  install(files);
  const paths = ['--tls-certificate-file', chainFile, '--tls-key-file', key, '--tls-ca-file', caFile];
  for (const node of cluster.nodes)
    cluster.spawn(node, { args: [...paths, '--peer-tls', 'require', '--http-tls', 'accept'] });
  const run = async (command: string, scheme: string): Promise<string> => {
    const args = [command, '--endpoint', `${scheme}://${cluster.place('us-1').http}`, '--ca-file', caFile];
    const { stdout, stderr } = await runMeridian(args, { folder: cluster.directory });
    return [...stdout, ...stderr].join('\n');
  };
  const log = () => [...cluster.process('us-1').stdout, ...cluster.process('us-1').stderr].join('\n');
  /** The problems that `doctor` finds, except that the certificates of tests expire within days. */
  const problems = async (scheme: string): Promise<readonly string[]> => {
    const lines = (await run('doctor', scheme)).split('\n');
    return lines.filter((line) => /^(○|meridian:) /.test(line) && !/certificate.* expires /.test(line));
  };
  return { install, run, log, problems };
}

it.each<[string, Files, RegExp]>([
  ['the CA file has only the intermediate', { chain: ['issuing'], ca: ['issuing'] }, /add the root CA certificate/i],
  ['only the certificate file has the root', { chain: ['issuing', 'root'], ca: ['issuing'] }, /add the root CA/i],
  ['the chain has another intermediate', { chain: ['other'], ca: ['root'] }, /add the root .* intermediate .* file/i],
])('says what to add if %s, and connects once the files are corrected', async (_what, files, advice) => {
  const { install, run, log, problems } = await start(TWO_NODES, files);
  await expect.poll(log).toMatch(advice);
  for (const scheme of ['http', 'https']) {
    await expect.poll(() => run('status', scheme), SLOWLY).toMatch(advice);
    expect(await problems(scheme)).toContainEqual(expect.stringMatching(advice));
  }
  install({ chain: ['issuing'], ca: ['root'] });
  await expect.poll(() => problems('https'), SLOWLY).toEqual([]);
});

it.each<[string, Shape, Files]>([
  ['the CA file has the intermediate and the root', TWO_NODES, { chain: [], ca: ['issuing', 'root'] }],
  ['the CA file makes up for another intermediate', TWO_NODES, { chain: ['other'], ca: ['issuing', 'root'] }],
  ['a single node has only the intermediate', { us: ['us-1'] }, { chain: ['issuing'], ca: ['issuing'] }],
])('passes doctor without advice if %s', async (_what, shape, files) => {
  const { problems, log } = await start(shape, files);
  await expect.poll(() => problems('http'), SLOWLY).toEqual([]);
  expect(log()).not.toMatch(/add the root/i);
});

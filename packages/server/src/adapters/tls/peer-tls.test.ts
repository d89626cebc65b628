import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer } from 'node:tls';
import type { NodeName } from '@meridian/core/base/ids';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { afterAll, afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { KeptLog, SECRET, TcpNetwork } from '../../../../../test/conformance/transport-networks.ts';
import { Authority, type Certificate } from '../../../../../test/support/certificates.ts';
import { systemClock } from '../system/system-clock.ts';
import { TCP_LIMITS } from '../tcp/limits.ts';
import type { TcpTransport } from '../tcp/tcp-transport.ts';
import { openPeerCertificates } from './peer-tls.testing.ts';
import { type PeerCertificates, PeerTls } from './peer-tls.ts';

const A = 'a' as NodeName;
const B = 'b' as NodeName;
const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const forBoth = authority.issue('both', 'DNS:a,DNS:b');
const IGNORED = { onSecure: () => undefined, onFailure: () => undefined };
const started: { stop(): unknown }[] = [];

interface Shown {
  readonly certificate?: Certificate;
  readonly ca?: string;
}

/** A directory with the files of one node, so that tests can replace them. */
function filesOf({ certificate = forBoth, ca = authority.rootCertificate }: Shown = {}) {
  const own = mkdtempSync(join(directory, 'node-'));
  const paths = { certificate: join(own, 'node.pem'), key: join(own, 'node.key'), ca: join(own, 'ca.pem') };
  copyFileSync(certificate.certificate, paths.certificate);
  copyFileSync(certificate.key, paths.key);
  copyFileSync(ca, paths.ca);
  return paths;
}

function tlsOf(mode: PeerCertificates['mode'], log: KeptLog, paths = filesOf(), isForPeers = true): PeerCertificates {
  const tls = openPeerCertificates(mode, { paths, log, isForPeers });
  tls.files.watch();
  started.push(tls.files);
  return tls;
}

async function start(
  network: TcpNetwork,
  node: NodeName,
  log: KeptLog,
  certificates?: PeerCertificates,
): Promise<TcpTransport> {
  const transport = network.make(node, { log, certificates });
  started.push(transport);
  await transport.start({ onUp: () => undefined, onDown: () => undefined, onMessage: () => undefined });
  return transport;
}

/** Starts both nodes. `a` connects to `b`. */
async function startBoth(
  here: (log: KeptLog) => PeerCertificates | undefined,
  there: (log: KeptLog) => PeerCertificates | undefined,
) {
  const network = await TcpNetwork.open(['a', 'b']);
  const logs = { a: new KeptLog(), b: new KeptLog() };
  const b = await start(network, B, logs.b, there(logs.b));
  const a = await start(network, A, logs.a, here(logs.a));
  return { a, b, logs, network };
}

/** Whether both connections are open. Bulk messages wait until theirs is. */
function isUp(a: TcpTransport, b: TcpTransport) {
  let isSent = false;
  return expect.poll(() => {
    isSent ||= a.send(B, encodeMessage({ kind: 'pong', wallMs: 0 }), 'bulk');
    return isSent && a.bufferedBytes(B) === 0 && a.isUp(B) && b.isUp(A);
  });
}

afterEach(async () => {
  await Promise.all(started.splice(0).map((one) => one.stop()));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('nodes with these settings of --peer-tls', () => {
  const mode = (name: 'off' | PeerCertificates['mode']) => (log: KeptLog) =>
    name === 'off' ? undefined : tlsOf(name, log);

  it.each([
    ['off', 'off', 'secret'],
    ['off', 'accept', 'secret'],
    ['accept', 'off', 'secret'],
    ['accept', 'accept', 'certificates'],
    ['accept', 'require', 'certificates'],
    ['require', 'accept', 'certificates'],
    ['require', 'require', 'certificates'],
  ] as const)('connect, %s to %s, with %s', async (here, there, encryption) => {
    const connects = vi.spyOn(PeerTls.prototype, 'connect');
    onTestFinished(() => connects.mockRestore());
    const { a, b, logs } = await startBoth(mode(here), mode(there));
    await isUp(a, b).toBe(true);
    expect(connects.mock.calls.map(([, used]) => used)).toEqual([encryption, encryption]);
    expect([...logs.a.warnings(), ...logs.b.warnings()]).toEqual([]);
  });

  it.each([
    ['off', 'require', 'it requires a certificate', 'has no certificate, which this node requires'],
    ['require', 'off', 'Is its --peer-tls off?', 'a TLS handshake failed'],
  ] as const)('do not connect, %s to %s, and both say why', async (here, there, atDialer, atListener) => {
    const { a, b, logs } = await startBoth(mode(here), mode(there));
    await expect.poll(() => logs.a.warnings().join()).toContain(atDialer);
    await expect.poll(() => logs.b.warnings().join()).toContain(atListener);
    expect([a.isUp(B), b.isUp(A)]).toEqual([false, false]);
  });
});

it('a node that requires certificates rejects a client with neither one nor the secret, and counts that', async () => {
  const network = await TcpNetwork.open(['b']);
  const b = await start(network, B, new KeptLog(), tlsOf('require', new KeptLog()));
  const options = { host: '127.0.0.1', port: network.ports.get(B) as number, rejectUnauthorized: false };
  // A resumed session would look like one with the secret.
  let session: Buffer | undefined;
  for (const failures of [1, 2]) {
    const socket = connect({ ...options, session }).on('error', () => undefined);
    socket.on('session', (ticket) => {
      session = ticket;
    });
    await new Promise((closed) => socket.resume().once('close', closed));
    expect(b.metrics().tlsFailures).toBe(failures);
  }
});

describe('the certificate of a node', () => {
  const accept = (shown: Shown) => (log: KeptLog) => tlsOf('accept', log, filesOf(shown), false);

  it.each([
    ['its host in the cluster file', 'IP:127.0.0.1'],
    ['its name', 'DNS:b'],
    ['all nodes', 'DNS:a,DNS:b,DNS:c'],
  ])('may name %s', async (_what, names) => {
    const certificate = authority.issue('named', names);
    const { a, b } = await startBoth(accept({}), accept({ certificate }));
    await isUp(a, b).toBe(true);
  });

  it.each([
    ['is for another node', () => ({ certificate: authority.issue('c', 'DNS:c') }), /ERR_TLS_CERT_ALTNAME_INVALID/],
    [
      'comes from another authority',
      () => ({ certificate: new Authority(directory, 'foreign').issue('b', 'DNS:b') }),
      /UNABLE_TO_VERIFY_LEAF_SIGNATURE/,
    ],
  ])('is rejected if it %s, and they do not go on without TLS', async (_how, shown, reason) => {
    const { a, b, logs } = await startBoth(accept({}), accept(shown()));
    await expect.poll(() => logs.a.warnings().join()).toMatch(reason);
    await expect.poll(() => a.metrics().rejected.tls).toBeGreaterThan(2);
    expect([a.isUp(B), b.isUp(A)]).toEqual([false, false]);
  });

  it('is also needed of the node that connects', async () => {
    const certificate = new Authority(directory, 'unknown').issue('a', 'DNS:a');
    const { a, b, logs } = await startBoth(accept({ certificate }), accept({}));
    await expect
      .poll(() => logs.b.warnings().join())
      .toMatch(/a TLS handshake failed .*UNABLE_TO_VERIFY_LEAF_SIGNATURE/);
    expect([a.isUp(B), b.isUp(A)]).toEqual([false, false]);
  });
});

it.each([
  ['localhost', 'localhost'],
  ['127.0.0.1', false],
])('a node that connects to %s asks for the server name %s', async (host, asked) => {
  const names: unknown[] = [];
  const files = { cert: readFileSync(forBoth.certificate), key: readFileSync(forBoth.key) };
  const gateway = createServer(files, ({ servername }) => names.push(servername));
  await new Promise<void>((resolve) => gateway.listen(0, host, resolve));
  const { port } = gateway.address() as AddressInfo;
  const log = new KeptLog();
  const tls = new PeerTls({
    secrets: [SECRET],
    certificates: tlsOf('require', log),
    limits: TCP_LIMITS,
    clock: systemClock,
    log,
  });
  const socket = tls.connect({ node: 'b', host, port }, 'certificates', IGNORED);
  await expect.poll(() => names).toEqual([asked]);
  socket.destroy();
  gateway.close();
});

it('the authority can be replaced in steps, while nodes connect at any time', { tags: 'ci' }, async () => {
  const next = new Authority(directory, 'next');
  const both = Buffer.concat([authority, next].map(({ rootCertificate }) => readFileSync(rootCertificate)));
  const paths = { a: filesOf(), b: filesOf() };
  const { a, b, logs, network } = await startBoth(
    (log) => tlsOf('require', log, paths.a),
    (log) => tlsOf('require', log, paths.b),
  );
  let current = a;
  const reconnect = async () => {
    await current.stop();
    current = await start(network, A, logs.a, tlsOf('require', logs.a, paths.a));
    await isUp(current, b).toBe(true);
  };
  const loads = () => logs.b.lines.filter((line) => line.includes('tls.reloaded')).length;
  const step = async (change: () => void) => {
    const before = loads();
    change();
    await expect.poll(loads).toBe(before + 1);
    await reconnect();
  };
  await isUp(a, b).toBe(true);
  await step(() => writeFileSync(paths.b.ca, both));
  writeFileSync(paths.a.ca, both);
  await reconnect();
  const renewed = next.issue('renewed', 'DNS:a,DNS:b');
  const renew = ({ certificate, key }: Certificate) => {
    copyFileSync(renewed.certificate, certificate);
    copyFileSync(renewed.key, key);
  };
  await step(() => renew(paths.b));
  renew(paths.a);
  await reconnect();
  await step(() => copyFileSync(next.rootCertificate, paths.b.ca));
  copyFileSync(next.rootCertificate, paths.a.ca);
  await reconnect();
  expect([...logs.a.warnings(), ...logs.b.warnings()]).toEqual([]);
});

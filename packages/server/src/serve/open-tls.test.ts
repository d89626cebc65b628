import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { KeptLog } from '../../../../test/conformance/transport-networks.ts';
import { Authority, type Issue } from '../../../../test/support/certificates.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { temporaryDirectory } from '../adapters/temporary-directory.testing.ts';
import type { TlsPort } from '../adapters/tls/tls-port.ts';
import { SettingError } from '../config/setting-error.ts';
import { type OpenedTls, openTls } from './open-tls.ts';
import { settingsWith } from './serve.testing.ts';

function open(flags: object, clientsMayLogIn = false, issue: Issue = {}) {
  const authority = new Authority(temporaryDirectory());
  const { certificate, key } = authority.issue('us-1', 'IP:127.0.0.1', issue);
  const files = { tlsCertificateFile: certificate, tlsKeyFile: key, tlsCaFile: authority.rootCertificate };
  const log = new KeptLog();
  const tls = openTls(settingsWith({ ...files, ...flags }), { clock: systemClock, log }, clientsMayLogIn);
  return { tls: tls as OpenedTls, log, authority, key };
}

/** Connects, with a certificate if it has a `name`. Returns as whom the port takes the client, or nothing if it rejects the client. */
async function takenAs(port: TlsPort | undefined, authority: Authority, name?: string): Promise<string> {
  port?.start({
    onSecure: (socket) => socket.end(port.certificateOf(socket)?.names.join() ?? 'anybody'),
    onPlain() {},
  });
  const server = createServer((socket) => port?.accept(socket)).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const own = name === undefined ? undefined : authority.issue(name);
  const shown = own && { cert: readFileSync(own.certificate), key: readFileSync(own.key) };
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  return text(connect({ ...address, ...shown, ca: readFileSync(authority.rootCertificate) })).catch(() => '');
}

describe('a node with a certificate', () => {
  it.each([
    ['require', false],
    ['accept', true],
    ['off', undefined],
  ])('treats clients of HTTP and of Redis as --http-tls %s says', (httpTls, allowsPlain) => {
    const { tls } = open({ httpTls });
    expect([tls.httpPort?.allowsPlain, tls.createRedisPort()?.allowsPlain]).toEqual([allowsPlain, allowsPlain]);
    expect(tls.peers).toBeUndefined();
  });

  it.each([
    [true, 'CN=cart'],
    [false, 'anybody'],
  ])('knows clients by their certificates only if they may log in with them: %s', async (mayLogIn, client) => {
    const { tls, authority, log } = open({}, mayLogIn);
    expect([await takenAs(tls.httpPort, authority, 'cart'), log.warnings()]).toEqual([client, []]);
  });

  it.each([{ httpTls: 'off' }, { tlsCaFile: undefined }])('warns that clients cannot log in with %o', (flags) => {
    expect(open(flags, true).log.warnings().join()).toContain('cannot log in with certificates');
  });

  it('does not start if its peers would reject it', () => {
    open({}, false, { usage: 'serverAuth' });
    expect(() => open({ peerTls: 'accept' }, false, { usage: 'serverAuth' })).toThrow(SettingError);
  });

  it('reloads its files on request, and shows in its metrics whether they are used and when they expire', () => {
    const { tls, authority, key } = open({});
    const reload = () => {
      tls.files.reload();
      const leftSeconds = (tls.labeledMetrics[0]?.read()[0]?.value ?? 0) - Date.now() / 1_000;
      return { used: tls.metrics[0]?.read(), days: Math.round(leftSeconds / 86_400) };
    };
    rmSync(key);
    expect(reload()).toEqual({ used: 0, days: 2 });
    authority.issue('us-1', undefined, { days: 30 });
    expect(reload()).toEqual({ used: 1, days: 30 });
  });
});

it('does not warn of a node without TLS if no client may log in with a certificate', () => {
  const log = new KeptLog();
  expect(openTls(settingsWith({}), { clock: systemClock, log }, false)).toBeUndefined();
  expect(log.warnings()).toEqual([]);
});

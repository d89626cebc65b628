import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { readSettings } from './read-settings.ts';
import { NODE_SETTINGS } from './settings.ts';
import { tlsSettings } from './tls-settings.ts';

const FILES = { tlsCertificateFile: 'node.pem', tlsKeyFile: 'node.key' };
const read = (flags: object) => tlsSettings(readSettings(NODE_SETTINGS, { flags, env: {}, workingDirectory: '/none' }));

it('without certificate files there is no TLS', () => {
  expect(read({})).toBeUndefined();
  expect(read({ httpTls: 'off' })).toBeUndefined();
});

it('with a certificate, HTTP clients must use TLS unless the settings say otherwise', () => {
  const paths = { certificate: resolve('node.pem'), key: resolve('node.key'), ca: undefined };
  expect(read(FILES)).toEqual({ paths, http: 'require', peers: 'off' });
  expect(read({ ...FILES, httpTls: 'accept' })).toMatchObject({ http: 'accept' });
});

it.each([
  [{ tlsCertificateFile: 'a' }, '--tls-key-file: must be set, because --tls-certificate-file needs it'],
  [{ tlsKeyFile: 'a' }, '--tls-certificate-file: must be set, because --tls-key-file needs it'],
  [{ tlsCaFile: 'a' }, '--tls-certificate-file: must be set, because --tls-ca-file needs it'],
  [{ httpTls: 'require' }, '--tls-certificate-file: must be set, because --http-tls require needs it'],
  [{ httpTls: 'accept' }, '--tls-certificate-file: must be set, because --http-tls accept needs it'],
  [{ peerTls: 'accept' }, '--tls-certificate-file: must be set, because --peer-tls accept needs it'],
  [{ ...FILES, peerTls: 'require' }, '--tls-ca-file: must be set, because --peer-tls require needs it'],
])('a node does not start without TLS because a setting is missing: %j', (flags, message) => {
  expect(() => read(flags)).toThrow(message);
});

import { createPrivateKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Authority, type Certificate } from '../../../../../test/support/certificates.ts';
import { checkCertificates, type FileContents } from './certificates.ts';

const DAY_MS = 24 * 3_600_000;
const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
let authority: Authority;
let own: Certificate;
let ca: Buffer;

beforeAll(() => {
  authority = new Authority(directory);
  own = authority.issue('us-1', 'DNS:us-1');
  ca = readFileSync(authority.rootCertificate);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const contents = ({ certificate, key }: Certificate, more: Partial<FileContents> = {}): FileContents => ({
  certificate: readFileSync(certificate),
  key: readFileSync(key),
  ...more,
});
const check = (files: FileContents, isForPeers = false, nowMs = Date.now()) =>
  checkCertificates(files, isForPeers, nowMs);

describe('certificate files', () => {
  it('are accepted if they belong together, and the expiry of each certificate is known', () => {
    const { expiries } = check(contents(own, { ca }), true);
    expect(expiries).toEqual([
      { file: 'certificate', subject: 'CN=us-1', serial: expect.any(String), expiresAtMs: expect.any(Number) },
      { file: 'ca', subject: 'CN=authority of a test', serial: expect.any(String), expiresAtMs: expect.any(Number) },
    ]);
    for (const { expiresAtMs } of expiries)
      expect(Math.abs(expiresAtMs - Date.now() - 2 * DAY_MS)).toBeLessThan(DAY_MS);
  });

  it('may contain the certificates between the own one and the root, the own one first', () => {
    const middle = authority.intermediate('middle');
    const leaf = middle.issue('leaf', 'DNS:leaf');
    const parts = [leaf.certificate, middle.rootCertificate].map((path) => readFileSync(path));
    const { key } = contents(leaf);
    expect(check({ certificate: Buffer.concat(parts), key, ca }, true).expiries).toHaveLength(3);
    expect(() => check({ certificate: parts[0] as Buffer, key, ca }, true)).toThrow(
      'not signed by any certificate in the CA file',
    );
    expect(() => check({ certificate: Buffer.concat(parts.toReversed()), key, ca })).toThrow(
      "the key does not belong to the certificate of CN=middle. In a file with several certificates, the node's own must be the first",
    );
  });

  it('are rejected before and after the time in which they are valid', () => {
    expect(() => check(contents(own), false, Date.now() + 3 * DAY_MS)).toThrow(/certificate of CN=us-1 expired on \d/);
    expect(() => check(contents(own), false, Date.now() - 3 * DAY_MS)).toThrow(
      /is not valid before .* Check the clock/,
    );
  });

  it('may have expired certificates that nobody needs, which are sent but not watched', () => {
    const middle = authority.intermediate('middle-2');
    const leaf = middle.issue('leaf-2', 'DNS:leaf');
    const expired = authority.issue('surplus', undefined, { days: -1 });
    const parts = [leaf.certificate, middle.rootCertificate, expired.certificate].map((path) => readFileSync(path));
    const { key } = contents(leaf);
    const checked = check({ certificate: Buffer.concat(parts), key, ca }, true);
    expect(checked.expiries.map(({ subject }) => subject)).toEqual([
      'CN=leaf-2',
      'CN=middle-2',
      'CN=authority of a test',
    ]);
  });

  it('are rejected if the certificate that signed the own one has expired, unless there is a newer one', () => {
    const middle = authority.intermediate('middle-3');
    const leaf = middle.issue('leaf-3', 'DNS:leaf');
    const [old, renewed] = [authority.renew('middle-3', -1), authority.renew('middle-3', 2)];
    const key = readFileSync(leaf.key);
    const file = (...others: readonly string[]) =>
      Buffer.concat([leaf.certificate, ...others].map((path) => readFileSync(path)));
    expect(() => check({ certificate: file(old), key, ca })).toThrow('the certificate of CN=middle-3 expired on');
    expect(check({ certificate: file(old, renewed), key, ca }, true).expiries).toHaveLength(3);
  });

  it('are rejected with a key that belongs to another certificate, has a passphrase, or is no key', () => {
    const { key } = contents(authority.issue('other'));
    expect(() => check(contents(own, { key }))).toThrow('the key does not belong to the certificate of CN=us-1');
    for (const type of ['pkcs8', 'sec1'] as const) {
      const encoding = { type, format: 'pem', cipher: 'aes-256-cbc', passphrase: 'moon' } as const;
      const encrypted = Buffer.from(createPrivateKey(readFileSync(own.key)).export(encoding));
      expect(() => check(contents(own, { key: encrypted }))).toThrow('the key needs a passphrase');
    }
    expect(() => check(contents(own, { key: Buffer.from('moon') }))).toThrow('it contains no private key');
  });

  it('are rejected without a certificate, and with a corrupt one', () => {
    expect(() => check(contents(own, { certificate: readFileSync(own.key) }))).toThrow('it contains no certificate');
    expect(() => check(contents(own, { ca: Buffer.alloc(0) }))).toThrow('it contains no certificate');
    const corrupt = Buffer.from(ca.toString().replace(/\n[\w+/]{20}/, '\n'));
    expect(() => check(contents(own, { ca: corrupt }))).toThrow('a certificate in it is corrupt');
  });

  it('may have an expired root beside a valid one, but not alone', () => {
    const expired = readFileSync(authority.issue('old-root', undefined, { days: -1 }).certificate);
    expect(check(contents(own, { ca: Buffer.concat([expired, ca]) }), true).expiries).toHaveLength(3);
    expect(() => check(contents(own, { ca: expired }))).toThrow('the certificate of CN=old-root expired on');
  });

  it('between nodes must come from the CA file, and be good for servers and clients', () => {
    const foreign = readFileSync(new Authority(directory, 'foreign').rootCertificate);
    expect(() => check(contents(own, { ca: foreign }), true)).toThrow('Its issuer is CN=authority of a test');
    const forServers = contents(authority.issue('server', 'DNS:a', { usage: 'serverAuth' }), { ca });
    expect(check(forServers).expiries).toHaveLength(2);
    expect(() => check(forServers, true)).toThrow('lacks "clientAuth", which --peer-tls needs');
    const forClients = contents(authority.issue('client', 'DNS:a', { usage: 'clientAuth' }), { ca });
    expect(() => check(forClients)).toThrow('lacks "serverAuth"');
  });
});

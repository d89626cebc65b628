import { afterEach, expect, it, vi } from 'vitest';
import { getOrCreateCertificates } from './certificates.ts';

const pem = (label: string) => `-----BEGIN ${label}-----\nunusable`;
const [certificate, key] = [pem('CERTIFICATE'), pem('PRIVATE KEY')];
const withTls = (tls: object | undefined) => vi.spyOn(process, 'getBuiltinModule').mockReturnValue(tls);

afterEach(() => void vi.restoreAllMocks());

it.each([
  [{ ca: [certificate, 'ca.pem'] }, /^`ca` must be the text/],
  [{ clientCertificate: { certificate: 'me.pem', key } }, /^`clientCertificate` needs the texts/],
  [{ clientCertificate: { certificate, key: 'me.key' } }, /^`clientCertificate` needs the texts/],
  [{ clientCertificate: { certificate, key } }, /^`clientCertificate` cannot be used/],
  [{ ca: certificate }, /^`ca` cannot be used/],
])('names what is wrong with %j', (options, message) => {
  withTls({
    createSecureContext: () => {
      throw new Error('bad PEM');
    },
  });
  expect(() => getOrCreateCertificates(options)).toThrow(message);
});

it('explains that certificates need Node', () => {
  withTls(undefined);
  expect(() => getOrCreateCertificates({ ca: certificate })).toThrow('need Node');
});

it('shares connections only between clients with the same certificates', () => {
  withTls({ createSecureContext: (options: object) => options });
  const of = (name: string) =>
    getOrCreateCertificates({ ca: certificate, clientCertificate: { certificate, key: key + name } });
  expect(of('one').secureContext).toEqual({ ca: [certificate], cert: certificate, key: `${key}one` });
  expect(of('one')).toBe(of('one'));
  expect(of('one')).not.toBe(of('other'));
});

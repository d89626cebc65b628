import { expect, it } from 'vitest';
import type { Dependencies } from '../dependencies.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { createCertificateAuthority } from '../setup/authority.ts';
import { loadTlsOptions } from './certificates.ts';

const [own, root] = [await createCertificateAuthority('own', 1), await createCertificateAuthority('root', 1)];
const both = own.certificate + own.key;

function read(flags: object) {
  const directory = directoryWith({ ...own, both, root: root.certificate, other: root.key });
  return loadTlsOptions(flags, { env: {}, workingDirectory: directory } as Dependencies);
}

it('a command trusts the root that it is given, and finds its key in either file', () => {
  const ca = root.certificate;
  expect(read({ caFile: 'root' })).toEqual({ ca });
  expect(read({ caFile: 'root', certificateFile: 'certificate', certificateKeyFile: 'key' })).toEqual({
    ca,
    clientCertificate: own,
  });
  expect(read({ certificateFile: 'both' })).toEqual({ clientCertificate: { certificate: both, key: both } });
});

it.each([
  [{ caFile: 'missing' }, 'cannot be read (ENOENT)'],
  [{ caFile: 'key' }, 'contains no certificate'],
  [{ certificateFile: 'certificate' }, 'contains no private key'],
  [{ certificateKeyFile: 'key' }, 'required when --certificate-key-file is set'],
  [{ certificateFile: 'certificate', certificateKeyFile: 'other' }, 'belongs to another certificate'],
])('a command rejects %j', (flags, why) => {
  expect(() => read(flags)).toThrow(why);
});

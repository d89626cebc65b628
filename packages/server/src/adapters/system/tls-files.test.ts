import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import tls from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Authority } from '../../../../../test/support/certificates.ts';
import { readTlsFiles } from './tls-files.ts';

const SCRIPT = `import { readTlsFiles } from '${new URL('tls-files.ts', import.meta.url).href}';
process.stdout.write(readTlsFiles({ rootCertificate: 'system' }).ca.join(''));`;

describe('files with certificates', () => {
  it('can be those of the system, which OpenSSL finds with SSL_CERT_FILE', () => {
    const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
    const { rootCertificate } = new Authority(directory);
    const env = { ...process.env, SSL_CERT_FILE: rootCertificate, SSL_CERT_DIR: directory };
    const said = execFileSync(process.execPath, ['--input-type=module', '-e', SCRIPT], { env, encoding: 'utf8' });
    expect(said).toContain(readFileSync(rootCertificate, 'utf8').trim());
    rmSync(directory, { recursive: true, force: true });
  });

  it.each([
    ['only those of the system, if it has any', ['of the system'], ['of the system']],
    ['those of Node, if the system has none', [], ['of Node']],
  ])('are %s', (_which, system, ca) => {
    const listing = vi.spyOn(tls, 'getCACertificates');
    onTestFinished(() => listing.mockRestore());
    listing.mockImplementation((kind) => (kind === 'system' ? system : ['of Node']));
    expect(readTlsFiles({ rootCertificate: 'system' })).toEqual({ ca });
  });

  it('are named in the error if they cannot be read', () => {
    expect(() => readTlsFiles({ rootCertificate: '/none.pem' })).toThrow(
      'the root certificate /none.pem cannot be read (ENOENT)',
    );
    expect(readTlsFiles({})).toEqual({});
  });
});

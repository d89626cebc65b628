import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parsePostgresUrl } from '../../config/postgres-url.ts';
import { temporaryDirectory } from '../temporary-directory.testing.ts';
import { clientConfig } from './client-config.ts';
import { describeDatabase, type PostgresSettings } from './settings.ts';

const SETTINGS = parsePostgresUrl('postgres://app:secret@[::1]:5433/shop');
const configOf = (changes: Partial<PostgresSettings>) => clientConfig({ ...SETTINGS, ...changes });
/** It is only read here, so any file will do. */
const ROOT = import.meta.filename;
const ca = expect.any(Buffer);
const ANY_HOST = { checkServerIdentity: expect.any(Function) };

describe('a connection to PostgreSQL', () => {
  it.each([
    ['disable', undefined, false],
    ['require', undefined, { rejectUnauthorized: false }],
    ['require', ROOT, { ca, ...ANY_HOST }],
    ['verify-ca', undefined, ANY_HOST],
    ['verify-full', ROOT, { ca }],
  ] as const)('with sslmode=%s skips only the checks that libpq skips (%#)', (mode, rootCertificate, ssl) => {
    expect(configOf({ tls: { mode, rootCertificate } }).ssl).toEqual(ssl);
  });

  it('reads the password file anew each time, without its line end', async () => {
    const passwordFile = join(temporaryDirectory(), 'password');
    const password = configOf({ passwordFile }).password as () => Promise<string>;
    await expect(password()).rejects.toMatchObject({ kind: 'refused', code: 'ENOENT' });
    writeFileSync(passwordFile, ' new \r\n');
    expect(await password()).toBe(' new ');
  });

  it('waits for a reply longer than the server works on it', () => {
    expect(configOf({ statementTimeoutMs: 7_000 }).query_timeout).toBeGreaterThan(7_000);
  });

  it('is named in messages without its login', () => {
    expect(describeDatabase(SETTINGS)).toBe('[::1]:5433/shop');
  });
});

import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createSecretFile, readSecret } from './secret-file.ts';

let path: string;
beforeEach(() => {
  path = join(mkdtempSync(join(tmpdir(), 'meridian-secret-')), 'cluster.secret');
});
afterEach(() => rmSync(join(path, '..'), { recursive: true }));

describe('a secret file', () => {
  it('is created for its owner only, and never replaces another', () => {
    createSecretFile(path);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    const { bytes, warnings } = readSecret(path);
    expect(bytes.length).toBeGreaterThanOrEqual(32);
    expect(warnings).toEqual([]);
    expect(() => createSecretFile(path)).toThrow('exists already');
    expect(readSecret(path).bytes).toEqual(bytes);
  });

  it('causes no warning if it is handed over through its group, as Kubernetes does', () => {
    createSecretFile(path);
    chmodSync(path, 0o440);
    expect(readSecret(path).warnings).toEqual([]);
    chmodSync(path, 0o640);
    const user = vi.spyOn(process, 'getuid').mockReturnValue(statSync(path).uid + 1);
    onTestFinished(() => user.mockRestore());
    expect(readSecret(path).warnings).toEqual([]);
  });

  it.each(['644', '640', '444', '460'])('causes a warning if others can read it, with mode %s', (mode) => {
    createSecretFile(path);
    chmodSync(path, mode);
    expect(readSecret(path).warnings).toEqual([`${path} can be read by others on this machine: chmod 600 it`]);
  });

  it('must exist and have 16 bytes, without white space around them', () => {
    expect(() => readSecret(path)).toThrow('there is no such secret file');
    writeFileSync(path, `  ${'x'.repeat(15)}\n`, { mode: 0o600 });
    expect(() => readSecret(path)).toThrow('the secret has 15 bytes, at least 16 are needed');
    writeFileSync(path, `${'x'.repeat(16)}\n`);
    expect(readSecret(path).bytes.length).toBe(16);
  });

  it('is one secret, byte for byte, whatever it contains', () => {
    const wrapped = `${'a'.repeat(64)}\n${'b'.repeat(24)}`;
    for (const text of [wrapped, `${wrapped}\r\naccept: ${'c'.repeat(16)}`, ` sign-width: ${'d'.repeat(16)}`]) {
      writeFileSync(path, `${text}\n`, { mode: 0o600 });
      expect(readSecret(path)).toEqual({
        bytes: new TextEncoder().encode(text.trim()),
        otherAcceptedSecrets: [],
        warnings: [],
      });
    }
  });

  it('has several secrets while the secret is being changed', () => {
    const [old, next] = [`${'a'.repeat(64)}\n${'b'.repeat(24)}`, 'n'.repeat(43)];
    const read = (text: string) => {
      writeFileSync(path, text, { mode: 0o600 });
      const { bytes, otherAcceptedSecrets } = readSecret(path);
      return [bytes, ...otherAcceptedSecrets].map((secret) => Buffer.from(secret).toString());
    };
    expect(read(`sign-with: ${old}\naccept: ${next}\n`)).toEqual([old, next]);
    expect(read(`sign-with:${next}\r\n\r\naccept:   ${old}`)).toEqual([next, old]);
    expect(read(`sign-with: ${next}\n`)).toEqual([next]);
    expect(() => read(`sign-with: ${next}\naccept:\n`)).toThrow('the secret has 0 bytes');
  });
});

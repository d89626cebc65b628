import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { Authority, type Certificate } from '../../../../../test/support/certificates.ts';
import type { Clock } from '../../ports/clock.ts';
import { systemClock } from '../system/system-clock.ts';
import { CertificateFiles, type CertificatePaths } from './certificate-files.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const first = authority.issue('first');
const second = authority.issue('second');
const paths: CertificatePaths = { certificate: join(directory, 'node.pem'), key: join(directory, 'node.key') };
let logged: { level: string; reason: unknown }[];
let waitedMs: number;
let look: () => void;

const write = (level: string) => (fields: object) => {
  logged.push({ level, reason: (fields as { reason?: unknown }).reason });
};
const log = { debug: write('debug'), info: write('info'), warn: write('warn'), error: write('error') };
const clock: Clock = {
  ...systemClock,
  timer: (delayMs, fire) => {
    look = () => {
      waitedMs += delayMs;
      fire();
    };
    return () => {
      look = () => undefined;
    };
  },
};

function install({ certificate, key }: Partial<Certificate>): void {
  if (certificate) copyFileSync(certificate, paths.certificate);
  if (key) copyFileSync(key, paths.key);
}

const open = () => new CertificateFiles({ paths, isForPeers: false, clock, log });
const subjectOf = ({ current }: CertificateFiles) => current.expiries[0]?.subject;

beforeEach(() => {
  logged = [];
  waitedMs = 0;
  install(first);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('changed certificate files', () => {
  it('are used once they stay the same between two looks', () => {
    const files = open();
    let changes = 0;
    files.onChange(() => changes++);
    files.watch();
    install({ certificate: second.certificate });
    look();
    expect(logged).toEqual([]);
    install({ key: second.key });
    look();
    expect(subjectOf(files)).toBe('CN=first');
    look();
    expect(subjectOf(files)).toBe('CN=second');
    look();
    expect([changes, logged]).toEqual([1, [{ level: 'info', reason: undefined }]]);
    files.stop();
  });

  it('are used within five seconds', () => {
    const files = open();
    files.watch();
    install(second);
    look();
    look();
    expect(subjectOf(files)).toBe('CN=second');
    expect(waitedMs).toBeLessThanOrEqual(5_000);
  });

  it.each([
    [
      'a certificate without its key',
      () => install({ certificate: second.certificate }),
      /node\.key: the key does not/,
    ],
    [
      'half a file',
      () => writeFileSync(paths.key, readFileSync(first.key).subarray(0, 90)),
      /node\.key: it contains no/,
    ],
    ['no file', () => rmSync(paths.certificate), /node\.pem cannot be read \(ENOENT\)/],
  ])('are not used if they are wrong, and the log says so once: %s', (_what, spoil, reason) => {
    const files = open();
    files.watch();
    spoil();
    for (let times = 0; times < 4; times++) look();
    expect([subjectOf(files), files.isUpToDate]).toEqual(['CN=first', false]);
    expect(logged).toEqual([{ level: 'error', reason: expect.stringMatching(reason) }]);
    install(first);
    look();
    expect(files.isUpToDate).toBe(true);
    install(second);
    look();
    look();
    expect([subjectOf(files), files.isUpToDate]).toEqual(['CN=second', true]);
  });

  it('are used as soon as they become valid', () => {
    let nowMs = Date.now();
    const files = new CertificateFiles({ paths, isForPeers: false, clock: { ...clock, wallMs: () => nowMs }, log });
    files.watch();
    install(second);
    nowMs -= 30 * 24 * 3_600_000;
    look();
    look();
    expect([subjectOf(files), files.isUpToDate]).toEqual(['CN=first', false]);
    nowMs = Date.now();
    look();
    expect([subjectOf(files), files.isUpToDate]).toEqual(['CN=second', true]);
  });
});

it('a node does not start with wrong files', () => {
  install({ key: second.key });
  expect(open).toThrow(`${paths.key}: the key does not belong to the certificate of CN=first`);
  rmSync(paths.key);
  expect(open).toThrow(`the key ${paths.key} cannot be read (ENOENT)`);
});

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, rootCertificates, setDefaultCACertificates } from 'node:tls';
import { afterAll, expect, it } from 'vitest';
import { ignoredDotenvVariables, loadDotenvFile } from './dotenv-file.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-dotenv-'));
afterAll(() => rmSync(directory, { recursive: true }));
const TEXT = 'MERIDIAN_NODE = us-1 \n# MERIDIAN_X=1\n  export MERIDIAN_CLUSTER="grün #1.yaml" # ours\nPGUSER=me\n';
const WINDOWS = `\ufeff${TEXT.replaceAll('\n', '\r\n')}`;

function load(content: string | Buffer, env = {}) {
  writeFileSync(join(directory, '.env'), content);
  loadDotenvFile('.env', directory, env);
  return env;
}

it.each([
  ['Unix', TEXT],
  ['Notepad', WINDOWS],
  ['PowerShell', Buffer.from(WINDOWS, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(WINDOWS, 'utf16le').swap16()],
])('reads a file from %s', (_source, content) => {
  expect(load(content)).toEqual({ MERIDIAN_NODE: 'us-1', MERIDIAN_CLUSTER: 'grün #1.yaml', PGUSER: 'me' });
});

it('leaves a variable of the environment as it is', () => {
  expect(load(TEXT, { MERIDIAN_NODE: 'eu-1' })).toMatchObject({ MERIDIAN_NODE: 'eu-1' });
  expect(ignoredDotenvVariables(directory, { MERIDIAN_NODE: 'eu-1' })).toEqual(['MERIDIAN_CLUSTER']);
  expect(ignoredDotenvVariables(join(directory, 'none'), {})).toEqual([]);
});

it.each(['set MERIDIAN_NODE=a', '$env:MERIDIAN_NODE = "a"', 'MERIDIAN_NODE a'])('rejects the line %s', (line) => {
  expect(() => load(line)).toThrow('.env: write the line of MERIDIAN_NODE as NAME=value');
});

it('rejects bytes that are not text', () => {
  expect(() => load(Buffer.from(TEXT, 'latin1'))).toThrow('.env: expected text in UTF-8, found other bytes');
});

it('trusts all certificates of NODE_EXTRA_CA_CERTS, besides those that were trusted before', () => {
  const before = getCACertificates();
  writeFileSync(join(directory, 'ca.pem'), rootCertificates.slice(1, 3).join('\n'));
  try {
    setDefaultCACertificates(rootCertificates.slice(0, 1));
    load('NODE_EXTRA_CA_CERTS=ca.pem');
    expect(getCACertificates()).toHaveLength(3);
  } finally {
    setDefaultCACertificates(before);
  }
});

it.each(['none.pem', '.env'])('rejects NODE_EXTRA_CA_CERTS=%s', (file) => {
  expect(() => load(`NODE_EXTRA_CA_CERTS=${file}`)).toThrow('NODE_EXTRA_CA_CERTS');
});

it('names a missing file', () => expect(() => loadDotenvFile('none.env', directory, {})).toThrow(/^none\.env: /));

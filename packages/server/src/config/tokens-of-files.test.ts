import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parseClusterFile } from './cluster-file.ts';
import { writePrivateFile } from './private-file.ts';
import { hashOfToken, newToken } from './token-file.ts';
import { loadTokenFiles } from './tokens-of-files.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-tokens-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

const KNOWN = newToken();
const parse = () =>
  parseClusterFile(
    join(directory, 'cluster.yaml'),
    `
cluster: shop
secretFile: ./cluster.secret
regions:
  - name: here
    latitude: 0
    longitude: 0
    nodes: [{ name: one, http: 127.0.0.1:8001, peer: 127.0.0.1:9001, store: ./one }]
access:
  tokens:
    - { name: known, sha256: ${hashOfToken(KNOWN)}, roles: [reader] }
    - { name: filed, tokenFile: ./filed.token, roles: [admin] }
`,
  );

describe('the token files of a cluster file', () => {
  it('add their tokens to the access rules', () => {
    const token = newToken();
    writePrivateFile(join(directory, 'filed.token'), token);
    const { clusterFile, warnings } = loadTokenFiles(parse());
    expect(clusterFile.access?.tokens).toEqual([
      { name: 'known', sha256: hashOfToken(KNOWN), roles: ['reader'] },
      { name: 'filed', sha256: hashOfToken(token), roles: ['admin'] },
    ]);
    expect(warnings).toEqual([]);
  });

  it('must exist, and have tokens that differ from all others', () => {
    expect(() => loadTokenFiles(parse())).toThrow('filed.token: there is no such token file');
    writeFileSync(join(directory, 'filed.token'), KNOWN);
    expect(() => loadTokenFiles(parse())).toThrow("filed.token: this is the same token as 'known'");
  });
});

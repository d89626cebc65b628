import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { readClusterFile } from './cluster-file.ts';
import { readSettings } from './read-settings.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-text-'));
afterAll(() => rmSync(directory, { recursive: true }));
const CLUSTER = `# Zürich
cluster: shop
secretFile: ./secret
regions:
  - <<: { name: eu, latitude: 47.4 }
    longitude: 8.5
    nodes: [{ name: eu-1, http: "127.0.0.1:8001", peer: "127.0.0.1:9001", store: ./eu-1 }]
`;

function saved(name: string, content: Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

it.each([
  ['UTF-8', (text: string) => Buffer.from(text)],
  ['UTF-16', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['big-endian UTF-16', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
])('reads YAML files in %s, with merge keys', (_name, encode) => {
  expect(() => readClusterFile(saved('cluster.yaml', encode(CLUSTER)))).not.toThrow();
  saved('meridian.yaml', encode('<<: { namespace: shop }\n'));
  const settings = readSettings(['namespace'], { flags: {}, env: {}, workingDirectory: directory });
  expect(settings).toMatchObject({ namespace: 'shop' });
});

it('names the encoding of a file with other bytes', () => {
  const path = saved('cluster.yaml', Buffer.from(CLUSTER, 'latin1'));
  expect(() => readClusterFile(path)).toThrow(`${path}: expected text in UTF-8, found other bytes`);
});

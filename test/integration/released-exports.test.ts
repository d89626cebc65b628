// @module-tag ci

import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RELEASES, releasedPath, releasedText } from '../released/releases.ts';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { ask } from '../support/http.ts';

interface Line {
  readonly key: string;
  readonly value: unknown;
  readonly encoding?: 'base64';
  readonly contentType?: string;
  readonly ttl?: number | null;
  readonly expiresAt?: string;
  readonly siblings?: readonly { readonly value: unknown }[];
}

/** Release 0.3.0 exported the inner form of hashes and sets. */
const COLLECTIONS: Readonly<Record<string, object>> = {
  '0.3.0 settled': { a: '1' },
  '0.3.0 tags': { a: true, c: true, t1: true },
  '0.3.0 user': { name: 'ada', city: 'london', f1: 'v1', visits: '3' },
};

let cluster: Cluster;
beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'] });
  await cluster.startAll();
});
afterAll(() => cluster.remove());

it.each(RELEASES)('imports each value that %s exported, with its type and TTL', async (release) => {
  const args = ['import', releasedPath(release, 'export.ndjson'), '--prefix', `${release}:`];
  const { code, err } = await runCommand([...args, '--endpoint', cluster.url('us-1')], { folder: cluster.directory });
  expect(code, err).toBe(0);
  for (const text of releasedText(release, 'export.ndjson').trimEnd().split('\n')) {
    const { key, value, encoding, contentType, ttl, expiresAt, siblings } = JSON.parse(text) as Line;
    const url = `${cluster.url('us-1')}/kv/${encodeURIComponent(`${release}:${key}`)}`;
    const { body = {} } = await ask(url);
    const collection = COLLECTIONS[`${release} ${key}`];
    const raw = Buffer.from(await (await fetch(`${url}?raw`)).arrayBuffer());
    if (encoding) expect(raw.toString(encoding), key).toBe(value);
    else expect(body.value, key).toEqual(collection ?? value);
    if (siblings) expect(body.siblings, key).toMatchObject(siblings.map((sibling) => ({ value: sibling.value })));
    // The text has the digits that `JSON.parse` rounds.
    if (key === 'json') expect(text).toContain(`"value":${raw.toString()}}`);
    if (contentType && !collection) expect(body.contentType, key).toBe(contentType);
    if (ttl) expect(Date.parse(body.expiresAt as string) / 1_000, key).toBeCloseTo(Date.now() / 1_000 + ttl, -3);
    else expect(body.expiresAt, key).toBe(expiresAt ?? null);
  }
});

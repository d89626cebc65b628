// @module-tag ci

import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { ask } from '../support/http.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

const ordersOf = (count: number) => Array.from({ length: count }, (_none, at) => ({ id: at ** 2, to: 'Zürich' }));
/** The largest has nearly 8 MiB. */
const VALUES = { small: ordersOf(100), medium: ordersOf(9_000), large: ordersOf(245_000) };

describe('large values in two regions', () => {
  let cluster: Cluster;
  const curl = (path: string, ...flags: string[]): Buffer =>
    execFileSync('curl', ['-sf', ...flags, cluster.url('eu-1') + path], { maxBuffer: 2 ** 25 });
  const compressedBytes = async (): Promise<number> => {
    const text = await (await fetch(`${cluster.url('us-1')}/metrics`)).text();
    return Number(/^meridian_packed_bytes_total\{.*form="before".*\} (\d+)/m.exec(text)?.[1]);
  };

  beforeAll(async () => {
    requireSystemPackage('curl');
    cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'] });
    await cluster.startAll();
    await cluster.waitUntilConnected();
    const client = cluster.client('us-1');
    await eventually(() => client.put('first', VALUES.small).then(compressedBytes), { what: 'a packed value' });
    for (const [key, value] of Object.entries(VALUES)) await client.put(key, value, { consistency: 'quorum' });
  });

  afterAll(() => cluster?.remove());

  it.each(Object.entries(VALUES))(
    'the %s one reaches every client whole, packed if it asks for that',
    async (key, value) => {
      const json = JSON.stringify(value);
      const envelope = String(curl(`/kv/${key}`));
      expect(envelope.startsWith(`{"key":"${key}","value":${json},"context":`)).toBe(true);
      expect(String(curl(`/kv/${key}`, '--compressed')) === envelope).toBe(true);
      expect(String(curl(`/kv/${key}?raw`, '--compressed')) === json).toBe(true);
      for (const query of ['', '?raw'])
        expect(curl(`/kv/${key}${query}`, '-H', 'Accept-Encoding: zstd').length).toBeLessThan(json.length / 2);
      expect(JSON.stringify((await cluster.client('eu-1').get(key))?.value) === json).toBe(true);
    },
  );

  it('a packed response has a tag of its own, which guards later requests', async () => {
    const url = `${cluster.url('eu-1')}/kv/small`;
    const plain = await ask(url, { headers: { 'accept-encoding': 'identity' } });
    const { headers } = await ask(url, { headers: { 'accept-encoding': 'zstd' } });
    const etag = headers.get('etag') ?? '';
    expect(etag).toBe(plain.headers.get('etag')?.replace(/"$/, '-zstd"'));
    expect([headers.get('content-encoding'), headers.get('vary')]).toEqual(['zstd', 'Accept, Accept-Encoding']);
    expect((await ask(url, { headers: { 'accept-encoding': 'zstd', 'if-none-match': etag } })).status).toBe(304);
  });

  it('text is escaped for its envelope, also for a client that takes it packed', async () => {
    const text = 'a "quoted" line\n'.repeat(500);
    await fetch(`${cluster.url('eu-1')}/kv/text`, { method: 'PUT', body: text });
    expect(JSON.parse(String(curl('/kv/text', '--compressed'))).value).toBe(text);
    expect(String(curl('/kv/text', '--compressed', '-H', 'Accept: text/plain'))).toBe(text);
  });
});

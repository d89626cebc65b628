import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { beforeEach, describe, expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'meridian-export-'));
  return () => rmSync(folder, { recursive: true });
});

describe('a key with concurrent values', () => {
  const [PAST, LATER] = ['1970-01-01T00:00:01.000Z', '2200-01-31T12:00:00.123Z'];
  const VALUES = [
    '"value":{"2":1.0, "1":12345678901234567890},"ttl":null',
    `"value":"tea","contentType":"text/plain","expiresAt":"${LATER}"`,
    '"value":"AP8=","encoding":"base64","contentType":"image/png","ttl":null',
  ];
  const rowOf = (values: readonly string[], key = 'cart') =>
    `{"key":"${key}",${values[0]},"siblings":[${values.map((value) => `{${value}}`).join(',')}]}\n`;
  const ROW = rowOf(VALUES);
  const exported = async (flags = '') => (await node.run(`export ${flags}`)).out;

  it('is exported and imported whole, however often, and replaces what the key held', async () => {
    await node.put('cart', '"old"');
    for (let times = 0; times < 2; times++) {
      expect((await node.run('import', { stdin: ROW })).code).toBe(0);
      expect(await exported()).toBe(ROW);
    }
    expect((await new MeridianClient({ endpoint: node.endpoint }).get('cart'))?.siblings).toHaveLength(3);
  });

  it('shares its requests with other rows', async () => {
    const rows = [
      ...Array.from({ length: 20 }, (_none, at) => rowOf(VALUES.slice(1), `a${10 + at}`)),
      '{"key":"b","value":1,"ttl":null}\n',
      ROW,
    ].join('');
    await node.run('import', { stdin: rows });
    // The client sends its first calls alone, until it has learned that the node takes batches.
    expect(node.requests.filter(({ method }) => method !== 'GET').length).toBeLessThanOrEqual(1 + 21 + VALUES.length);
    expect(await exported()).toBe(rows);
  });

  it('gives a value without an expiry none, although the winner has one', async () => {
    expect((await node.run('import', { stdin: rowOf([`${VALUES[1]}`, '"value":1']) })).code).toBe(0);
    expect(await exported()).toBe(rowOf([`${VALUES[1]}`, '"value":1,"ttl":null']));
  });

  it('sends no field in a batch that the previous release rejects', async () => {
    await node.run('import', { stdin: ROW + rowOf(VALUES, 'other') });
    const operations = node.requests.flatMap(({ path, body }) =>
      path.includes('/batch') ? JSON.parse(body).operations : [],
    );
    expect(operations.length).toBeGreaterThan(0);
    expect(operations.filter((operation) => 'overlap' in operation)).toEqual([]);
  });

  it('keeps them in the output of list, and under a prefix', async () => {
    await node.run('import', { stdin: rowOf(VALUES.slice(1)) });
    await node.run('import --prefix copy:', { stdin: (await node.run('list --values --json')).out });
    expect(await exported('--prefix copy:')).toBe(rowOf(VALUES.slice(1), 'copy:cart'));
  });

  it('loses only the values that have expired', async () => {
    const expired = `"value":0,"expiresAt":"${PAST}"`;
    expect((await node.run('import', { stdin: rowOf([expired, ...VALUES, expired]) })).code).toBe(0);
    expect(await exported()).toBe(ROW);
  });

  it('is whole after a request has failed between two of them', async () => {
    let puts = 0;
    node.intercept = (method) =>
      method === 'PUT' && ++puts === 2
        ? { status: 503, body: { code: 'REPLICA_UNAVAILABLE', detail: 'Away.' } }
        : undefined;
    expect((await node.run('import', { stdin: ROW })).code).toBe(0);
    expect(puts).toBe(2 + VALUES.length);
    expect(await exported()).toBe(ROW);
  });

  it('keeps its winner under last writer wins, and the others in the ledger', async () => {
    await node.putNamespace('latest', { conflict: 'lww' });
    expect((await node.run('import --namespace latest', { stdin: ROW })).code).toBe(0);
    expect(await exported('--namespace latest')).toBe(`{"key":"cart",${VALUES[0]}}\n`);
    const client = new MeridianClient({ endpoint: node.endpoint, namespace: 'latest' });
    expect(JSON.stringify(await client.ledger('cart'))).toMatch(/AP8=.*tea|tea.*AP8=/);
  });

  it('fails in a strong namespace, and is whole in the file of failed rows', async () => {
    await node.putNamespace('seats', { mode: 'strong' });
    const { code, err } = await node.run('import --namespace seats --errors failed', { stdin: ROW, folder });
    expect([code, err]).toEqual([1, expect.stringContaining('holds one value per key')]);
    expect(await exported('--namespace seats')).toBe(`{"key":"cart",${VALUES[0]}}\n`);
    expect((await node.run('import failed', { folder })).code).toBe(0);
    expect(await exported()).toBe(ROW);
  });

  it.each(['2', '[1,2]', '[null]', '[{"value":1},{}]'])('is rejected with the siblings %s', async (siblings) => {
    const { code, err } = await node.run('import', { stdin: `{"key":"a","value":1,"siblings":${siblings}}` });
    expect([code, err]).toEqual([1, expect.stringContaining('"siblings" must list')]);
  });
});

describe('an export at a node that lags', () => {
  /** The node reports each staleness for one page, and the last one from then on. */
  async function lagging(...stalenessesMs: (number | null)[]): Promise<void> {
    await node.put('new', '1');
    writeFileSync(join(folder, 'all'), 'last night');
    const { listing } = node.simulated.service;
    const list = listing.list.bind(listing);
    listing.list = async (...args) => {
      const page = await list(...args);
      const stalenessMs = stalenessesMs.length > 1 ? stalenessesMs.shift() : stalenessesMs[0];
      return new Proxy(page, {
        get: (_page, name) => (name === 'receipt' ? { ...page.receipt, stalenessMs } : Reflect.get(page, name)),
      });
    };
  }
  const file = () => readFileSync(join(folder, 'all'), 'utf8');

  it('fails, and keeps the previous file', { tags: 'ci' }, async () => {
    await lagging(null, 60_000);
    const { code, err } = await node.run('export all', { folder });
    expect([code, err]).toEqual([1, expect.stringContaining('--consistency quorum')]);
    expect([file(), readdirSync(folder)]).toEqual(['last night', ['all']]);
  });

  it('succeeds if the node catches up', { tags: 'ci' }, async () => {
    await lagging(null, 2_000);
    expect((await node.run('export all', { folder })).code).toBe(0);
    expect(file()).toBe('{"key":"new","value":1,"ttl":null}\n');
  });

  it('succeeds at the level that the operator has chosen', async () => {
    await lagging(60_000);
    expect((await node.run('export all --consistency eventual', { folder })).code).toBe(0);
    expect(file()).toContain('"new"');
  });
});

import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';
import { fileImporter, jsonLines, storedTexts } from './import-files.testing.ts';

const node = ServedNode.forEachTest();
const importing = fileImporter(node);
const stored = () => storedTexts(node);
const base64 = (text: string) => Buffer.from(text).toString('base64');
const NOW = Math.floor(Date.now() / 1_000);
const timeOf = (seconds: number) => new Date(1_000 * seconds).toISOString();

/** The expiry that was sent for each key: `null` for never, and `undefined` for the namespace's default. */
function sentExpiries(): object {
  const sent = node.requests.flatMap(
    ({ body }) => (JSON.parse(body) as { operations: { key: string; ttl?: unknown; expiresAt?: string }[] }).operations,
  );
  return Object.fromEntries(sent.map(({ key, ttl, expiresAt }) => [key, expiresAt ?? ttl]));
}

describe('import of DynamoDB', () => {
  const Items = [
    {
      id: { N: '12345678901234567890123' },
      n: { NS: ['57.92947112575566123', '+.50', '-007', '1E+3'] },
      more: { M: { list: { L: [{ BOOL: false }, { NULL: true }, { SS: ['a'] }] }, S: { B: '/wA=' } } },
      keys: { BS: ['AA=='] },
    },
    { id: { S: 'b' }, value: { S: 'Bike' }, ttl: { N: '5' }, _id: { S: '' } },
  ];
  const [first, second] = Items.map((Item) => jsonLines([{ Item }])) as [string, string];
  const page = (at: number, more = {}) => JSON.stringify({ Items: [Items[at]], ...more });

  it.each<[string, Record<string, string | Buffer>]>([
    ['an export to S3', { 'a.gz': gzipSync(first), 'empty.gz': gzipSync(''), 'b.gz': gzipSync(second) }],
    ['a scan', { scan: JSON.stringify({ Items, Count: 2, ConsumedCapacity: null }, null, 4) }],
    ['a scan with its count first', { scan: JSON.stringify({ Count: 2, Items }) }],
    ['a scan in UTF-16', { scan: Buffer.from(`\ufeff${JSON.stringify({ Items }, null, 4)}`, 'utf16le') }],
    ['pages of a scan', { scan: `{"Items":[],"NextToken":"x"}\n${page(0, { NextToken: 'y' })}\n${page(1)}` }],
    ['bare items', { items: JSON.stringify(Items) }],
  ])('decodes %s', async (_name, files) => {
    expect(await importing(files, '--key id')).toMatchObject({ code: 0, err: expect.not.stringContaining('page') });
    expect(await stored()).toEqual({
      '12345678901234567890123':
        '{"n":[57.92947112575566123,0.50,-7,1E+3],"more":{"list":[false,null,["a"]],"S":"/wA="},"keys":["AA=="]}',
      b: '{"value":"Bike","ttl":5,"_id":""}',
    });
    expect(Object.values(sentExpiries())).toEqual([undefined, undefined]);
  });

  it('needs the sort key too', async () => {
    const orders = jsonLines(['1', '2'].map((N) => ({ Item: { PK: { S: 'c' }, SK: { N } } })));
    expect(await importing({ orders })).toMatchObject({ code: 2, err: expect.stringContaining('add --key') });
    expect(await importing({ orders }, '--key PK')).toMatchObject({ code: 2, err: expect.stringContaining('twice') });
    await importing({ orders }, '--key PK --key SK');
    expect(await stored()).toEqual({ 'c/1': '{"PK":"c","SK":1}', 'c/2': '{"PK":"c","SK":2}' });
  });

  it('expires items as DynamoDB does', async () => {
    const ends = { soon: { N: `${NOW + 600}` }, zero: { N: '0' }, far: { N: '9999999999' }, text: { S: `${NOW}` } };
    const items = jsonLines([
      ...Object.entries(ends).map(([S, end]) => ({ id: { S }, end })),
      { id: { S: 'missing' } },
    ]);
    const misspelled = await importing({ items }, '--key id --ttl-attribute ends');
    expect(misspelled).toMatchObject({ code: 2, err: expect.stringContaining('no DynamoDB item has a number') });
    expect((await importing({ items }, '--key id --ttl-attribute end')).code).toBe(0);
    expect(sentExpiries()).toEqual({ soon: timeOf(NOW + 600), zero: null, far: null, text: null, missing: null });
  });

  it('warns about a scan that has more pages, and rejects one that is cut off', async () => {
    const cut = await importing({ scan: JSON.stringify({ Items }).slice(0, -9) }, '--key id');
    expect([cut.code, cut.err, await stored()]).toEqual([2, expect.stringContaining('incomplete'), {}]);
    const { err } = await importing({ scan: page(1, { LastEvaluatedKey: { id: { S: 'b' } } }) }, '--key id');
    expect(err).toContain('scan is one page of a longer result');
  });

  it.each([
    [{ Item: { id: { S: 'a' }, n: { N: 'many' } } }, '"n" is not a valid DynamoDB attribute'],
    [{ Metadata: {}, Keys: { id: { S: 'a' } }, NewImage: { id: { S: 'a' } } }, 'incremental export'],
  ])('fails the row %j, also when it is imported again from the failed rows', async (row, problem) => {
    const failure = { code: 1, err: expect.stringContaining(problem) };
    expect(await importing({ items: jsonLines([row]) }, '--key id --errors failed')).toMatchObject(failure);
    expect(await importing({}, 'failed --key id --errors again')).toMatchObject(failure);
    expect(await importing({}, 'again --key id')).toMatchObject(failure);
  });

  it('leaves a plain row with a field Items alone', async () => {
    await importing({ carts: '{"Items":[{"name":"Tea"}],"id":"a"}' }, '--key id');
    expect(await stored()).toEqual({ a: '{"Items":[{"name":"Tea"}]}' });
  });
});

describe('import of MongoDB', () => {
  const SAME =
    '"price":{"$numberDecimal":"1.10"},"nan":{"$numberDouble":"NaN"},"_id":{"$oid":"5f01"},' +
    '"uuid":{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}},"bytes":{"$binary":{"base64":"/wA=","subType":"00"}}';

  it.each([
    ['relaxed', '"n":[1234567890123456789,9,1.0],"at":{"$date":"2020-01-02T03:04:05Z"}'],
    [
      'canonical',
      '"n":[{"$numberLong":"1234567890123456789"},{"$numberInt":"9"},{"$numberDouble":"1.0"}],"at":{"$date":{"$numberLong":"1577934245000"}}',
    ],
  ])('decodes %s Extended JSON', async (_name, fields) => {
    const rows = ['{"value":1,"ttl":5,"_id":"plain"}', `{${fields},${SAME}}`];
    for (const text of [rows.join('\n'), `[${rows.join(',')}]`]) {
      expect((await importing({ text })).code).toBe(0);
      expect(await stored()).toEqual({
        plain: '{"value":1,"ttl":5}',
        '5f01':
          '{"n":[1234567890123456789,9,1.0],"at":"2020-01-02T03:04:05.000Z","price":1.10,"nan":{"$numberDouble":"NaN"},' +
          '"uuid":"00112233-4455-6677-8899-aabbccddeeff","bytes":"/wA="}',
      });
    }
  });

  it('takes the key and the value from the fields that flags name, and nothing else', async () => {
    const text = '{"_id":{"$oid":"5f01"},"sku":"a","n":{"$numberInt":"1"},"ttl":5}';
    await importing({ text }, '--key sku --value n');
    expect(sentExpiries()).toStrictEqual({ a: undefined });
    await importing({ text }, '--key sku --format json --prefix raw:');
    expect(await stored()).toEqual({ a: '1', 'raw:a': '{"_id":{"$oid":"5f01"},"n":{"$numberInt":"1"},"ttl":5}' });
  });
});

describe('import of Consul and etcd', () => {
  const header = { cluster_id: 1, revision: 9 };
  const api = { LockIndex: 0, ModifyIndex: 3, Flags: 0 };

  it('decodes an export of Consul, and says that it drops flags', async () => {
    const rows = [
      { value: base64('shop\n'), flags: 42, key: 'app/name' },
      { key: 'app/image', flags: 0, value: '/wA=' },
    ];
    const { code, err } = await importing({ consul: JSON.stringify(rows, null, '\t') });
    expect([code, err]).toEqual([0, expect.stringContaining('"flags" is not imported')]);
    expect(sentExpiries()).toEqual({ 'app/name': null, 'app/image': null });
    expect(Object.fromEntries(await node.values())).toEqual({
      'app/name': { bytes: Buffer.from('shop\n'), contentType: 'text/plain;charset=utf-8' },
      'app/image': { bytes: Buffer.of(255, 0), contentType: 'application/octet-stream' },
    });
  });

  it.each([
    [
      'a Consul session',
      [
        { ...api, Key: 'a', Value: base64('shop') },
        { ...api, Key: 'b', Value: null },
        { ...api, Key: 'leader', Value: null, Session: 'adf4' },
      ],
    ],
    [
      'a lease',
      {
        header,
        kvs: [
          { key: base64('a'), value: base64('shop') },
          { key: base64('b') },
          { key: base64('leader'), lease: 7587 },
        ],
        count: 3,
      },
    ],
  ])('fails a key that ends with %s, and writes the others', async (cause, content) => {
    const { code, err } = await importing({ keys: JSON.stringify(content) });
    expect([code, err]).toEqual([1, expect.stringMatching(`item 3: "leader" .* ${cause}`)]);
    expect([await stored(), sentExpiries()]).toEqual([
      { a: 'shop', b: '' },
      { a: null, b: null },
    ]);
  });

  it('reads an empty response of etcd', async () => {
    const { code, err } = await importing({ keys: JSON.stringify({ header }) });
    expect([code, err]).toEqual([0, expect.stringContaining('imported 0 rows')]);
  });

  it.each([
    ['--key key', 'needs neither --key nor --value'],
    ['--format consul', 'found an export of etcd'],
    ['--ttl-attribute end', 'applies only to an export of DynamoDB'],
  ])('rejects %s for etcd', async (flags, problem) => {
    const keys = JSON.stringify({ header, kvs: [{ key: base64('a') }] });
    expect(await importing({ keys }, flags)).toMatchObject({ code: 2, err: expect.stringContaining(problem) });
  });
});

describe('import of Cloudflare KV', () => {
  const expiration = NOW + 600;
  const importRows = (rows: readonly object[], flags = '') => importing({ bulk: JSON.stringify(rows, null, 2) }, flags);

  it('reads all rows in the format that any of them shows, and says that it drops metadata', async () => {
    const { code, err } = await importRows([
      { key: 'page', value: '<a href="/">\n' },
      { key: 'image', value: '/wAB', base64: true, metadata: { owner: 'ada' } },
      { key: 'text', value: '/wAB', base64: false, expiration },
      { key: 'short', value: 'x', expiration_ttl: 60, expiration },
      { key: 'zero', value: 'x', expiration: 0 },
    ]);
    expect([code, err]).toEqual([0, expect.stringContaining('"metadata" is not imported')]);
    expect((await node.values()).get('image')?.bytes).toEqual(Buffer.of(255, 0, 1));
    expect(await stored()).toMatchObject({ page: '<a href="/">\n', text: '/wAB' });
    expect(sentExpiries()).toEqual({ page: null, image: null, text: timeOf(expiration), short: 60, zero: null });
  });

  it('needs --format if all rows are also rows of Meridian', async () => {
    await importRows([{ key: 'json', value: 'x' }]);
    await importRows([{ key: 'text', value: 'x' }], '--format cloudflare');
    expect(await stored()).toEqual({ json: '"x"', text: 'x' });
  });

  it.each([
    [{ value: 1, base64: false }, '"value" must be a string'],
    [{ value: 'x', base64: 'true' }, '"base64" must be true or false'],
    [{ value: 'x', expiration_ttl: '60' }, '"expiration_ttl" must be a number'],
    [{ value: 'eA', base64: true }, 'not padded base64'],
    [{ value: 'x', expiration: Date.UTC(2030, 0) }, 'seconds since 1970'],
  ])('rejects the row %j', async (row, problem) => {
    const { code, err } = await importRows([{ key: 'a', ...row }]);
    expect([code, err, await stored()]).toEqual([1, expect.stringContaining(problem), {}]);
  });

  it('warns once that --value drops the expiry and the encoding', async () => {
    const rows = ['a', 'b'].map((key) => ({ key, value: '/wAB', base64: true, expiration, title: 'x' }));
    const { code, err } = await importRows(rows, '--value value');
    expect(code).toBe(0);
    expect(err.match(/--value drops .*base64.*expiration/g)).toHaveLength(1);
    expect(err).not.toContain('title');
    expect((await stored()).a).toBe('"/wAB"');
  });
});

it.each([
  ["Consul's API without indexes", '[{"Key":"a","Flags":0,"Value":"NQ=="}]', '', '5'],
  ['MongoDB without _id', '{"sku":"a","n":{"$numberLong":"5"}}', '--key sku', '{"n":5}'],
  ['Meridian with a value like a wrapper', '{"key":"a","value":{"$numberLong":"5"}}', '', '{"$numberLong":"5"}'],
])('recognizes a row of %s', async (_name, text, flags, stored) => {
  expect((await importing({ text }, flags)).code).toBe(0);
  expect(await storedTexts(node)).toEqual({ a: stored });
});

it('says that a TTL attribute in milliseconds has no effect', async () => {
  const text = '{"Item":{"id":{"S":"a"},"e":{"N":"1900000000000"}}}';
  expect((await importing({ text }, '--key id --ttl-attribute e')).err).toContain('Some items never expire');
});

it('rejects a second --value, which would drop the first', async () => {
  expect((await importing({ text: 'key,a,b\nx,1,2\n' }, '--value a --value b')).code).toBe(2);
});

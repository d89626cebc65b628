import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { requireSystemPackage } from '../../../../../test/support/system-packages.ts';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-exports-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const ITEMS = [
  {
    Id: { N: '103' },
    Title: { S: 'It\'s "x"' },
    Tags: { SS: ['a', 'b'] },
    Sizes: { NS: ['1', '2.5'] },
    Sold: { BOOL: false },
    More: { M: { list: { L: [{ N: '1' }, { NULL: true }] }, card: { N: '1234567890123456' } } },
  },
  { Id: { N: '104' }, Title: { S: 'Bike' } },
];
const DYNAMODB = {
  103: {
    Title: 'It\'s "x"',
    Tags: ['a', 'b'],
    Sizes: [1, 2.5],
    Sold: false,
    More: { list: [1, null], card: '1234567890123456' },
  },
  104: { Title: 'Bike' },
};
const base64 = (text: string) => Buffer.from(text).toString('base64');
const PAIR = { key: 'app/name', flags: 0, value: base64('shop') };
const HTTP_PAIR = { LockIndex: 0, Key: 'app/name', Flags: 0, Value: base64('shop'), CreateIndex: 3, ModifyIndex: 3 };

describe('import names the command that converts an export of', () => {
  const EXPORTS: [string, string, readonly string[], object][] = [
    ['a DynamoDB table in S3', ITEMS.map((Item) => JSON.stringify({ Item })).join('\n'), ['--key', 'Id'], DYNAMODB],
    ['aws dynamodb scan', JSON.stringify({ Items: ITEMS, Count: 2 }, null, 4), ['--key', 'Id'], DYNAMODB],
    ['consul kv export', JSON.stringify([PAIR], null, '\t'), [], { 'app/name': 'shop' }],
    [
      "Consul's HTTP API",
      JSON.stringify([HTTP_PAIR, { ...HTTP_PAIR, Key: 'leader', Session: 'adf4' }]),
      [],
      { 'app/name': 'shop' },
    ],
    [
      'etcdctl get',
      JSON.stringify({
        header: { cluster_id: 1 },
        kvs: [
          { key: base64('a'), version: 2, value: base64('shop') },
          { key: base64('b') },
          { key: base64('leader'), lease: 7587 },
        ],
        count: 2,
      }),
      [],
      { a: 'shop', b: '' },
    ],
    ['mongoexport', '{"_id":{"$oid":"5f1"},"n":1}\n{"_id":7,"n":2}\n', [], { '5f1': { n: 1 }, 7: { n: 2 } }],
  ];

  async function adviceFor(content: string | Buffer) {
    writeFileSync(join(directory, 'in'), content);
    const { code, err } = await runCommand(['import', 'in'], {
      folder: directory,
      env: { MERIDIAN_ENDPOINT: node.endpoint },
    });
    const [, convert = '', flags = ''] = /Convert it: (.*) \| meridian import(.*)\n$/.exec(err) ?? [];
    return { code, convert, flags };
  }

  it.each(EXPORTS)('%s, and writes nothing', async (_name, text) => {
    for (const content of [text, gzipSync(text)])
      expect(await adviceFor(content)).toMatchObject({ code: 2, convert: expect.stringMatching('jq -c') });
    expect((await node.values()).size).toBe(0);
  });

  it.each(EXPORTS)('%s, and that command works', { tags: 'ci' }, async (_name, text, key, expected) => {
    requireSystemPackage('jq');
    const env = { MERIDIAN_ENDPOINT: node.endpoint };
    for (const content of [text, gzipSync(text)]) {
      const { convert, flags } = await adviceFor(content);
      const rows = execFileSync('sh', ['-c', convert], { cwd: directory });
      const how = key.length > 0 ? key : flags.split(' ').filter(Boolean);
      expect((await runCommand(['import', ...how], { stdin: rows, env })).code).toBe(0);
      const stored = [...(await node.values())].map(([name, { bytes, contentType }]) => {
        const value = bytes.toString();
        return [name, contentType === 'application/json' ? (JSON.parse(value) as object) : value];
      });
      expect(Object.fromEntries(stored)).toEqual(expected);
      await node.reset();
    }
  });
});

describe("import of Cloudflare KV's bulk format", () => {
  // The node's clock starts at 2026-01-01.
  const expiration = Date.UTC(2026, 5) / 1_000;
  const importRows = (rows: readonly object[], ...flags: string[]) => {
    writeFileSync(join(directory, 'bulk.json'), JSON.stringify(rows, null, 2));
    return runCommand(['import', 'bulk.json', ...flags], {
      folder: directory,
      env: { MERIDIAN_ENDPOINT: node.endpoint },
    });
  };

  it('decodes base64, keeps expiries, and says that it drops metadata', async () => {
    const { code, err } = await importRows([
      { key: 'image', value: '/wAB', base64: true, metadata: { owner: 'ada' } },
      { key: 'text', value: '/wAB', base64: false, expiration },
      { key: 'short', value: 'x', expiration_ttl: 600, expiration },
      { key: 'forever', value: 'x', expiration: 0 },
    ]);
    expect(code).toBe(0);
    expect(err).toContain('"metadata" is not imported');
    const values = await node.values();
    expect([...(values.get('image')?.bytes ?? [])]).toEqual([255, 0, 1]);
    expect(values.get('text')?.bytes.toString()).toContain('/wAB');
    const { out } = await runCommand(['export'], { env: { MERIDIAN_ENDPOINT: node.endpoint } });
    const rows = out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { key: string; expiresAt?: string });
    expect(Object.fromEntries(rows.map(({ key, expiresAt }) => [key, expiresAt?.slice(0, 16)]))).toStrictEqual({
      image: undefined,
      text: '2026-06-01T00:00',
      short: '2026-01-01T00:10',
      forever: undefined,
    });
  });

  it.each([
    [{ value: 1, base64: false }, '"value" must be a string'],
    [{ value: 'x', base64: 'true' }, '"base64" must be true or false'],
    [{ value: 'x', expiration_ttl: '60' }, '"expiration_ttl" must be a number'],
    [{ value: 'eA', base64: true }, 'not padded base64'],
    [{ value: 'x', expiration: Date.UTC(2030, 0) }, 'seconds since 1970'],
  ])('rejects the row %j', async (row, problem) => {
    const { code, err } = await importRows([{ key: 'a', ...row }]);
    expect(code).not.toBe(0);
    expect(err).toContain(problem);
    expect((await node.values()).size).toBe(0);
  });

  it('warns once that --value drops the expiry and the encoding', async () => {
    const row = { value: '/wAB', base64: true, expiration, title: 'x' };
    const { code, err } = await importRows(
      [
        { key: 'a', ...row },
        { key: 'b', ...row },
      ],
      '--value',
      'value',
    );
    expect(code).toBe(0);
    expect(err.match(/--value drops .*base64.*expiration/g)).toHaveLength(1);
    expect(err).not.toContain('title');
    expect((await node.values()).get('a')?.bytes.toString()).toBe('"/wAB"');
  });
});

import { gzipSync } from 'node:zlib';
import { MeridianClient } from '@meridian/client/client';
import { fieldsText } from '@meridian/client/reports/figures';
import { COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import { describe, expect, it } from 'vitest';
import { makeFieldConflict, makeOverruledRemoval } from '../../http/field-conflict.testing.ts';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { type CommandOptions, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

const meridian = (args: readonly string[], options: CommandOptions = {}) =>
  runCommand(args, { ...options, env: { MERIDIAN_ENDPOINT: node.endpoint } });
const shown = async (...args: readonly string[]) => (await meridian(args, { isTerminal: true })).out;

describe('meridian merge', () => {
  it('creates a key only with --create, and says so', async () => {
    expect(await meridian(['merge', 'cart', '{"a":1}'])).toMatchObject({
      code: 3,
      err: expect.stringContaining('add --create'),
    });
    expect(await shown('merge', 'cart', '{"a":1}', '--create', '--ttl', '1h')).toBe('created\n');
    expect(node.requests.at(-1)?.body).toBe('{"merge":{"a":1},"create":true,"ttl":3600}');
    expect(await shown('merge', 'cart', '{"b":2}', '--create')).toBe('changed\n');
    expect(await shown('get', 'cart')).toMatch(/"a": 1,\n {2}"b": 2\n}\nexpires /);
  });
});

describe('meridian increment', () => {
  it('adds fractions exactly', async () => {
    expect(await shown('increment', 'n', '.1')).toBe('0.1\n');
    expect(await shown('increment', 'n', '+0.20')).toBe('0.3\n');
    expect(await shown('increment', 'n', '-0.00000000000000001')).toBe('0.29999999999999999\n');
    expect(await shown('increment', 'n', '007', '--json')).toBe('{"key":"n","value":7.29999999999999999}\n');
  });

  it('counts in fields, and prints their sums', async () => {
    expect(await shown('increment', 'cart', '{"items":{"tea":2},"n":1}')).toBe('{"items":{"tea":2},"n":1}\n');
    expect(await shown('increment', 'cart', '{"n":12345678901234567890.5}', '--json')).toBe(
      '{"key":"cart","value":{"n":12345678901234567891.5}}\n',
    );
    expect((await meridian(['increment', 'cart', '{"items":{"tea":"2"}}'])).err).toContain(
      '"increment.items.tea" must be a number',
    );
    expect(await meridian(['increment', 'cart', 'items.tea'])).toMatchObject({
      code: 2,
      err: expect.stringContaining('{"items":'),
    });
  });
});

describe('hashes and sets', () => {
  const HASH = { name: 'Ada', 'data:;base64,/w==': 'data:;base64,/g==', visits: '2' };
  const entries = async (namespace: string) => {
    const { items } = await new MeridianClient({ endpoint: node.endpoint, namespace }).listPage({});
    return items.map(({ key, value, contentType }) => ({ key, value, contentType }));
  };
  const putBoth = async () => {
    await node.put('hash', JSON.stringify({ ...HASH, visits: '1' }), COLLECTION_MEDIA.hash);
    await meridian(['increment', 'hash', '{"visits":1}']);
    await node.put('set', '{"a":true}', COLLECTION_MEDIA.set);
    await meridian(['merge', 'set', '{"b":true}']);
  };

  it('are printed as JSON', async () => {
    await putBoth();
    expect(await shown('get', 'set')).toBe('{\n  "a": true,\n  "b": true\n}\na Redis set\n');
    expect(await shown('get', 'hash')).toMatch(/"name": "Ada".*\na Redis hash\n$/s);
    expect(JSON.parse((await meridian(['get', 'hash'])).out)).toEqual(HASH);
    expect((await meridian(['list', 'set', '--values'])).out).toBe('set\t{"a":true,"b":true}\n');
  });

  it('keep their type through an export and an import', async () => {
    await putBoth();
    const rows = (await meridian(['export'])).out;
    const files = {
      lines: rows,
      array: `[${rows.trim().replaceAll('\n', ',')}]`,
      packed: gzipSync(rows),
      listed: (await meridian(['list', '--values', '--json'])).out,
    };
    for (const [namespace, stdin] of Object.entries(files)) {
      await node.putNamespace(namespace);
      expect((await meridian(['import', '--namespace', namespace], { stdin })).code).toBe(0);
      expect(await entries(namespace)).toEqual([
        { key: 'hash', value: HASH, contentType: COLLECTION_MEDIA.hash },
        { key: 'set', value: { a: true, b: true }, contentType: COLLECTION_MEDIA.set },
      ]);
    }
  });

  it('keep their type when the client writes them back', async () => {
    await putBoth();
    const client = new MeridianClient({ endpoint: node.endpoint });
    await client.update<object>('hash', (hash) => ({ ...hash, name: 'Grace' }), { merge: 'fields' });
    await client.put('set', { c: true }, await client.read('set'));
    expect(await entries('default')).toEqual([
      { key: 'hash', value: { ...HASH, name: 'Grace' }, contentType: COLLECTION_MEDIA.hash },
      { key: 'set', value: { c: true }, contentType: COLLECTION_MEDIA.set },
    ]);
  });
});

describe('a conflict in a field', () => {
  it('is named by get, whose JSON can be imported', async () => {
    await node.reset({ regions: TWO_REGIONS });
    await makeFieldConflict(node.simulated);
    expect(await shown('get', 'cart')).toMatch(
      /^2 concurrent values.*\nThey disagree in the field items\.thé\.\n● written in eu-central/,
    );
    expect((await meridian(['get', 'cart'])).err).toContain('They disagree in the field items.thé.');
    const { out: stdin } = await meridian(['get', 'cart', '--json']);
    expect(JSON.parse(stdin).conflicts).toEqual([['items', 'thé']]);
    expect((await meridian(['import', '--prefix', 'old:'], { stdin })).code).toBe(0);
  });

  it('is found by list and named by get if a removal has lost it', async () => {
    await node.reset({ regions: TWO_REGIONS });
    await makeOverruledRemoval(node.simulated);
    expect((await meridian(['list', '--conflicts'])).out).toBe('user\n');
    const sentence = /A removal of the field rôle in eu-central \(.+\) was overruled/;
    expect(await shown('get', 'user')).toMatch(sentence);
    expect((await meridian(['get', 'user'])).err).toMatch(sentence);
    const { out: stdin } = await meridian(['get', 'user', '--json']);
    expect((await meridian(['import', '--prefix', 'old:'], { stdin })).code).toBe(0);
  });

  it('is described without doubt about where a name ends, and briefly', () => {
    expect(fieldsText([['a', 'b'], ['a.b'], ['']])).toBe('the fields a.b, "a.b" and ""');
    expect(fieldsText(Array.from({ length: 12 }, (_, at) => [`f${at}`]))).toMatch(/^the fields f0, .*, f9 and 2 more$/);
  });
});

import { expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';
import { fileImporter, jsonLines, storedTexts } from './import-files.testing.ts';

const node = ServedNode.forEachTest();
const importing = fileImporter(node);

it('a repeated key fails the import of a pipe before its first write', async () => {
  const stdin = jsonLines(Array.from({ length: 1_201 }, (_, at) => ({ key: `k${at % 1_200}`, value: at })));
  const { code, err } = await node.run('import', { stdin });
  expect([code, err]).toEqual([2, expect.stringContaining('"k0" occurs twice (line 1, and line 1201)')]);
  expect(node.requests).toEqual([]);
});

it('files are checked together, and --last-wins keeps the last row', async () => {
  const files = { 'a.csv': 'key,value\nx,first\ny,only\n', 'b.json': '[{"key":"x","value":2}]' };
  expect((await importing(files)).err).toContain('(a.csv, line 2, and b.json, line 1, item 1)');
  expect(await storedTexts(node)).toEqual({});
  expect(await importing(files, '--last-wins')).toMatchObject({
    code: 0,
    err: expect.stringContaining('leaves out 1 row,'),
  });
  expect(await storedTexts(node)).toEqual({ x: '2', y: 'only' });
});

it('a failed row names its file', async () => {
  const { code, err } = await importing({ a: '{"key":"x","value":1}', b: '{"key":"y"}' });
  expect([code, err]).toEqual([1, expect.stringContaining('b, line 1: The row has no "value"')]);
});

it.each([
  ['CSV', 'Shop,order,n\na,1,x\na,2,y\n'],
  ['JSON', '{"Shop":"a","order":"1","n":"x"}\n{"Shop":"a","order":"2","n":"y"}\n'],
])('several fields of %s form a key, and stay in the value', async (_name, text) => {
  expect((await importing({ text }, '--key shop --key order')).code).toBe(0);
  expect(await storedTexts(node)).toEqual({
    'a/1': '{"Shop":"a","order":"1","n":"x"}',
    'a/2': '{"Shop":"a","order":"2","n":"y"}',
  });
});

it('different fields that join to the same key count as a repeated key', async () => {
  expect((await importing({ text: 'a,b\nx/y,z\nx,y/z\n' }, '--key a --key b')).err).toContain('"x/y/z" occurs twice');
});

import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
const typeOf = async (key: string) => (await node.values()).get(key)?.contentType;

it.each([
  ['{\n  "a": 1\n}\n', 'application/json'],
  [' \t[1]\r\n', 'application/json'],
  ['691\n', 'application/json'],
  ['\ufeff{"a":1}\r\n', 'text/plain;charset=utf-8'],
])('get returns the bytes of the file %j, which is stored as %s', async (text, type) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'meridian-put-'));
  writeFileSync(join(directory.path, 'file'), text);
  for (const flag of ['--create', '']) {
    expect((await node.run(`put k --file file ${flag}`, { folder: directory.path })).code).toBe(0);
    expect([(await node.run('get k')).out, await typeOf('k')]).toEqual([text, type]);
  }
});

it('stores a file with a byte order mark as JSON if --type says so', async () => {
  await node.run('put k - --type application/json', { stdin: '\ufeff{"a":1}' });
  expect([(await node.run('get k')).out, await typeOf('k')]).toEqual(['{"a":1}', 'application/json']);
});

it('increments and merges piped JSON that ends with a line break', async () => {
  await node.run('put count -', { stdin: '5\n' });
  await node.run('put cart -', { stdin: '{"a":1}\n' });
  expect((await node.run('get cart')).out).toBe('{"a":1}\n');
  expect([(await node.run('increment count 1')).code, (await node.run('merge cart {"b":2}')).code]).toEqual([0, 0]);
  expect(JSON.parse((await node.run('get count')).out)).toBe(6);
  expect(JSON.parse((await node.run('get cart')).out)).toEqual({ a: 1, b: 2 });
});

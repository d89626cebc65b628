import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { directoryWith } from '../fixtures.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

it('delete --context leaves a value that was written since', async () => {
  await node.put('k', '1');
  const { context } = JSON.parse((await node.run('get k --json')).out);
  await node.put('k', '2');
  await node.run(`delete k --context=${context}`);
  expect((await node.run('get k')).out).toBe('2');
});

it('delete goes on after a missing key, and list keeps to its range', async () => {
  for (const key of 'abcd') await node.put(key, '1');
  expect(await node.run('delete none c')).toMatchObject({ code: 3, err: 'meridian: Not found: "none".\n' });
  expect((await node.run('list --start b --end d')).out).toBe('b\n');
});

it.each(['get k', 'list'])('%s passes on its staleness and its timeout', async (command) => {
  await node.run(`${command} --max-staleness 5s --timeout-ms 30000`);
  expect(node.requests[0]?.path).toContain('max-staleness=5');
  expect(Number(node.requests[0]?.headers['meridian-timeout'])).toBeGreaterThan(10_000);
});

it.each([
  'get k --max-staleness soon',
  'put k {x --type application/json',
  'put k 1 --file notes',
  'put k 1 --session notes',
  'import --in-flight 65',
  'import .',
])('%s sends nothing, and changes no file', async (line) => {
  const directory = directoryWith({ notes: 'my notes' });
  expect([(await node.run(line, { folder: directory })).code, node.requests]).toEqual([2, []]);
  expect(readFileSync(join(directory, 'notes'), 'utf8')).toBe('my notes');
});

it('a new session file is private, and a level beside it counts', async () => {
  const directory = directoryWith();
  await node.run('put k 1 --session session --consistency quorum', { folder: directory });
  expect([statSync(join(directory, 'session')).mode & 0o777, node.requests[0]?.path]).toEqual([
    0o600,
    '/kv/k?consistency=quorum',
  ]);
});

it('put stores what is no text as bytes, and get gives them back', async () => {
  await node.run('put k -', { stdin: 'a\0' });
  expect((await node.values()).get('k')?.contentType).toBe('application/octet-stream');
  expect((await node.run('get k')).out).toBe('a\0');
});

it('export reads every page', async () => {
  for (const key of 'ab') await node.put(key, '1');
  const { listing } = node.simulated.service;
  const list = listing.list.bind(listing);
  listing.list = (namespace, range, options) => list(namespace, { ...range, limit: 1 }, options);
  expect((await node.run('export')).out).toMatch(/^{"key":"a".*\n{"key":"b".*\n$/);
});

it('list describes bytes, and keeps each key on one line of a terminal', async () => {
  await node.put('a\nb', 'x', 'image/png');
  expect((await node.run('list --values', { isTerminal: true })).out).toBe('"a\\nb"\t<image/png>\n');
});

it('put says on a terminal whether it has replaced a value, and names a missing file', async () => {
  const put = async () => (await node.run('put k 1', { isTerminal: true })).out;
  expect([await put(), await put()]).toEqual(['created\n', 'replaced\n']);
  expect(await node.run('put k --file gone')).toMatchObject({
    code: 2,
    err: 'meridian: gone: there is no such file\n',
  });
});

it('export gives a script its summary, and names a file that it cannot write', async () => {
  await node.put('k', '1');
  const directory = directoryWith();
  expect(JSON.parse((await node.run('export rows --json', { folder: directory })).out)).toMatchObject({
    rows: 1,
    conflicts: 0,
  });
  expect(await node.run('export no/rows', { folder: directory })).toMatchObject({
    code: 2,
    err: 'meridian: no/rows: cannot be written (ENOENT); check that its directory exists and is writable\n',
  });
});

it('a session file of another secret fails one command', async () => {
  const directory = directoryWith({ session: 'A'.repeat(24) });
  expect((await node.run('put k 1 --session session', { folder: directory })).err).toContain('The session has ended');
  expect((await node.run('put k 1 --session session', { folder: directory })).code).toBe(0);
});

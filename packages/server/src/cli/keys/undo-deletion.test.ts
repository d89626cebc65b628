import { hash } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { MeridianClient } from '@meridian/client/client';
import { beforeEach, describe, expect, it } from 'vitest';
import { type CommandOptions, runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'meridian-undo-'));
  return () => rmSync(folder, { recursive: true });
});

const LATER = '2200-01-31T12:00:00.123Z';
const VALUES = [
  '"value":{"2":1.0, "1":12345678901234567890,"value":"é"},"ttl":null',
  '"value":12345678901234567890.10,"ttl":null',
  '"value":null,"ttl":null',
  `"value":"tea\\n","contentType":"text/plain","expiresAt":"${LATER}"`,
  '"value":"AP8=","encoding":"base64","contentType":"image/png","ttl":null',
  '"value":"","contentType":"text/plain","ttl":null',
];
const rowsOf = (values: readonly string[]) => values.map((value, at) => `{"key":"t1/${at}",${value}}\n`).join('');
const siblingsRow = (values: readonly string[]) =>
  `{"key":"t1/siblings",${values[0]},"siblings":[${values.map((value) => `{${value}}`).join(',')}]}\n`;

const clientOf = (namespace = 'default') => new MeridianClient({ endpoint: node.endpoint, namespace });
const exported = async (namespace = 'default') => (await node.run(`export --namespace ${namespace}`)).out;
const fill = (count: number) => node.run('import', { stdin: rowsOf(Array(count).fill('"value":1')) });
const remove = (flags = '', options: CommandOptions = {}) =>
  node.run(`delete --prefix t1/ --yes --save undo.ndjson ${flags}`, { folder, ...options });
/** Runs the printed command, without the environment and the directory of the deletion. */
const undo = ({ out }: { out: string }, ...flags: string[]) =>
  runCommand([...(/^To undo: meridian (.*)$/m.exec(out)?.[1] ?? '').split(' '), ...flags]);
const isDelete = (method: string, url: URL, body: string) =>
  (method === 'DELETE' && !url.searchParams.has('dryRun')) || body.includes('"op":"delete"');

/** Runs `work` before each of the command's first `times` requests that delete. */
function beforeDeletes(times: number, work: () => Promise<unknown>): void {
  let left = times;
  let running: Promise<unknown> | undefined;
  node.intercept = async (method, url, body) => {
    if (url.pathname.endsWith('revoked') && running) return undefined;
    if (!isDelete(method, url, body)) return undefined;
    if (!running && left-- > 0) running = work().finally(() => (running = undefined));
    await running;
    return undefined;
  };
}

describe.each([
  ['siblings', {}],
  ['lww', { conflict: 'lww' }],
  ['strong', { mode: 'strong' }],
] as const)('in a namespace with %s', (name, settings) => {
  const flag = `--namespace ${name}`;
  beforeEach(() => node.putNamespace(name, settings));

  it('brings back every kind of value, whatever the default TTL is', async () => {
    const client = clientOf(name);
    const stdin = rowsOf(VALUES) + (name === 'siblings' ? siblingsRow(VALUES) : '');
    expect((await node.run(`import ${flag}`, { stdin })).code).toBe(0);
    await client.increment('t1/counter', 500);
    await client.merge('t1/fields', { a: 1 }, { create: true, ttlSeconds: 3_600 });
    await client.put('t10/other', 1);
    await client.putNamespace(name, { defaultTtl: 60 });
    const before = await exported(name);

    const deletion = await remove('', { env: { MERIDIAN_NAMESPACE: name } });
    expect([deletion.code, deletion.err]).toEqual([0, '']);
    expect([...(await node.values(name)).keys()]).toEqual(['t10/other']);
    expect(statSync(join(folder, 'undo.ndjson')).mode & 0o777).toBe(0o600);
    expect(await undo(deletion)).toMatchObject({ code: 0 });
    expect(await exported(name)).toBe(before);
  });

  it('saves a key again that changed before its delete', async () => {
    await clientOf(name).increment('t1/credit', 500);
    beforeDeletes(2, () => clientOf(name).increment('t1/credit', 7));
    const deletion = await remove(flag);
    expect([deletion.code, await exported(name)]).toEqual([0, '']);
    expect((await undo(deletion)).code).toBe(0);
    expect(await exported(name)).toBe('{"key":"t1/credit","value":514,"ttl":null}\n');
  });

  it('keeps and names a key that never stops changing', async () => {
    await clientOf(name).increment('t1/hot', 0);
    beforeDeletes(Infinity, () => clientOf(name).increment('t1/hot', 1));
    const deletion = await remove(flag);
    expect([deletion.code, deletion.err]).toEqual([
      1,
      expect.stringContaining('1 key that others are writing: t1/hot.'),
    ]);
    expect((await undo(deletion)).code).toBe(0);
    expect((await clientOf(name).get('t1/hot'))?.value).toBe(5);
  });

  it('does not revive a key that somebody else deleted after it was saved', async () => {
    await clientOf(name).put('t1/revoked', 1);
    beforeDeletes(1, () => clientOf(name).delete('t1/revoked'));
    const deletion = await remove(flag);
    expect([deletion.code, deletion.out]).toEqual([0, expect.stringContaining('deleted 0 keys')]);
    expect([(await undo(deletion)).code, await exported(name)]).toEqual([0, '']);
  });

  it('keeps and names a later write, even of the same value', async () => {
    await node.run(`import ${flag}`, { stdin: rowsOf(['"value":7', '"value":7', '"value":7']) });
    const deletion = await remove(flag);
    await clientOf(name).put('t1/0', 'later');
    await clientOf(name).increment('t1/1', 7);
    const { code, err } = await undo(deletion);
    expect([code, err]).toEqual([1, expect.stringContaining('2 rows (t1/0, t1/1)')]);
    expect([...(await node.values(name)).values()].map(({ bytes }) => String(bytes))).toEqual(['"later"', '7', '7']);
  });
});

it('brings back unusual keys and content types, and large values', async () => {
  const digests = async () =>
    [...(await node.values())].map(([key, { bytes, contentType }]) => [key, contentType, hash('sha1', bytes)]);
  const types = ['application/json; charset=utf-8', 'application/ld+json', 'TEXT/Plain; charset=latin1'];
  for (const [at, type] of types.entries()) await node.put(`t1/type${at}`, '{"é": 1.0}', type);
  for (const key of ['t1/', 't1/../a?b#%', 't1/ é\n"', 't1/😀']) await node.put(key, '1');
  await node.put('t1/large', JSON.stringify('x'.repeat(1_000_000)));
  await node.put('t1/escapes', '\u0001'.repeat(1_000_000), 'text/plain');
  const before = await digests();
  const deletion = await remove();
  expect([deletion.code, (await node.values()).size]).toEqual([0, 0]);
  expect(await undo(deletion)).toMatchObject({ code: 0 });
  expect(await digests()).toEqual(before);
});

describe('import --if-absent', () => {
  it('names 20 keys, and writes all their rows to --errors', async () => {
    await fill(25);
    const deletion = await remove();
    await fill(23);
    const errors = join(folder, 'kept.ndjson');
    const { code, out } = await undo(deletion, '--json', '--errors', errors);
    expect([code, JSON.parse(out)]).toMatchObject([1, { written: 2, kept: 23, failed: 0, keptKeys: { length: 20 } }]);
    expect(readFileSync(errors, 'utf8').trim().split('\n')).toHaveLength(23);
  });

  it('writes only the winner of siblings in a strong namespace, and says so', async () => {
    await node.putNamespace('bank', { mode: 'strong' });
    const stdin = siblingsRow(['"value":1', '"value":2']);
    const { code, err } = await node.run('import --if-absent --namespace bank', { stdin });
    expect([code, err]).toEqual([1, expect.stringContaining('SIBLINGS_IN_STRONG_NAMESPACE')]);
    expect((await clientOf('bank').get('t1/siblings'))?.value).toBe(1);
  });

  it('skips expired values, and replaces nothing with the siblings that are left', async () => {
    const expired = '"value":0,"expiresAt":"1970-01-01T00:00:01.000Z"';
    const stdin = rowsOf([expired]) + siblingsRow([expired, ...VALUES]);
    expect((await node.run('import --if-absent', { stdin })).code).toBe(0);
    expect(await exported()).toBe(siblingsRow(VALUES));
    await node.put('t1/siblings', '1');
    expect((await node.run('import --if-absent', { stdin })).code).toBe(1);
    expect(await exported()).toBe('{"key":"t1/siblings","value":1,"ttl":null}\n');
  });
});

describe('a deletion that ends early', () => {
  it('prints its undo after a signal', async () => {
    await fill(1_010);
    const [before, signals] = [await exported(), new EventEmitter()];
    beforeDeletes(1, async () => signals.emit('SIGINT'));
    const deletion = await remove('', { signals, isInteractive: true });
    expect([deletion.code, (await node.values()).size]).toEqual([1, 10]);
    expect([(await undo(deletion)).code, await exported()]).toEqual([0, before]);
  });

  it('prints its undo after an error, and saves no key that it left', async () => {
    await fill(1);
    node.intercept = (...request) =>
      isDelete(...request) ? { status: 403, body: { status: 403, code: 'FORBIDDEN', detail: 'No.' } } : undefined;
    const deletion = await remove();
    expect([deletion.code === 0, (await undo(deletion)).code, (await node.values()).size]).toEqual([false, 0, 1]);
  });

  it('keeps the row of a delete whose response was lost', async () => {
    await fill(1);
    node.intercept = async (...request) => {
      if (!isDelete(...request)) return undefined;
      node.intercept = () => undefined;
      await clientOf().delete('t1/0');
      return { status: 504, body: { status: 504, code: 'OUTCOME_UNKNOWN', detail: 'Unknown.' } };
    };
    const deletion = await remove();
    expect([deletion.code, deletion.out]).toEqual([0, expect.stringContaining('deleted 1 key\n')]);
    expect([(await undo(deletion)).code, (await node.values()).size]).toEqual([0, 1]);
  });

  it('reports its count for the audit log', async () => {
    const reports: unknown[] = [];
    await fill(3);
    node.intercept = (_method, url, body) =>
      void (url.pathname.endsWith('/deletions') && reports.push(JSON.parse(body)));
    await remove();
    expect(reports).toEqual([{ prefix: 't1/', deleted: 3 }]);
  });

  it('deletes nothing if the file exists or cannot be written', async () => {
    await fill(1);
    writeFileSync(join(folder, 'undo.ndjson'), 'earlier');
    expect(await remove()).toMatchObject({ code: 2, err: expect.stringContaining('exists already') });
    for (const file of ['missing/undo.ndjson', '-']) expect((await remove(`--save ${file}`)).code).toBe(2);
    expect((await node.run('delete t1/0 --save other.ndjson', { folder })).code).toBe(2);
    expect([readFileSync(join(folder, 'undo.ndjson'), 'utf8'), (await node.values()).size]).toEqual(['earlier', 1]);
  });
});

describe('the confirmation', () => {
  /** Types each reply only when a question waits for it. */
  function answer(prefix: string, ...replies: string[]) {
    const stdin = new Readable({ read: () => undefined });
    stdin.on('resume', () => stdin.push(replies.length > 0 ? `${replies.shift()}\n` : null));
    return node.run(`delete --prefix ${prefix}`, { folder, stdin, isInteractive: true });
  }
  beforeEach(async () => {
    await fill(6);
    await node.put('t10/a', '1');
  });

  it('shows samples, and a longer name that matches too', async () => {
    const { code, err } = await answer('t1', '', 'n');
    expect(err).toContain('"t1" matches 7 keys: t1/0, t1/1, t1/2, t1/3, t1/4, ...');
    expect(err).toContain('also matches t10/a.');
    expect([code, readdirSync(folder), (await node.values()).size]).toEqual([1, [], 7]);
    for (const prefix of ['t1/', 't10']) expect((await answer(prefix)).err).not.toContain('also matches');
  });

  it('offers a file', async () => {
    const deletion = await answer('t1/', '', 'y');
    expect([deletion.code, (await node.values()).size]).toEqual([0, 1]);
    expect([(await undo(deletion)).code, (await node.values()).size]).toEqual([0, 7]);
  });

  it('offers none for a namespace with a residency', async () => {
    const { region } = await clientOf().health();
    await clientOf().putNamespace('resident', { residency: [region] });
    await clientOf('resident').put('t1/a', 1);
    const { out, err } = await answer('t1/ --namespace resident', 'y');
    expect([out, err]).toEqual(['deleted 1 keys\n', expect.not.stringContaining('Save a copy')]);
  });

  it('leaves no file if that is declined, or in a script', async () => {
    expect((await answer('t1/', 'n', 'y')).out).toBe('deleted 6 keys\n');
    expect((await node.run('delete --prefix t10/', { folder, stdin: 'y\n' })).code).toBe(0);
    expect(readdirSync(folder)).toEqual([]);
  });
});

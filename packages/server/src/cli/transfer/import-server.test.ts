// @module-tag ci

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import type { CommandOptions } from '../command-line.testing.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { type Reply, ServedNode } from '../served-node.testing.ts';
import { FakeEtcd } from './servers/etcd.testing.ts';

const node = ServedNode.forEachTest();
let etcd: FakeEtcd;
let directory: string;
beforeEach(async () => {
  [etcd, directory] = [await FakeEtcd.start({ a: 'new' }), directoryWith()];
});

const importing = (flags = '', options: CommandOptions = {}) =>
  node.run(`import ${etcd.url} ${flags}`, { folder: directory, ...options });
const stored = async () => [...(await node.values())].map(([key, { bytes }]) => `${key}=${bytes.toString()}`);
const putOld = (...keys: readonly string[]) => Promise.all(keys.map((key) => node.put(key, 'old', 'text/plain')));
const failure = (text: string) => ({ code: 1, err: expect.stringContaining(text) });
const rowRejected = (status: number, code: string): Reply => ({ status: 200, body: { results: [{ status, code }] } });

describe('an import from a server', () => {
  it('overwrites keys only with --replace, and deletes none without --prune', async () => {
    await putOld('a', 'b');
    expect(await importing()).toMatchObject(failure('already exist in Meridian: 1 ("a")'));
    expect(await stored()).toEqual(['a=old', 'b=old']);
    const { code, out } = await importing('--replace --json');
    expect([code, JSON.parse(out)]).toMatchObject([
      0,
      { written: 1, compared: 1, differing: 0, onlyInMeridian: 1, pruned: 0 },
    ]);
    expect(await stored()).toEqual(['a=new', 'b=old']);
  });

  it('writes nothing if a key cannot move, unless the user accepts that', async () => {
    etcd.values['..'] = 'reserved';
    expect(await importing()).toMatchObject(failure('add --skip-unmovable'));
    expect(await stored()).toEqual([]);
    expect([(await importing('--skip-unmovable')).code, await stored()]).toEqual([0, ['a=new']]);
  });

  it('goes on after the last page that was written, but only into the same place', async () => {
    for (const key of 'bcdefghi') etcd.values[key] = 'new';
    node.intercept = (_method, _url, body) =>
      body.includes('"key":"i"') ? rowRejected(507, 'QUOTA_EXCEEDED') : undefined;
    expect(await importing()).toMatchObject(failure('QUOTA_EXCEEDED'));
    await expect.poll(() => readdirSync(directory)).toHaveLength(1);
    node.intercept = () => undefined;
    expect(JSON.parse((await importing('--prefix p: --json')).out)).toMatchObject({ written: 9 });
    expect(JSON.parse((await importing('--json')).out)).toMatchObject({ written: 1, compared: 9, differing: 0 });
    expect(readdirSync(directory).filter((name) => name.endsWith('.json'))).toEqual([]);
  });

  it('names the keys that a node rejects', async () => {
    node.intercept = (_method, _url, body) => (body.includes('"put"') ? rowRejected(403, 'FORBIDDEN') : undefined);
    expect(await importing()).toMatchObject(failure('rejected with FORBIDDEN: 1 ("a")'));
  });

  it('fails if the source has changed meanwhile', async () => {
    node.intercept = (_method, _url, body) => {
      if (body.includes('"put"')) etcd.values.a = 'newer';
      return undefined;
    };
    expect(await importing()).toMatchObject(failure('differ between the source and Meridian: 1 ("a")'));
  });

  it('fails if another region cannot confirm the keys, and asks none that the placement leaves out', async () => {
    await node.reset({ regions: TWO_REGIONS });
    await node.putNamespace('home', { placement: { 'us-east': 1 } });
    node.intercept = (_method, { searchParams }) =>
      searchParams.get('consistency') === 'eventual' ? { status: 403, body: { code: 'FORBIDDEN' } } : undefined;
    expect(await importing()).toMatchObject(
      failure('unconfirmed in the region eu-central, which could not be queried'),
    );
    expect((await importing('--namespace home')).code).toBe(0);
  });

  it('rejects the flags for files, as an import of a file rejects those for servers', async () => {
    expect((await importing('--key id')).code).toBe(2);
    for (const flag of ['--dry-run', '--prune', '--replace', '--skip-unmovable'])
      expect((await node.run(`import ${flag}`, { stdin: '{"key":"a","value":1}' })).code).toBe(2);
    expect(node.requests).toEqual([]);
  });

  it('does not repeat the password of an address without a scheme', async () => {
    expect(await node.run(`import ada:hush@${node.address}`)).toMatchObject({
      code: 2,
      err: expect.not.stringContaining('hush'),
    });
  });
});

describe('import --prune', () => {
  it('deletes only keys that the source lacks, under the prefixes of both sides', async () => {
    await putOld('p:a', 'p:ab', 'p:b', 'q:ab');
    etcd.url += '?prefix=a';
    const { code, out } = await importing('--prune --replace --prefix p: --json');
    expect([code, JSON.parse(out).pruned, await stored()]).toEqual([0, 1, ['p:a=new', 'p:b=old', 'q:ab=old']]);
  });

  it('asks a person first', async () => {
    await putOld('b');
    expect(await importing('--prune', { isInteractive: true, stdin: 'n\n' })).toMatchObject(
      failure('Delete 1 of 1 key?'),
    );
    expect(await stored()).toEqual(['b=old']);
  });

  it('needs --yes if the source is empty, also in a script', async () => {
    await putOld('b');
    delete etcd.values.a;
    expect(await importing('--prune')).toMatchObject(failure('would delete 1 of 1 key'));
    expect(await stored()).toEqual(['b=old']);
    expect([(await importing('--prune --yes')).code, await stored()]).toEqual([0, []]);
  });

  const others = (count: number) => Array.from({ length: count }, (_none, at) => `a${at}`);

  it.each([
    ['no key', others(2), ''],
    ['less than a tenth of the keys', ['a', ...others(10)], ''],
    ['no key under its own prefix', [...others(2), 'b'], '?prefix=a'],
  ])('changes nothing in a script if the source has %s', async (_what, keys, query) => {
    await putOld(...keys);
    etcd.url += query;
    const before = await stored();
    expect(await importing('--prune --replace')).toMatchObject(failure('add --yes'));
    expect(await stored()).toEqual(before);
  });

  it('does not hold up a script whose source has lost most keys since a trial', async () => {
    await putOld('a', ...others(9));
    expect([(await importing('--prune --replace')).code, await stored()]).toEqual([0, ['a=new']]);
  });

  it('changes nothing with --dry-run, and lists the keys in a private file', async () => {
    await putOld('b', 'c', 'd', 'e');
    const { err } = await importing('--prune --dry-run');
    const list = join(directory, /All are in (\S+)\./.exec(err)?.[1] ?? '');
    expect([readFileSync(list, 'utf8'), statSync(list).mode & 0o777]).toEqual(['"b"\n"c"\n"d"\n"e"\n', 0o600]);
    expect(await stored()).toEqual(['b=old', 'c=old', 'd=old', 'e=old']);
  });
});

// @module-tag ci

import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { BACKUP_FORMAT, BACKUP_MARKER } from '@meridian/core/protocol/backup-names';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { CodedBackup } from '../../adapters/backup/coded-backup.ts';
import { openDirectoryTarget } from '../../adapters/backup/directory-target.ts';
import { SegmentWriter } from '../../node/backup/segment.ts';
import { writeSegment } from '../../restore/segments.testing.ts';
import { runCommand } from '../command-line.testing.ts';
import { probeFreePort } from '../demo/free-ports.ts';
import { ServedNode } from '../served-node.testing.ts';

const AT_MS = Date.UTC(2026, 0, 2, 3, 4, 5, 678);
const MARKER = { format: 1, cluster: 'test' };

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-backup-'));
  mkdirSync(join(directory, 'backups'));
});
afterEach(() => {
  rmSync(directory, { recursive: true, force: true });
});

/** Two segments of one store with three keys. Returns their files. */
async function writeBackup({ publicKey, marker = MARKER }: { publicKey?: string; marker?: object } = {}) {
  const target = new CodedBackup(await openDirectoryTarget(join(directory, 'backups')), { publicKey });
  const names: string[] = [];
  for (const [at, keys] of [['a', 'b'], ['c']].entries()) {
    const range = { after: at as Sequence, upTo: (at + 1) as Sequence, isEnd: at === 1 };
    const recordOf = (key: string) =>
      record([sibling(dot('us.abc', at + 1), 1, { body: Buffer.from(`value ${key}`) })]);
    const records = Object.fromEntries(keys.map((key) => [key, recordOf(key)]));
    names.push(await writeSegment(target, { copy: AT_MS - 1_000, atMs: AT_MS, ...range }, records));
  }
  writeFileSync(join(directory, 'backups', BACKUP_MARKER), JSON.stringify(marker));
  return names.map((name) => join(directory, 'backups', name)) as [string, string];
}

async function writeEmptyStore(store: string, atMs: number): Promise<void> {
  const target = new CodedBackup(await openDirectoryTarget(join(directory, 'backups')), {});
  await writeSegment(target, { store: store as StoreId, atMs });
}

async function keyFile(name: string): Promise<string> {
  const identity = await generateX25519Identity();
  writeFileSync(join(directory, name), `# created by age-keygen\r\n${identity}\r\n`);
  return identityToRecipient(identity);
}

const backup = (...args: readonly string[]) =>
  runCommand(['backup', ...args], { folder: directory, env: { MERIDIAN_ENDPOINT: node.endpoint } });
const changes = () => node.requests.filter(({ method }) => method !== 'GET').map(({ path }) => path);

describe('meridian backup', () => {
  it('lists, verifies and reads what nodes have written', async () => {
    await writeBackup();
    expect((await backup('list', './backups')).out).toMatch(
      /us\.abc +2026-01-02 03:04:06 UTC +2026-01-02 03:04:06 UTC +1 /,
    );
    expect((await backup('verify', './backups')).out).toMatch(/^The backup is intact: 2 objects with 3 records/);
    expect(await backup('get', './backups', 'b')).toMatchObject({ code: 0, out: 'value b' });
    expect(await backup('get', './backups', 'b', '--at', '2026-01-02 03:04:06 UTC')).toMatchObject({ code: 0 });
    expect(await backup('get', './backups', 'b', '--at', '2026-01-02T03:04:05Z')).toMatchObject({ code: 3 });
    expect(await backup('get', './backups', 'd')).toMatchObject({ code: 3 });
  });

  it('shows a value as text on a terminal, and gives a pipe its exact bytes', async () => {
    await writeBackup();
    const text = 'a\u001b]0;title\u0007\u001b[31mb';
    const recordOf = (contentType: string) =>
      record([sibling(dot('eu.abc', 1), 1, { body: Buffer.from(text), contentType })]);
    await writeSegment(
      new CodedBackup(await openDirectoryTarget(join(directory, 'backups')), {}),
      { store: 'eu.abc' as StoreId, atMs: AT_MS },
      { logo: recordOf('image/png'), note: recordOf('text/plain') },
    );
    const get = async (key: string, isTerminal: boolean) =>
      (await runCommand(['backup', 'get', './backups', key], { folder: directory, isTerminal })).out;
    expect(await get('note', true)).toBe('a\ufffd]0;title\ufffd\ufffd[31mb\n');
    expect(await get('logo', true)).toMatch(/^<17 \w+ of image\/png, pipe the output to get the bytes>\n$/);
    expect(await get('note', false)).toBe(text);
  });

  it('asks a node again that was started again during its copy', async () => {
    const target = pathToFileURL(join(directory, 'backups')).href;
    const copyOf = (store: string, state: string) => ({
      store,
      region: store,
      node: store,
      state,
      target: state === 'none' ? null : target,
      startedAtMs: AT_MS,
      completeAtMs: AT_MS,
      records: 1,
      bytes: 1,
      share: 1,
      problem: null,
    });
    let starts = 0;
    node.intercept = (method) => {
      if (method === 'POST') starts += 1;
      const eu = method === 'POST' ? 'running' : starts === 1 ? 'none' : 'done';
      const stores = [copyOf('us', 'done'), copyOf('eu', eu)];
      return { status: method === 'POST' ? 202 : 200, body: { stores, targets: [], missing: [], uncovered: [] } };
    };
    expect(await backup('create', './backups')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^Backed up 2 stores to /),
    });
  });

  it('names a time that restores the copies of all stores', async () => {
    await writeEmptyStore('eu.abc', AT_MS - 90_000);
    await writeBackup();
    const target = pathToFileURL(join(directory, 'backups')).href;
    const copy = { state: 'done', target, records: 1, bytes: 1, share: 1, problem: null };
    const stores = [
      { ...copy, store: 'eu', completeAtMs: AT_MS - 90_000 },
      { ...copy, store: 'us', completeAtMs: AT_MS },
    ];
    node.intercept = () => ({ status: 200, body: { stores, targets: [], missing: [], uncovered: [] } });
    const [, at = ''] = /--at (\S+)/.exec((await backup('create', './backups')).out) ?? [];
    expect(await backup('get', './backups', 'b', '--at', at)).toMatchObject({ code: 0, out: 'value b' });
  });

  it('warns if the copies have no common end', async () => {
    const target = pathToFileURL(join(directory, 'backups')).href;
    const problem = 'too few stores have ended their copies together';
    const stores = [
      { store: 'us', state: 'done', target, completeAtMs: AT_MS, records: 1, bytes: 1, share: 1, problem },
    ];
    node.intercept = (method) => ({
      status: method === 'POST' ? 202 : 200,
      body: { stores, targets: [], missing: [], uncovered: [] },
    });
    expect((await backup('create', './backups')).err).toContain(`The store us reports that ${problem}.`);
  });

  it('restores, and only says what it would restore with --plan', async () => {
    await writeBackup();
    const args = ['restore', './backups', '--namespace', 'default', '--as', 'new'];
    expect(await backup(...args, '--plan')).toMatchObject({
      code: 0,
      out: expect.stringContaining('into new: 3 keys'),
    });
    expect(changes()).toEqual([]);
    expect(await backup(...args, '--yes')).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^Restored 3 keys of new/),
    });
    expect(changes()).toEqual(['/admin/restore/new', '/admin/restore', '/namespaces/new/restore']);
    const restored = [...(await node.values('new'))].map(([key, { bytes }]) => `${key}: ${bytes.toString()}`);
    expect(restored).toEqual(['a: value a', 'b: value b', 'c: value c']);
  });

  it('counts the live keys that change, and names --replace if it has kept values', async () => {
    await writeBackup();
    for (const key of ['a', 'd']) await node.put(key, '1');
    const restore = (...args: readonly string[]) => backup('restore', './backups', ...args);
    const { parts } = JSON.parse((await restore('--namespace', 'default', '--plan', '--json')).out);
    expect(parts[0].liveKeys).toEqual({ added: 2, overwritten: 1, removed: 1, kept: 0 });
    const { out, err } = await restore('--prefix', 'a', '--yes');
    expect(err).toContain('Live keys: 0 added, 0 overwritten, 0 removed, 1 kept.');
    expect(out + err).toContain('with --replace');
  });

  it.each(['--yes', '--plan', '--yes --json', '--yes --as new'])(
    'warns of a prefix that matches no key, with %s',
    async (flags) => {
      await writeBackup();
      const restore = (...args: readonly string[]) => backup('restore', './backups', '--prefix', ...args);
      expect((await restore('a', '--plan')).err).not.toContain('Nothing matches');
      expect(await restore('a*', ...flags.split(' '))).toMatchObject({
        code: /--plan|--as/.test(flags) ? 0 : 3,
        err: expect.stringMatching(/Nothing matches.*default.*"a\*/),
      });
    },
  );

  it('takes the namespace of a prefix or a key from the settings', async () => {
    await writeBackup();
    for (const line of ['backup restore ./backups --prefix a --yes', 'backup get ./backups a'])
      expect(await node.run(line, { folder: directory, env: { MERIDIAN_NAMESPACE: 'shop' } })).toMatchObject({
        code: 3,
        err: expect.stringContaining('shop'),
      });
  });

  it('goes on if a node is away when the restored namespace takes its place', async () => {
    await writeBackup();
    let tries = 0;
    node.intercept = (_method, url) =>
      url.pathname === '/namespaces/new/restore' && ++tries === 1
        ? { status: 503, body: { code: 'QUORUM_UNAVAILABLE', detail: 'Too few stores.' } }
        : undefined;
    const outcome = await backup('restore', './backups', '--namespace', 'default', '--as', 'new', '--yes');
    expect(outcome).toMatchObject({ code: 0, out: expect.stringMatching(/^Restored 3 keys of new/) });
  });

  it('says what to do if a restore of everything fails on the way', async () => {
    await writeBackup();
    node.intercept = (_method, url) => {
      return url.pathname === '/admin/restore'
        ? { status: 413, body: { code: 'VALUE_TOO_LARGE', detail: 'A value is too large.' } }
        : undefined;
    };
    expect(await backup('restore', './backups', '--all', '--yes')).toMatchObject({
      code: 1,
      err: expect.stringMatching(
        /restored data in default yet. To continue, run: meridian backup restore .* --resume\n/,
      ),
    });
  });

  it('names the stores that it has not as they were at that time', async () => {
    await writeBackup();
    await writeEmptyStore('eu.abc', AT_MS - 25 * 3_600_000);
    await writeEmptyStore('ap.abc', AT_MS - 10 * 60_000);
    const { out, err } = await backup('get', './backups', 'b');
    expect(out).toBe('value b');
    expect(err.split('\n')).toEqual([
      expect.stringMatching(/^The backup has no copy of the store eu from the day before 2026-01-02 03:04:06 UTC/),
      expect.stringMatching(/^The store ap was last backed up 10 min 00 s before the others/),
      '',
    ]);
  });

  it('says up to when a restore has writes, if one store was copied before the others', async () => {
    await writeBackup();
    await writeEmptyStore('ap.abc', AT_MS - 10 * 60_000);
    const { out, err } = await backup('restore', './backups', '--all', '--plan');
    expect(out + err).toContain('As of 2026-01-02 02:54:06 UTC, with later writes up to 2026-01-02 03:04:06 UTC:');
  });

  it('verifies the earlier copies of a store, too', async () => {
    const [first] = await writeBackup();
    await writeEmptyStore('us.abc', AT_MS + 1_000);
    expect(await backup('verify', './backups')).toMatchObject({ code: 0 });
    rmSync(first);
    expect(await backup('verify', './backups')).toMatchObject({
      code: 1,
      err: expect.stringMatching(/the store us from .* until .* \(a part is missing\)/),
    });
  });

  it('reads a backup whose marker a lifecycle rule has removed', async () => {
    await writeBackup();
    rmSync(join(directory, 'backups', BACKUP_MARKER));
    expect(await backup('get', './backups', 'b')).toMatchObject({ code: 0, out: 'value b' });
  });

  it('takes no copy from the future for the latest', async () => {
    await writeBackup();
    await writeEmptyStore('us.abc', Date.now() + 2 * 86_400_000);
    expect(await backup('get', './backups', 'b')).toMatchObject({
      out: 'value b',
      err: expect.stringContaining('future'),
    });
  });

  it('reports a corrupt header of an encrypted object as corruption, and not as a different key', async () => {
    const [first] = await writeBackup({ publicKey: await keyFile('right.key') });
    const bytes = readFileSync(first);
    const at = bytes.indexOf('X25519 ') + 10;
    bytes[at] = bytes[at] === 0x41 ? 0x42 : 0x41;
    writeFileSync(first, bytes);
    const outcome = await backup('get', './backups', 'c', '--key-file', 'right.key', '--allow-missing');
    expect(outcome).toMatchObject({ out: 'value c', err: expect.stringContaining('missing or corrupt') });
  });

  it('gives what is left of a corrupt backup to those who allow it', async () => {
    const [first] = await writeBackup();
    rmSync(first);
    expect(await backup('get', './backups', 'c')).toMatchObject({
      code: 1,
      err: expect.stringContaining('--allow-missing'),
    });
    const { out } = await backup('restore', './backups', '--all', '--plan', '--allow-missing');
    expect(out).toMatch(/default: 1 key, .*\n +Live keys: 1 added, .*\n +Keys may be missing/);
  });

  it('plans a restore while no cluster runs', async () => {
    await writeBackup();
    const env = { MERIDIAN_ENDPOINT: `http://127.0.0.1:${await probeFreePort(0)}` };
    expect(
      await runCommand(['backup', 'restore', './backups', '--all', '--plan'], { folder: directory, env }),
    ).toMatchObject({
      code: 0,
      out: expect.stringContaining('default: 3 keys'),
      err: expect.stringContaining('No cluster responds'),
    });
  });

  it('removes only what is too old', async () => {
    const [first] = await writeBackup();
    expect((await backup('prune', './backups', '--keep', '1d', '--yes')).out).toBe('Removed 0 objects, 0 B.\n');
    expect(readFileSync(first).length).toBeGreaterThan(0);
    for (const keep of ['long', '35'])
      expect(await backup('prune', './backups', '--keep', keep, '--yes')).toMatchObject({ code: 2 });
  });

  it('says that a node is too old for it', async () => {
    node.intercept = () => ({ status: 404, body: { code: 'NO_SUCH_PATH', detail: 'There is nothing at this path.' } });
    expect(await backup('create', './backups')).toMatchObject({
      code: 1,
      err: expect.stringContaining('(NO_SUCH_PATH) The node runs an earlier version'),
    });
  });

  it('writes a secret key that only its owner can read, and never over another one', async () => {
    const { out } = await backup('key', 'backup.key');
    expect(out).toMatch(/^age1[0-9a-z]{58}\n$/);
    expect(readFileSync(join(directory, 'backup.key'), 'utf8')).toMatch(/\nAGE-SECRET-KEY-1[0-9A-Z]+\n$/);
    expect(statSync(join(directory, 'backup.key')).mode & 0o777).toBe(0o600);
    expect(await backup('key', 'backup.key')).toMatchObject({ code: 1, err: expect.stringContaining('it exists') });
  });
});

describe('a restore changes nothing and says what is wrong', () => {
  const restore = (...args: readonly string[]) => backup('restore', './backups', '--yes', ...args);
  const rejected = async (outcome: ReturnType<typeof restore>, code: number, message: RegExp) => {
    const { err, ...rest } = await outcome;
    expect([rest.code, err]).toEqual([code, expect.stringMatching(message)]);
    expect(err).not.toMatch(/\n {4}at |AGE-SECRET-KEY-1/);
    expect(changes()).toEqual([]);
  };

  it('if there is no backup, or a foreign, corrupt or newer one', async () => {
    await rejected(backup('restore', './missing', '--all'), 3, /missing/);
    expect(existsSync(join(directory, 'missing'))).toBe(false);
    await rejected(restore('--all'), 3, /There is no backup in /);
    writeFileSync(join(directory, 'backups', 'holiday.jpg'), 'x');
    await rejected(restore('--all'), 3, /There is no backup in /);
    writeFileSync(join(directory, 'backups', BACKUP_MARKER), '{');
    await rejected(restore('--all'), 1, /corrupt/);
    writeFileSync(join(directory, 'backups', BACKUP_MARKER), JSON.stringify(MARKER));
    await rejected(restore('--all'), 3, /no complete backup/);
    await writeBackup({ marker: { format: BACKUP_FORMAT + 1, cluster: 'test' } });
    await rejected(restore('--all'), 1, /newer version/);
  });

  it('if a part is missing, corrupt or of a newer format', async () => {
    const [first, second] = await writeBackup();
    const bytes = readFileSync(first);
    chmodSync(first, 0o600);
    writeFileSync(first, bytes.subarray(0, 40));
    await rejected(restore('--all'), 1, /damaged/);
    const segment = new SegmentWriter().finish().with(0, BACKUP_FORMAT + 1);
    rmSync(first);
    await rejected(restore('--all'), 1, /a part of the store us is missing/);
    const target = new CodedBackup(await openDirectoryTarget(join(directory, 'backups')), {});
    await target.target.write(first.slice(join(directory, 'backups').length + 1), await target.encode(segment));
    await rejected(restore('--all'), 1, /newer|does not know/);
    await rejected(backup('verify', './backups'), 1, /newer|does not know/);
    rmSync(second);
    await rejected(restore('--all'), 3, /no complete backup/);
  });

  it('if the key is missing, or another one', async () => {
    await writeBackup({ publicKey: await keyFile('right.key') });
    await keyFile('other.key');
    writeFileSync(join(directory, 'no.key'), 'secret');
    await rejected(restore('--all'), 1, /--key-file/);
    await rejected(restore('--all', '--key-file', 'other.key'), 1, /another key/);
    await rejected(restore('--all', '--key-file', 'no.key'), 2, /no secret key/);
    await rejected(restore('--all', '--key-file', 'none'), 2, /cannot be read/);
    expect(await backup('get', './backups', 'a', '--key-file', 'right.key')).toMatchObject({ out: 'value a' });
    const both = ['--key-file', 'other.key', '--key-file', 'right.key'];
    expect(await backup('get', './backups', 'a', ...both)).toMatchObject({ out: 'value a' });
  });

  it('if the time, the namespace or the combination is wrong', async () => {
    await writeBackup();
    await rejected(
      restore('--all', '--at', '2025-12-31T00:00:00Z'),
      3,
      /The earliest backup is from 2026-01-02 03:04:06 UTC/,
    );
    await rejected(restore('--all', '--at', 'yesterday'), 2, /expected a time/);
    await rejected(restore('--all', '--at', '2026-01-02 03:04:06'), 2, /with its zone/);
    await rejected(restore('--all', '--at', '2099-01-01T00:00:00Z'), 2, /in the future/);
    await rejected(restore('--all', '--without-store', 'mars'), 2, /no store "mars". It has us/);
    await rejected(restore('--all', '--placement', 'mars=1'), 2, /0 stores in mars/);
    await rejected(restore('--namespace', 'new'), 3, /has no namespace "new"/);
    await rejected(restore('--namespace', 'default', '--as', 'default'), 4, /exists/);
    await rejected(restore(), 2, /Say what to restore/);
    await rejected(restore('--all', '--prefix', 'a'), 2, /only a part/);
    await rejected(restore('--namespace', 'default', '--replace'), 2, /--prefix/);
    await rejected(restore('--namespace', 'new', '--prefix', 'a'), 3, /no namespace "new"/);
  });

  it('if the cluster is not empty, or has too little room', async () => {
    await writeBackup();
    await node.put('k', '1');
    await rejected(restore('--all'), 4, /not empty/);
    node.intercept = (_method, url) =>
      url.pathname === '/health'
        ? { status: 200, body: { status: 'ok', node: 'us-1', store: { name: 'us-1', bytesFree: 5 } } }
        : undefined;
    await rejected(restore('--namespace', 'default', '--as', 'new'), 1, /us-1 has 5 B left/);
  });
});

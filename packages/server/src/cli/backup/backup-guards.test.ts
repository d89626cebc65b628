// @module-tag ci

import { existsSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import type { StoreId } from '@meridian/core/base/ids';
import { ACCESS_DEFINITION_NAME } from '@meridian/core/cluster/definitions/access-definition';
import { DEFAULT_DEFINITION, definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { parseSegmentName } from '@meridian/core/protocol/backup-names';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { backupOfCluster } from '../../node/backup/cluster-directories.ts';
import { writeChainSettings } from '../../node/backup/copy-sidecars.ts';
import { NO_TOKENS } from '../../node/simulated-node.testing.ts';
import { stub } from '../../node/store/context.testing.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { catalogRow, keyRow, namespaceRow, range, textRecord, writeSegment } from '../../restore/segments.testing.ts';
import { runCommand } from '../command-line.testing.ts';
import { listening } from '../fixtures.testing.ts';
import { ServedNode } from '../served-node.testing.ts';
import { splitAddress } from '../setup/hosts.ts';

const DAY_MS = 86_400_000;
const AT_MS = Date.UTC(2026, 0, 2);
const node = ServedNode.forEachTest();
let target: SimulatedTarget;
beforeEach(() => {
  target = new SimulatedTarget();
});

/** Runs a command on a backup in memory. `stdin` answers its question. */
function backup(line: string, stdin = '') {
  const [command = '', ...args] = line.split(' ');
  return runCommand(['backup', command, 'file:///backups', ...args], {
    env: { MERIDIAN_ENDPOINT: node.endpoint },
    openBackup: async () => target,
    stdin,
  });
}

const said = (code: number, text: string) => ({ code, err: expect.stringContaining(text) });
const textsIn = async (namespace = 'default') =>
  [...(await node.values(namespace)).values()].map(({ bytes }) => bytes.toString());

describe('meridian backup prune', () => {
  const copiesOfAges = (...days: number[]) =>
    Promise.all(days.map((age) => writeSegment(target, { atMs: Date.now() - age * DAY_MS })));

  it('removes nothing unless the operator agrees', async () => {
    await copiesOfAges(50, 40);
    expect(await backup('prune', 'n\n')).toMatchObject(said(1, 'Remove 1 object, 1 B?'));
    expect(target.objects.size).toBe(2);
  });

  it('keeps what it takes to go back 35 days, and asks only if there is more', async () => {
    const [, ...needed] = await copiesOfAges(50, 36, 34, 1);
    expect(await backup('prune', 'y\n')).toMatchObject({ code: 0, out: 'Removed 1 object, 1 B.\n' });
    expect([...target.objects.keys()]).toEqual(needed);
    expect(await backup('prune')).toMatchObject({ code: 0, err: '' });
  });

  it('prunes every cluster of the place, with the metadata of each copy', async () => {
    const later = backupOfCluster(target, 2);
    await writeChainSettings(later.target, parseSegmentName(await writeSegment(later, { atMs: AT_MS - DAY_MS }))!, {
      region: 'us',
    });
    const [, first] = await copiesOfAges(3, 2);
    const second = await writeSegment(later, { atMs: AT_MS });
    await backup('prune --keep 1d --yes');
    expect([...target.objects.keys()]).toEqual([first, `clusters/2/${second}`]);
  });
});

it('meridian backup exclude takes only writers that are in a conflict', async () => {
  for (const entry of ['1-one-0-0', '2-two-0-0', '3-report-one-two'])
    await target.write(`writers/us.abc/${entry}-0-0-0`, Buffer.from(''));
  expect(await backup('exclude us@two us@report')).toMatchObject(
    said(2, 'The conflicting writers are us@one, us@two.'),
  );
  expect(await backup('exclude us@two us@one')).toMatchObject(said(2, 'only one of them can be excluded'));
  expect(target.objects.size).toBe(3);
  expect(await backup('exclude us@two')).toMatchObject({
    code: 0,
    out: 'Restores from file:///backups now omit the data written by us@two.\n',
  });
  expect([...target.objects.keys()].slice(3)).toEqual(['writers/us.abc/excluded-1-two-report']);
});

it('meridian backup exclude warns if the writer was the last to write', async () => {
  const [one, two] = [AT_MS - 2, AT_MS - 1];
  for (const entry of [`1-one-0-0-${one}`, `2-two-0-0-${two}`, `3-report-one-two-${one}`])
    await target.write(`writers/us.abc/${entry}-0-0`, Buffer.from(''));
  await writeSegment(target, { atMs: AT_MS + 1, copy: one });
  await writeSegment(target, { atMs: AT_MS, copy: two });
  expect(await backup('exclude us@one')).toMatchObject(said(0, 'meridian backup exclude file:///backups us@two'));
  expect(await backup('exclude us@two')).toMatchObject({ code: 0, err: '' });
});

describe('meridian backup restore', () => {
  beforeEach(async () => {
    await writeSegment(target, { atMs: AT_MS }, { a: textRecord('old') });
  });

  it.each([
    ['--namespace default', 'Its current data is dropped'],
    ['--prefix a --replace', 'Existing values are replaced'],
  ])('%s asks before it replaces a value', async (flags, question) => {
    await node.put('a', 'new', 'text/plain');
    expect(await backup(`restore ${flags}`, 'n\n')).toMatchObject(said(1, question));
    expect(await textsIn()).toEqual(['new']);
    expect(await backup(`restore ${flags}`, 'y\n')).toMatchObject({ code: 0 });
    expect(await textsIn()).toEqual(['old']);
  });

  it.each([
    ['--prefix a', 1, "1 key kept a value that differs from the backup's: a."],
    ['--namespace default --plan --json', 0, '"namespace":"default"'],
  ])('%s replaces no value', async (flags, exitCode, text) => {
    await node.put('a', 'new', 'text/plain');
    const { code, out, err } = await backup(`restore ${flags} --yes`);
    expect([code, out + err]).toEqual([exitCode, expect.stringContaining(text)]);
    expect(await textsIn()).toEqual(['new']);
  });

  it.each([
    ['--all --namespace a', 2, 'only a part'],
    ['--all --as b', 2, 'only a part'],
    ['--namespace a --resume', 2, '--resume is for --all'],
    ['--access --as b', 2, 'are for keys'],
    ['--access --replace', 2, 'are for keys'],
    ['--prefix a --placement all', 2, '--placement is for a whole namespace'],
    ['--all --placement us-east=2', 2, '1 store in us-east'],
    ['--all --cluster-number 0', 2, 'expected a number'],
    ['--all --cluster-number 2', 2, 'no cluster 2'],
    ['--access', 4, 'no access control'],
  ])('rejects %s', async (flags, code, text) => {
    expect(await backup(`restore ${flags} --yes`)).toMatchObject(said(code, text));
  });

  it.each(['--all', '--all --resume'])('%s takes no keys of a client for restored ones', async (flags) => {
    await node.put('probe', 'new', 'text/plain');
    expect(await backup(`restore ${flags} --yes`)).toMatchObject(said(4, 'add --replace'));
    expect(await backup(`restore ${flags} --replace`, 'y\n')).toMatchObject(said(0, 'It replaces the keys'));
    expect(await textsIn()).toEqual(['old']);
  });

  it('--resume skips a namespace only while it has the values of the backup', async () => {
    await backup('restore --all --yes');
    await node.put('probe', 'later', 'text/plain');
    expect(await backup('restore --all --yes')).toMatchObject(said(4, 'add --resume.'));
    expect(await backup('restore --all --resume --yes --json')).toMatchObject(said(0, '"reason":"restored"'));
    await node.put('a', 'new', 'text/plain');
    expect(await backup('restore --all --resume --yes')).toMatchObject(said(4, 'clients have changed them'));
    expect(await textsIn()).toEqual(['new', 'later']);
  });

  it('--resume --replace skips no namespace with keys that the moment lacks', async () => {
    await backup('restore --all --yes');
    await node.put('mistake', 'later', 'text/plain');
    expect(await backup('restore --all --resume --yes')).toMatchObject(said(0, 'keeps 1 other key'));
    expect(await backup('restore --all --resume --replace --yes')).toMatchObject({ code: 0 });
    expect(await textsIn()).toEqual(['old']);
  });

  it('--resume does not skip a namespace that was never restored, even if it has all keys', async () => {
    await node.put('a', 'old', 'text/plain');
    expect(await backup('restore --all --resume --yes')).toMatchObject(said(4, 'were not restored'));
  });

  it.each([
    ['--plan', 'Its settings change: quotaBytes from 1'],
    ['--yes', 'Its settings have changed: quotaBytes from 1'],
    ['--plan --json', '"changes":[{"setting":"quotaBytes","from":1048576,"to":null}]'],
    ['--yes --json', '"changes":[{"setting":"quotaBytes","from":1048576,"to":null}]'],
  ])('%s lists the settings that change', async (flags, text) => {
    await node.putNamespace('default', { quotaBytes: 1_048_576 });
    expect((await backup(`restore --namespace default ${flags}`)).out).toContain(text);
  });

  it('says in its plan which values have expired, and that a ledger is left out', async () => {
    const value = (store: string, more = {}) => sibling(dot(store, 1), 1, { body: Buffer.from('1'), ...more });
    const records = {
      short: record([value('us.abc', { expiresAtMs: AT_MS + 1_000 })]),
      contested: record([value('eu.abc'), value('us.abc')]),
    };
    await writeSegment(target, { atMs: AT_MS + 1 }, records, [namespaceRow('default', { conflict: 'lww' })]);
    expect((await backup('restore --all --plan')).out).toMatch(/1 key whose TTL has expired.*the ledger of 1 key/s);
  });

  it('warns before it takes data out of its regions', async () => {
    await writeSegment(target, { atMs: AT_MS + 1 }, {}, [
      namespaceRow('private', { placement: { eu: 1 } }),
      keyRow('private', 'a'),
    ]);
    expect(await backup('restore --namespace private')).toMatchObject(
      said(1, 'in regions that its placement had excluded: us-east.'),
    );
  });

  it('brings no role back without --access, and says so', async () => {
    await writeSegment(target, { atMs: AT_MS + 1 }, {}, [
      catalogRow(ACCESS_DEFINITION_NAME, { roles: [{ name: 'shop', grants: [] }], tokens: [] }),
    ]);
    expect((await backup('restore --all --plan')).out).toContain('1 role and 0 tokens: left out');
    expect(await backup('restore --all --yes')).toMatchObject(said(0, 'Not restored: 1 role and 0 tokens'));
  });

  it('fails if the cluster has left keys out', async () => {
    node.intercept = (method) =>
      method === 'POST' ? { status: 200, body: { written: 0, kept: 0, expired: 0, postponed: 1 } } : undefined;
    expect(await backup('restore --prefix a --yes')).toMatchObject(said(1, 'left out 1 key'));
  });

  it('of everything takes over only the backups of the cluster file that do not work', async () => {
    const stores = [
      { target: 'main', state: 'failed' },
      { target: 'second', state: 'done' },
      { target: 'file:///once', state: 'failed' },
    ];
    node.intercept = (_method, { pathname }) =>
      pathname.includes('backup') ? { status: 200, body: { stores, targets: [], missing: [] } } : undefined;
    await backup('restore --all --yes');
    await backup('restore --prefix a --yes');
    const started = node.requests.filter(({ method, path }) => method === 'POST' && path.includes('backup'));
    expect(started.map(({ body }) => JSON.parse(body))).toEqual([{ target: 'main', takeOver: true }]);
  });
});

describe('reading a backup', () => {
  it('gives the key of the namespace, the cluster and the time that are named', async () => {
    await writeSegment(target, { atMs: AT_MS }, { a: textRecord('first') }, [
      namespaceRow('other'),
      keyRow('other', 'a'),
    ]);
    await writeSegment(backupOfCluster(target, 2), { atMs: Date.now() - DAY_MS }, { a: textRecord('second') });
    expect(await backup('get a')).toMatchObject({ out: 'second', ...said(0, 'number 2 is read') });
    expect(await backup('get a --at 25h')).toMatchObject({ out: 'first' });
    expect(await backup('get a --cluster-number 1 --namespace other')).toEqual({ code: 0, out: 'a', err: '' });
    expect(await backup('get a --namespace other')).toMatchObject(said(3, 'no namespace "other"'));
  });

  it('lists the stores of each cluster, also one whose copy has not ended', async () => {
    await writeSegment(target, { atMs: AT_MS });
    await writeSegment(target, { copy: AT_MS, atMs: AT_MS + 1, ...range(1, 2) });
    await writeSegment(backupOfCluster(target, 2), { atMs: AT_MS, store: 'eu.abc' as StoreId, isEnd: false });
    expect((await backup('list')).out).toMatch(
      /^CLUSTER.*\n1 +us\.abc .*00:00:00 UTC .*00:00:01 UTC +2 +2 B\n2 +eu\.abc +not complete/,
    );
  });

  it('does not call a backup whole before a copy has ended', async () => {
    await writeSegment(target, { atMs: AT_MS, isEnd: false });
    expect(await backup('verify')).toMatchObject(said(3, 'no complete backup'));
  });

  it('says which times are affected by corruption, and asks for a new copy only until there is one', async () => {
    await writeSegment(target, { atMs: AT_MS });
    target.corrupt.add(await writeSegment(target, { copy: AT_MS, atMs: AT_MS + 10_000, ...range(1, 2) }));
    expect((await backup('verify')).err).toMatch(/us from 2026-01-02 00:00:10 UTC on.*meridian backup create/);
    await writeSegment(target, { atMs: AT_MS + 60_000 });
    const { code, err } = await backup('verify');
    expect(err).toMatch(
      /us from 2026-01-02 00:00:10 UTC until 2026-01-02 00:01:00 UTC.*Later restore points are intact/,
    );
    expect([code, err.includes('backup create')]).toEqual([1, false]);
  });

  it('reports corruption also to somebody who may not write', async () => {
    target.corrupt.add(await writeSegment(target, { atMs: AT_MS }));
    target.onWrite = () => Promise.reject(new BackupTargetError('DENIED', 'It refuses.'));
    expect(await backup('verify')).toMatchObject(said(1, 'with permission to write'));
  });

  it.each(['verify', 'get a --allow-missing'])(
    'with %s warns of records that were corrupted before they were copied',
    async (line) => {
      await writeSegment(target, { atMs: AT_MS }, { a: textRecord('a') }, [
        { ...keyRow('default', 'a'), record: Uint8Array.of(255) },
      ]);
      expect(await backup(line)).toMatchObject(said(0, 'Disk corruption affected 1 record'));
    },
  );
});

describe('a rejection names its cause, and a time that works,', () => {
  const SHOP = [namespaceRow('shop'), keyRow('shop', 'a')];
  const LINES = ['restore --namespace shop --plan', 'get a --namespace shop'];
  const follow = (line: string, err: string) => backup(`${line} ${/"(--at [^"]+)"/.exec(err)?.[1] ?? '--no-advice'}`);

  it.each(LINES)('if corruption hides the namespace: %s', async (line) => {
    await writeSegment(target, { atMs: AT_MS }, {}, SHOP);
    for (let at = 1; at <= 10; at++)
      for (const [offset, store] of (['us.abc', 'eu.abc'] as StoreId[]).entries())
        await writeSegment(target, { store, copy: AT_MS + 1, atMs: AT_MS + 1_000 * at + offset, ...range(at, at + 1) });
    const rejected = await backup(line);
    expect(rejected).toMatchObject(said(1, 'The backup is damaged'));
    expect(await follow(line, rejected.err)).toMatchObject({ code: 0 });
  });

  it.each(LINES)('if the namespace was dropped: %s', async (line) => {
    const body = Buffer.from(JSON.stringify({ ...DEFAULT_DEFINITION, isDropped: true }));
    const dropped = encodeRecord(record([sibling(dot('us.abc', 2), AT_MS + 5_000, { body })]));
    await writeSegment(target, { atMs: AT_MS }, {}, SHOP);
    await writeSegment(target, { atMs: AT_MS + DAY_MS }, {}, [{ key: definitionKey('shop'), record: dropped }]);
    const rejected = await backup(line);
    expect(rejected).toMatchObject(said(3, 'had been dropped'));
    expect(await follow(line, rejected.err)).toMatchObject({ code: 0 });
  });

  it('if no backup is that old, before it advises to replace live keys', async () => {
    await writeSegment(target, { atMs: AT_MS }, { a: textRecord('a') });
    await backup('restore --all --yes');
    const rejected = await backup('restore --all --plan --at 2025-01-01T00:00:00Z');
    expect(rejected).toMatchObject(said(3, 'no complete backup'));
    expect(await follow('restore --all --plan', rejected.err)).toMatchObject(said(4, 'not empty'));
  });
});

describe('meridian backup create', () => {
  const copy = {
    store: 'us',
    state: 'done',
    target: 'file:///backups',
    completeAtMs: AT_MS,
    records: 1,
    bytes: 1,
    share: 1,
    problem: null,
  };

  it.each([
    [
      'a copy has failed',
      [{ ...copy, state: 'failed', problem: 'It is full.' }],
      said(1, 'us could not be backed up: It is full.'),
    ],
    ['no store was reached', [], said(5, 'No store was backed up')],
    ['a store was not reached', [copy], said(0, 'cannot be reached: eu')],
  ])('says so if %s', async (_name, stores, outcome) => {
    node.intercept = () => ({ status: 200, body: { stores, targets: [], missing: ['eu'] } });
    expect(await backup('create')).toMatchObject(outcome);
  });

  it.each([
    ['--public-key age1key', { publicKey: 'age1key' }],
    ['--take-over', { takeOver: true }],
  ])('passes %s on to the node', async (flags, sent) => {
    node.intercept = () => ({ status: 400, body: { code: 'INVALID_BODY', detail: 'It refuses.' } });
    await backup(`create ${flags}`);
    expect(JSON.parse(node.requests[0]?.body ?? '')).toEqual({ target: 'file:///backups', ...sent });
  });
});

it('a drill runs on a cluster that needs a token, and leaves nothing of it if it fails', async () => {
  const cluster = { mode: '', path: '', isStopped: false };
  const outcome = await runCommand(['backup', 'drill', 'file:///backups'], {
    openBackup: () => Promise.reject(new BackupTargetError('NOT_FOUND', 'There is no backup.')),
    serve: async ({ clusterFile }) => {
      Object.assign(cluster, { mode: clusterFile.access?.mode, path: clusterFile.secretFile });
      return stub({
        stop: async () => {
          cluster.isStopped = true;
        },
      });
    },
  });
  expect(outcome).toMatchObject(said(3, 'There is no backup.'));
  expect([cluster.mode, cluster.isStopped, existsSync(cluster.path)]).toEqual(['enforce', true, false]);
});

describe('meridian backup drill', () => {
  /** The node of this file stands for the drill's own, and for the running cluster. */
  async function drill(flags = '') {
    await writeSegment(target, { atMs: AT_MS }, { a: textRecord('old') });
    const relay = createServer((socket) => {
      const onward = connect(splitAddress(node.address)).on('error', () => socket.destroy());
      socket
        .on('close', () => onward.destroy())
        .pipe(onward)
        .pipe(socket);
    });
    return node.run(`backup drill file:///backups ${flags}`, {
      openBackup: async () => target,
      serve: async ({ clusterFile }) => {
        await listening(relay, splitAddress(clusterFile.regions[0]?.nodes[0]?.http ?? '').port);
        return stub({ stop: async () => {} });
      },
    });
  }

  it('restores and reads every key', async () => {
    expect(await drill()).toMatchObject({
      ...said(0, 'default: 1 key'),
      out: expect.stringMatching(/1 key in .*match the backup\.\n$/),
    });
  });

  it('fails if a key is lost on the way', async () => {
    const written = { status: 200, body: { written: 1, kept: 0, expired: 0 } };
    node.intercept = (_method, { pathname }) => (pathname === '/admin/restore' ? written : undefined);
    expect(await drill()).toMatchObject(said(1, 'The key a of default was not restored'));
  });

  it.each([{ name: 'StoreFullError' }, { code: 'STORE_FULL' }])(
    'asks for more scratch space after %j',
    async (full) => {
      const serve = () => Promise.reject(new Error('no start', { cause: Object.assign(new Error('full'), full) }));
      expect(await node.run('backup drill file:///backups', { serve })).toMatchObject(said(1, 'Set TMPDIR'));
    },
  );

  it('fails with --compare if the running cluster differs', async () => {
    expect(await drill('--compare')).toMatchObject(said(1, 'whether the backup is correct for 1 key'));
  });
});

it('meridian backup get --json has the bytes, the type and the times of a value', async () => {
  await writeSegment(target, { atMs: AT_MS }, { a: textRecord('old') });
  const values = [{ body: btoa('old'), contentType: 'text/plain', timeMs: 1, expiresAtMs: null }];
  expect(JSON.parse((await backup('get a --json')).out)).toEqual({ key: 'a', values });
});

it('meridian backup restore --access names the roles and tokens in its plan, and sends them', async () => {
  const access = {
    roles: [{ name: 'shop', grants: [] }],
    tokens: [{ name: 'app', roles: ['shop'], expiresAtMs: null }],
  };
  await writeSegment(target, { atMs: AT_MS }, {}, [catalogRow(ACCESS_DEFINITION_NAME, access)]);
  await node.reset({ accessRules: NO_TOKENS });
  node.intercept = (method, { pathname }) => {
    if (pathname === '/health')
      return { status: 200, body: { status: 'ok', node: 'us-1', access: 'enforce', store: {} } };
    return method === 'GET' ? undefined : { status: 200, body: { roles: 1, tokens: 0 } };
  };
  expect(await backup('restore --access --yes')).toMatchObject({
    ...said(0, 'The tokens are app.'),
    out: 'Restored 1 role and 0 tokens.\n',
  });
  expect(JSON.parse(node.requests.at(-1)?.body ?? '')).toMatchObject(access);
});

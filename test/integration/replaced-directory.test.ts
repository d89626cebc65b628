// @module-tag ci

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import { NEWEST, type Release } from '../released/releases.ts';
import { embeddedStores } from '../released/stores.ts';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { contentsOf } from '../support/directory-contents.ts';
import { onSmallDisk, SmallDisk } from '../support/disks/small-disk.ts';
import type { MeridianProcess } from '../support/meridian-process.ts';
import { inNamespaces } from '../support/namespaces.ts';

const NODE = 'us-1';
let cluster: Cluster;
let store: string;
let volume: string;

beforeEach(async () => {
  cluster = await newCluster({ 'us-east': [NODE] });
  store = cluster.storeDirectory(NODE);
  volume = join(cluster.directory, 'volume');
});
afterEach(() => cluster.remove());

const start = async (release?: Release) =>
  cluster.start(NODE, { executable: release && (await releasedProgram(release)) });
const put = (key: string) => cluster.client(NODE).put(key, 'kept');
const expectKept = async (key: string) => expect((await cluster.client(NODE).get(key))?.value).toBe('kept');

async function write(key: string, release?: Release): Promise<void> {
  const node = await start(release);
  await put(key);
  expect((await node.stop()).code).toBe(0);
}

async function expectExit(node: MeridianProcess): Promise<void> {
  await expect.poll(() => node.end).toEqual({ code: 1, signal: null });
  expect(node.events().at(-1)).toMatchObject({
    msg: expect.stringContaining('directory was replaced or deleted'),
    reason: expect.stringContaining(store),
  });
}

/** Runs a command where the mounts of the node are seen. */
function beside({ pid }: MeridianProcess, ...command: readonly string[]): void {
  const user = process.getuid?.() === 0 ? [] : ['--user', '--preserve-credentials'];
  execFileSync('nsenter', [`--target=${pid}`, '--mount', ...user, ...command]);
}

describe('a running node exits', () => {
  it('if a volume is mounted over its directory, and the hidden directory keeps its writes', async () => {
    await write('order');
    renameSync(store, volume);
    const contents = contentsOf(volume);
    const node = await cluster.start(NODE, { under: inNamespaces('mount') });
    await put('visit');
    beside(node, 'mount', '--bind', volume, store);
    await expectExit(node);
    expect(contentsOf(volume)).toEqual(contents);
    await start();
    await expectKept('visit');
  });

  it('without a flush if SIGTERM follows a rename at once, and the last release opens both directories', async () => {
    const hidden = join(cluster.directory, 'hidden');
    await write('order', NEWEST);
    renameSync(store, volume);
    await write('first', NEWEST);
    const contents = contentsOf(volume);
    const node = await start();
    await put('visit');
    renameSync(store, hidden);
    renameSync(volume, store);
    node.signal('SIGTERM');
    await expectExit(node);
    expect(contentsOf(store)).toEqual(contents);

    const released = await start(NEWEST);
    await expectKept('order');
    await released.stop();
    renameSync(store, volume);
    renameSync(hidden, store);
    await start(NEWEST);
    await expectKept('visit');
  });

  it('if its directory is deleted, and does not create it again', async () => {
    const node = await start();
    rmSync(store, { recursive: true });
    await expectExit(node);
    expect(existsSync(store)).toBe(false);
  });

  it('if only its files are deleted', async () => {
    const node = await start();
    await put('visit');
    execFileSync('find', [store, '-type', 'f', '-delete']);
    await expectExit(node);
    expect(Object.keys(contentsOf(store))).toEqual(['leveldb', 'leveldb/rows']);
  });
});

describe('a node sees no replacement', () => {
  it('in a disk without a free byte', async () => {
    mkdirSync(store);
    const node = await cluster.start(NODE, { under: onSmallDisk(store), args: ['--disk-reserve-bytes', '1048576'] });
    await put('order');
    new SmallDisk(node.pid, store).fill(0);
    await expect(put('more')).rejects.toMatchObject({ code: 'STORE_FULL' });
    await expectKept('order');
    expect((await node.stop()).code).toBe(0);
  });

  it.each([
    ['migration from LMDB', '0.2.0', 'lmdb-stopped.tar.gz'],
    ['repair of older tables', '0.5.0', 'leveldb-stopped.tar.gz'],
  ] as const)('in its own %s', async (_title, release, archive) => {
    const stored = await embeddedStores(release, archive);
    onTestFinished(() => stored.remove());
    const [name = ''] = stored.nodes;
    const node = await stored.start(name);
    expect(await stored.client(name).get('many:0000')).toBeDefined();
    expect((await node.stop()).code).toBe(0);
  });
});

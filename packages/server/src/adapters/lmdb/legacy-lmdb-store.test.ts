import { readdirSync, rmSync, statSync, truncateSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { open as openLmdb } from 'lmdb';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { allChanges, bytes, key, ORIGIN, position, put } from '../../../../../test/conformance/store/moves.ts';
import { SMALL_LOG, withStore } from '../leveldb/embedded-store.testing.ts';
import { CommitLog } from '../leveldb/log/commit-log.ts';
import { LogEntryWriter } from '../leveldb/log/log-entry.ts';
import { emptyState } from '../leveldb/log/replay.ts';
import { temporaryDirectory } from '../temporary-directory.testing.ts';

const ID = 'us-1.released' as StoreId;
const SALT = 7;
/** Parsed from text, so that renaming a property in the sources does not rename it here. */
const HEAD: object = JSON.parse(`{"format":3,"id":"${ID}","sequence":2,"logNumber":0,"logSalt":${SALT}}`);
const TEXTS = { encoding: 'string', keyEncoding: 'binary' } as const;
const CONTENTS = ['kept=tree@1', 'logged=log@3'];

let path: string;
const openTrees = () => openLmdb<string, Buffer>({ path, noSubdir: false, maxDbs: 3, ...TEXTS });

/** Leaves a store as a killed release 0.2.0 does: two rows in the trees, and a commit in the log for each of these keys. */
async function writeAsReleased(logged = ['logged'], head = HEAD): Promise<void> {
  const root = openTrees();
  const records = root.openDB<string, Buffer>({ name: 'records', ...TEXTS });
  root.transactionSync(() => {
    records.putSync(Buffer.from('kept'), '\0\0\0\0\0\0\0\x01tree');
    records.putSync(Buffer.from('removed'), '\0\0\0\0\0\0\0\x02tree');
    root.putSync(Buffer.from('state'), JSON.stringify(head));
    root.putSync(Buffer.from(`position/${ORIGIN}`), JSON.stringify(position(5, 4)));
    root.putSync(Buffer.from('note/lies-in'), 'here');
  });
  await root.close();
  rmSync(join(path, 'commits-0.log'), { force: true });
  const log = await CommitLog.create(path, SMALL_LOG.segmentBytes, SALT);
  const [before, removed] = [emptyState(ID), [{ key: key('removed'), replaced: undefined }]];
  for (const [at, name] of logged.entries()) {
    const sequence = (3 + at) as Sequence;
    const rows = [{ key: key(name), sequence, record: bytes('log'), replaced: undefined }];
    await log.append(
      new LogEntryWriter(SALT).encode(1 + at, { before, after: { ...before, sequence }, rows, removed }),
    );
  }
  await log.close();
}

describe('a store that an earlier release has kept in LMDB', () => {
  beforeEach(async () => {
    path = temporaryDirectory();
    await writeAsReleased();
  });

  it('is taken over once, with its log and its state, and is then an older copy for that release', async () => {
    await withStore(path, async (store) => {
      expect(store).toMatchObject({ id: ID, isNew: false, positions: new Map([[ORIGIN, position(5, 4)]]) });
      expect([store.metadataEntry('lies-in'), (await store.metrics()).records]).toEqual(['here', 2]);
      await put(store, 'later', 'new');
    });
    expect(await withStore(path, allChanges)).toEqual([...CONTENTS, 'later=new@4']);
    const root = openTrees();
    expect(root.get(Buffer.from('note/lies-in'))).toBe('taken-over');
    await root.close();
  });

  it('is taken over again after a rollback, and the writes in between are put aside', async () => {
    await withStore(path, (store) => put(store, 'later', 'new'));
    await writeAsReleased(['logged', 'rolled-back']);
    const onMovedAside = vi.fn();
    expect(await withStore(path, allChanges, { onMovedAside })).toEqual([...CONTENTS, 'rolled-back=log@4']);
    expect(readdirSync(onMovedAside.mock.lastCall?.[0])).toContain('rows');
  });

  it('is removed when the upgrade is finished, and never stands in for lost rows', async () => {
    await withStore(path, (store) => store.requireVersion(PROTOCOL_VERSION));
    expect(readdirSync(path).sort()).toEqual(['data.mdb', 'leveldb', 'owner.lock']);
    rmSync(join(path, 'leveldb'), { recursive: true });
    await expect(withStore(path, allChanges)).rejects.toThrow('its leveldb directory is missing or empty');
  });

  it('may be cut short after it was taken over, unless that release has written since', async () => {
    await withStore(path, allChanges);
    const file = join(path, 'data.mdb');
    truncateSync(file, statSync(file).size - 1);
    expect(await withStore(path, allChanges)).toEqual(CONTENTS);
    utimesSync(join(path, 'commits-1.log'), 1, 1);
    await expect(withStore(path, allChanges)).rejects.toThrow(/data\.mdb has \d+ bytes of the \d+ it should have/);
  });

  it('is rejected for another store or in an unknown format, which leaves no new files', async () => {
    await expect(withStore(path, allChanges, { storeName: 'eu-1' as StoreName })).rejects.toThrow('not to eu-1');
    await writeAsReleased([], { ...HEAD, format: 1 });
    await expect(withStore(path, allChanges)).rejects.toMatchObject({ problem: 'UNKNOWN_FORMAT' });
    expect(readdirSync(join(path, 'leveldb'))).toEqual([]);
  });
});

import type { StoreId } from '@meridian/core/base/ids';
import { BACKUP_MARKER } from '@meridian/core/protocol/backup-names';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { ClusterFile } from '../config/cluster-file.ts';
import { type BackupDestination, type BackupTarget, BackupTargetError } from '../ports/backup-target.ts';
import { createBackupTargetOpener } from './open-backup-target.ts';

const objects = new Map<string, Uint8Array>();
/** Runs before the objects are listed. */
let meanwhile: () => Promise<unknown>;
const place: BackupTarget = {
  async write(name, bytes) {
    if (!objects.has(name)) objects.set(name, bytes);
  },
  async read(name) {
    const bytes = objects.get(name);
    if (!bytes) throw new BackupTargetError('NOT_FOUND', `There is no ${name}.`);
    return bytes;
  },
  async has(name) {
    return objects.has(name);
  },
  async *list(prefix) {
    if (prefix === '') await meanwhile();
    for (const [name, bytes] of objects) if (name.startsWith(prefix)) yield { name, bytes: bytes.length };
  },
  async remove() {},
};
vi.mock('../adapters/backup/open-target.ts', () => ({
  openBackupTarget: async () => place,
  ensureAllowed: async () => {},
  isAtOrBelow: async () => false,
}));

const PUBLIC_KEY = 'age1nct25jfjt7thkn4qelnt6clf98g6f92egg9keaf0jdjsmngqqu3qkkrwvy';
const TARGETS = [{ name: 'nightly', url: 's3://backups/shop', publicKey: PUBLIC_KEY, keepMs: 1, everyMs: 1 }];
/** The nodes of a cluster, which knows these stores. The first one writes. */
const of = (cluster: string, ...stores: readonly string[]) => {
  const open = createBackupTargetOpener({ cluster, regions: [], backupTargets: TARGETS } as unknown as ClusterFile);
  return (wanted: BackupDestination, mayInitialize = true, mayTakeOver = false, isBehind = false) =>
    open(wanted, {
      store: stores[0] as StoreId,
      isOfSameCluster: (store) => stores.includes(store),
      mayInitialize,
      mayTakeOver,
      isBehind: async () => isBehind,
    });
};
const open = of('shop', 'us.1', 'eu.1');
const SEGMENT = '1767323045678.0/0000000000000000-0000000000000009-1767323045678-end';
const TARGET = 's3://backups/shop';

beforeEach(() => {
  objects.clear();
  meanwhile = async () => undefined;
});

it('lets nodes of one cluster begin a backup at the same time', async () => {
  meanwhile = async () => {
    meanwhile = async () => undefined;
    await (await open({ target: TARGET })).target.write('stores/a', Buffer.from('a'));
  };
  await open({ target: TARGET });
});

it('rejects a place that another cluster takes at the same time', async () => {
  meanwhile = async () => {
    meanwhile = async () => undefined;
    await of('bank', 'us.2')({ target: TARGET });
  };
  await expect(open({ target: TARGET })).rejects.toThrow('has backups of the cluster "bank"');
});

describe('tells clusters of the same name apart', () => {
  const other = of('shop', 'us.2', 'eu.2');
  const rejection = 'has backups of another cluster that is also called "shop". Use another location.';
  const copied = (store: string) => objects.set(`stores/${store}/${SEGMENT}`, Buffer.from(''));

  it('from the first moment on', async () => {
    await open({ target: TARGET });
    await expect(other({ target: TARGET })).rejects.toThrow(rejection);
    await of('shop', 'eu.1', 'us.1')({ target: TARGET });
  });

  it('after the cluster has lost the disk that began the backup, and forgotten it', async () => {
    await open({ target: TARGET });
    for (const store of ['us.1', 'eu.1']) copied(store);
    await of('shop', 'us.3', 'eu.1')({ target: TARGET });
    await expect(other({ target: TARGET })).rejects.toThrow(rejection);
  });

  it('and gives each restored one a directory of its own, which its other nodes find', async () => {
    await open({ target: 'nightly' });
    await expect(other({ target: TARGET }, true, true)).rejects.toThrow('is encrypted');
    await expect(of('bank', 'us.2')({ target: 'nightly' }, true, true)).rejects.toThrow('of the cluster "shop"');
    await other({ target: 'nightly' }, true, true);
    await of('shop', 'us.3')({ target: 'nightly' }, true, true);
    for (const stores of [
      ['eu.1', 'us.1'],
      ['eu.2', 'us.2'],
      ['eu.3', 'us.3'],
    ])
      await (await of('shop', ...stores)({ target: 'nightly' }, false)).target.write(stores[0]!, Buffer.from(''));
    expect([...objects.keys()].filter((name) => name.includes('eu.'))).toEqual([
      'eu.1',
      'clusters/2/eu.2',
      'clusters/3/eu.3',
    ]);
    await expect(of('shop', 'us.4')({ target: 'nightly' })).rejects.toThrow(rejection);
  });

  it('if the backup is from a version that did not write down a store', async () => {
    objects.set(BACKUP_MARKER, Buffer.from('{"format":1,"cluster":"shop","isEncrypted":false}'));
    await other({ target: TARGET });
    copied('eu.1');
    await open({ target: TARGET });
    await expect(of('shop', 'us.3')({ target: TARGET })).rejects.toThrow(rejection);
  });
});

describe('a renamed cluster', () => {
  const nightly = { target: 'nightly' };
  beforeEach(async () => void (await open(nightly)));

  it('continues its backup on all nodes after the command that the error names', async () => {
    await expect(of('mall', 'us.1')(nightly)).rejects.toThrow('"meridian backup create nightly --take-over"');
    await of('mall', 'us.1')(nightly, true, true);
    await (await of('mall', 'eu.1', 'us.1')(nightly, false)).target.write('stores/a', Buffer.from(''));
    expect(objects.has('stores/a')).toBe(true);
    await expect(of('staging', 'us.1')(nightly)).rejects.toThrow('is a clone of it, back up to another location.');
  });

  it('is taken for a clone if the original has continued the backup', async () => {
    await expect(of('staging', 'us.1')(nightly, true, true, true)).rejects.toThrow('may be a clone of "shop"');
    expect([...objects.keys()]).toEqual([BACKUP_MARKER]);
  });

  it('can be rebuilt under its new name', async () => {
    await of('shop', 'us.2')(nightly, true, true);
    await of('mall', 'us.2')(nightly, true, true);
    await of('mall', 'us.3')(nightly, true, true);
    expect(objects.has(`clusters/3/${BACKUP_MARKER}`)).toBe(true);
  });
});

it('marks its own backup again if the marker is gone, and no other', async () => {
  objects.set(`stores/eu.1/${SEGMENT}`, Buffer.from(''));
  await expect(of('shop', 'us.2')({ target: TARGET })).rejects.toThrow('another cluster');
  expect(objects.has(BACKUP_MARKER)).toBe(false);
  await open({ target: TARGET });
  expect(objects.has(BACKUP_MARKER)).toBe(true);
});

it.each([`clusters/2/${BACKUP_MARKER}`, 'writers/eu.1/1-a-0-0-1-0-0'])(
  'marks its own backup again although it has %s',
  async (name) => {
    objects.set(name, Buffer.from('{"format":1,"cluster":"shop","store":"us.2"}'));
    objects.set(`stores/eu.1/${SEGMENT}`, Buffer.from(''));
    await open({ target: TARGET });
    expect(objects.has(BACKUP_MARKER)).toBe(true);
  },
);

it('does not take over the unused location of another cluster whose marker names no store', async () => {
  objects.set(BACKUP_MARKER, Buffer.from('{"format":1,"cluster":"bank"}'));
  await expect(open({ target: TARGET }, true, true)).rejects.toThrow('has backups of the cluster "bank"');
});

it('rejects a directory that this node does not share with the one that began the backup', async () => {
  await expect(open({ target: TARGET }, false)).rejects.toThrow('All nodes must share this location.');
  await open({ target: TARGET });
  await open({ target: TARGET }, false);
});

it('rejects a place with other files, and names none of them', async () => {
  objects.set('photo.jpg', Buffer.from(''));
  await expect(open({ target: TARGET })).rejects.toThrow(
    /^s3:\S+ has files that are not part of a Meridian backup\. Use an empty location\.$/,
  );
});

it('does not write to an encrypted backup without a key', async () => {
  await open({ target: 'nightly' });
  await open({ target: TARGET, publicKey: PUBLIC_KEY });
  await expect(open({ target: TARGET })).rejects.toThrow('is encrypted');
});

it('keeps a location encrypted that began without a key, also for a restored cluster', async () => {
  await open({ target: TARGET });
  await open({ target: TARGET, publicKey: PUBLIC_KEY });
  await expect(open({ target: TARGET })).rejects.toThrow('is encrypted');
  await expect(of('shop', 'us.2')({ target: TARGET }, true, true)).rejects.toThrow('is encrypted');
});

it('says that the cluster file has no backup of this name', async () => {
  await expect(open({ target: 'nightyl' })).rejects.toThrow('no backup "nightyl". It has nightly.');
});

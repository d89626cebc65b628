import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { StoreId } from '@meridian/core/base/ids';
import { chainDirectoryOf } from '@meridian/core/protocol/backup-names';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { temporaryDirectory } from '@meridian/server/adapters/temporary-directory.testing';
import { type ChainSettings, readChainSettings, writeChainSettings } from '@meridian/server/node/backup/copy-sidecars';
import { decodeSummary, encodeSummary, type StoreSummary } from '@meridian/server/node/backup/segment-summary';
import { stub } from '@meridian/server/node/store/context.testing';
import type { BackupTarget } from '@meridian/server/ports/backup-target';
import { createBackupTargetOpener } from '@meridian/server/serve/open-backup-target';
import { expect, it } from 'vitest';
import { complete, expectText, textOf } from './fixtures.ts';

const DISK = 'us-1.a' as StoreId;
const PUBLIC_KEY = 'age1nct25jfjt7thkn4qelnt6clf98g6f92egg9keaf0jdjsmngqqu3qkkrwvy';

function open(directory: string, cluster: string, store: string, publicKey: string | undefined): Promise<unknown> {
  const openTarget = createBackupTargetOpener(stub({ cluster, regions: [], backupTargets: [] }));
  const writer = { store: store as StoreId, isOfSameCluster: (id: StoreId) => id === store, mayInitialize: true };
  return openTarget({ target: pathToFileURL(directory).href, publicKey }, writer);
}

it("a backup's marker is written", async () => {
  const directory = temporaryDirectory();
  await open(directory, 'shop', DISK, PUBLIC_KEY);
  expectText(readFileSync(join(directory, 'meridian-backup.json')), 'backup-marker');
});

it("a backup's marker keeps out other clusters and unencrypted copies", async () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'meridian-backup.json'), textOf('backup-marker'));
  await open(directory, 'shop', DISK, PUBLIC_KEY);
  const invalid = { problem: 'INVALID' };
  await expect(open(directory, 'bank', DISK, PUBLIC_KEY)).rejects.toMatchObject(invalid);
  await expect(open(directory, 'shop', 'us-1.z', PUBLIC_KEY)).rejects.toMatchObject(invalid);
  await expect(open(directory, 'shop', DISK, undefined)).rejects.toMatchObject(invalid);
});

async function expectStoredAs(settings: ChainSettings, fixture: string): Promise<void> {
  const copy = { store: DISK, copy: 2, epoch: 4 };
  const name = `${chainDirectoryOf(copy)}settings.json`;
  const written = new Map<string, Uint8Array>();
  const target = stub<BackupTarget>({
    read: () => Promise.resolve(Buffer.from(textOf(fixture))),
    write: (object: string, bytes: Uint8Array) => Promise.resolve(void written.set(object, bytes)),
  });
  expect(await readChainSettings(target, copy, stub({ sidecars: new Set([name]) }))).toEqual(settings);
  await writeChainSettings(target, copy, settings);
  expectText(written.get(name), fixture);
}

it('the settings of a copy are read and written', async () => {
  await expectStoredAs({ publicKey: 'age1key', region: 'eu' }, 'backup-settings');
  const all = complete<ChainSettings>({ publicKey: 'k', region: 'eu', exclusions: ['shop.1@9'] });
  await expectStoredAs(all, 'excluding-backup-settings');
});

it('the summary of a store is read and written', () => {
  const latest = { aboveRound: 3, keys: [77] };
  const summary = complete<StoreSummary>({
    isBootstrapped: true,
    start: { id: DISK, sequence: 5, atMs: 1000 },
    claims: { [DISK]: 7 },
    removed: { 'shop.1': { seen: [[DISK, 6]], coversDeletes: true, round: 9, isOwn: true, latest } },
    losses: [{ stores: ['eu-1', 'us-1'], namespaces: ['shop.1'], mark: 900 }],
  });
  const record = decodeRecord(encodeSummary(summary));
  expectText(record.siblings[0]?.body ?? undefined, 'backup-summary');
  const siblings = record.siblings.map((sibling) => ({ ...sibling, body: Buffer.from(textOf('backup-summary')) }));
  expect(decodeSummary(encodeRecord({ ...record, siblings }))).toEqual(summary);
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { temporaryDirectory } from '../../adapters/temporary-directory.testing.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { normalizeTarget, openBackupSource, openForReading } from './backup-target.ts';

const CLUSTER = `
cluster: shop
secretFile: cluster.secret
regions:
  - name: us
    latitude: 0
    longitude: 0
    nodes: [{ name: us-1, http: 127.0.0.1:8001, peer: 127.0.0.1:9001, store: data }]
backup:
  targets: [{ name: hourly, url: "file:///hourly" }, { name: nightly, url: "file:///nightly" }]
`;

async function addressOf(target: string): Promise<unknown> {
  const [directory, openBackup] = [temporaryDirectory(), vi.fn().mockResolvedValue({})];
  writeFileSync(join(directory, 'shop.yaml'), CLUSTER);
  await openForReading(
    target,
    { cluster: 'shop.yaml' },
    stub<Dependencies>({ workingDirectory: directory, env: {}, openBackup }),
  );
  return openBackup.mock.lastCall?.[0];
}

describe('the target of a backup', () => {
  it('is looked up in the cluster file if it is a name', async () => {
    expect(await addressOf('nightly')).toMatchObject({ url: 'file:///nightly' });
  });

  it('is not taken for a directory if the name is unknown', () =>
    expect(addressOf('weekly')).rejects.toThrow(
      "has no backup target named 'weekly'; for a directory, write ./weekly",
    ));

  it.each([
    ['nightly', 'nightly'],
    ['./nightly', 'file:///srv/nightly'],
    ['s3://backups/shop', 's3://backups/shop'],
  ])('%s is sent to the nodes as %s', (given, sent) => {
    expect(normalizeTarget(given, stub<Dependencies>({ workingDirectory: '/srv' }))).toBe(sent);
  });
});

it('a backup is read with the stores and at the time that flags name', async () => {
  const flags = { withRetired: true, withoutStore: ['eu'], at: '2026-01-02T03:00:00+01:00' };
  const source = await openBackupSource('file:///a', '', flags, stub<Dependencies>({ openBackup: async () => ({}) }));
  expect(source).toMatchObject({ withRetired: true, withoutStores: ['eu'], atMs: Date.UTC(2026, 0, 2, 2) });
});

import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { adoptDatabases } from '../released/adopt-databases.ts';
import { playRedisSession } from '../released/redis-session.ts';
import { type Release, releasedText } from '../released/releases.ts';
import { unpack } from '../released/stores.ts';
import { newCluster } from '../support/cluster.ts';

/** Restores the backups that these releases made of their stores, each into a new cluster. */
export function itRestoresBackupsOf(releases: readonly Release[]): void {
  it.each(releases)('restores the backup of the stores of %s, with counters, hashes and sets', async (release) => {
    const cluster = await newCluster({ 'eu-central': ['eu-1'] });
    onTestFinished(() => cluster.remove());
    unpack(release, 'backup.tar.gz', cluster.directory);
    const ports = await cluster.startAllWithRedis();
    const restore = ['backup', 'restore', './backup', '--all', '--yes', '--endpoint', cluster.url('eu-1')];
    const { code, err } = await runCommand(restore, { folder: cluster.directory });
    expect(code, err).toBe(0);
    await adoptDatabases(cluster.client('eu-1'));
    for (const file of ['redis-stored.txt', 'redis-changes.txt'])
      await playRedisSession(ports.get('eu-1') as number, releasedText(release, file));
  });
}

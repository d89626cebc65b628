import { cp, mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, it, onTestFinished } from 'vitest';
import { embeddedEngineOf, type Release } from '../../released/releases.ts';
import { embeddedStores } from '../../released/stores.ts';
import { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { losePower, record } from '../../support/disks/power-loss.ts';
import type { StoreCommand } from '../../support/disks/store-process.ts';
import { expectUpdates, rowsIn } from '../../support/expect-updates.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

const POWER_LOSSES = 40;
const UPDATE: StoreCommand = { do: 'update', each: 2 };

/** Cuts the power while today's version opens, writes and upgrades a store of each of these releases. */
export function itLosesPowerOnStoresOf(releases: readonly Release[]): void {
  describe.each(releases)('a store of release %s after a power loss', (release) => {
    beforeAll(() => requireSystemPackage('strace'));

    it('has all its rows, and all that was acknowledged', async () => {
      const cluster = await embeddedStores(release, `${embeddedEngineOf(release)}-killed.tar.gz`);
      onTestFinished(() => cluster.remove());
      const [name = ''] = cluster.nodes;
      const disk = join(cluster.directory, 'disk');
      await mkdir(disk);
      await rename(cluster.storeDirectory(name), join(disk, name));
      const copy = `${disk}-copy`;
      await cp(disk, copy, { recursive: true });
      const rows = await rowsIn(copy, name);
      const recording = await record(disk, name, [[UPDATE], [{ do: 'leave-release' }, UPDATE]]);
      await losePower(recording, POWER_LOSSES, new SeededRandom(2), (left, acknowledged) =>
        expectUpdates(left, name, acknowledged, rows),
      );
    });
  });
}

import { expect, it } from 'vitest';
import { SCRUB_EVERY_MS } from '../runtime/limits.ts';
import { stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { BackgroundScan } from './background-scan.ts';

it.each([
  ['has changed', { isStale: true }, 7],
  ['has an expired value', { expiresAtMs: 0 }, 7],
  ['was not read for a week', { scannedAtMs: -SCRUB_EVERY_MS }, 7],
  ['is up to date', {}, 0],
])(
  'in 33 s, the background scan saves the sizes once and at its stop, and reads a chunk only if due: it %s',
  (_name, given, scans) =>
    onStore(async ({ clock, time }) => {
      const { isStale, ...chunk } = { isStale: false, expiresAtMs: Number.POSITIVE_INFINITY, scannedAtMs: 0, ...given };
      const done = { scans: 0, saves: 0 };
      const chunks = {
        list: { at: (place: number) => [{ chunk, isStale }][place] },
        scan: async () => void done.scans++,
      };
      const storeChunks = {
        namespaces: () => ['default.1'],
        chunksOf: () => chunks,
        saveSizes: async () => void done.saves++,
      };
      const scan = new BackgroundScan(stub({ clock, clusterClock: clock, catalog: {}, storeChunks }));
      scan.job.start();
      await time.sleep(33_000);
      scan.job.stop();
      await scan.saveSizes();
      await time.sleep(60_000);
      expect(done).toEqual({ scans, saves: 2 });
    }),
);
